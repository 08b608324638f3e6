// Package screen shows full-screen output in a terminal, and reads single key
// presses.
package screen

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"

	"golang.org/x/sys/unix"
	"golang.org/x/term"
)

// Control sequences of VT100 and xterm, which all current terminals support.
const (
	enterScreen = "\x1b[?1049h\x1b[?25l\x1b[?7l" // alternate screen, no cursor, no line wrapping
	leaveScreen = "\x1b[?7h\x1b[?25h\x1b[?1049l" // restores the terminal
	toTop       = "\x1b[H"
	endLine     = "\x1b[K" // clears the rest of the line
	clearRest   = "\x1b[J"
)

// Terminal returns the stream as a file if it is a terminal, else nil.
func Terminal(stream any) *os.File {
	f, ok := stream.(*os.File)
	if !ok || !term.IsTerminal(int(f.Fd())) {
		return nil
	}
	return f
}

// Size returns the size of a terminal. If the terminal does not know it, the
// result is 80 × 24.
func Size(f *os.File) (columns, lines int) {
	size, err := unix.IoctlGetWinsize(int(f.Fd()), unix.TIOCGWINSZ)
	if err != nil || size.Col == 0 || size.Row == 0 {
		return 80, 24
	}
	return int(size.Col), int(size.Row)
}

// KeepTypeAhead makes a terminal keep its input unchanged and unseen until the program reads it.
// Otherwise it would cut pasted lines at 4 KiB. Ctrl-C is input too, and sends no signal.
func KeepTypeAhead(in *os.File) (restore func(), err error) {
	fd := int(in.Fd())
	was, err := unix.IoctlGetTermios(fd, ioctlReadTermios)
	if err != nil {
		return nil, fmt.Errorf("terminal: %w", err)
	}
	now := *was
	now.Lflag &^= unix.ICANON | unix.ECHO | unix.IEXTEN | unix.ISIG
	now.Iflag &^= unix.IXON | unix.ICRNL
	if err := unix.IoctlSetTermios(fd, ioctlWriteTermios, &now); err != nil {
		return nil, fmt.Errorf("terminal: %w", err)
	}
	return func() { _ = unix.IoctlSetTermios(fd, ioctlWriteTermios, was) }, nil // it fails if the terminal is gone
}

// Screen is a terminal in full-screen mode. It redraws in place and reads
// single key presses.
type Screen struct {
	in, out *os.File
	was     *term.State
}

// Open switches a terminal to full-screen mode until Close is called.
func Open(in, out *os.File) (*Screen, error) {
	was, err := term.MakeRaw(int(in.Fd())) // Ctrl-C is then a key, so that the terminal is restored before the exit
	if err != nil {
		return nil, fmt.Errorf("terminal: %w", err)
	}
	s := &Screen{in, out, was}
	if _, err := out.WriteString(enterScreen); err != nil {
		return nil, errors.Join(err, s.Close())
	}
	return s, nil
}

// Close restores the terminal.
func (s *Screen) Close() error {
	_, err := s.out.WriteString(leaveScreen)
	return errors.Join(err, term.Restore(int(s.in.Fd()), s.was))
}

// Size returns the current size of the terminal.
func (s *Screen) Size() (columns, lines int) { return Size(s.out) }

// Draw replaces the contents of the screen.
func (s *Screen) Draw(lines []string) error {
	_, err := s.out.WriteString(toTop + strings.Join(lines, endLine+"\r\n") + endLine + clearRest)
	return err
}

// keyWait is the interval at which UntilQuit checks ctx, in milliseconds.
const keyWait = 100

// UntilQuit returns when q or Ctrl-C is pressed, the terminal is closed, or ctx
// ends.
func (s *Screen) UntilQuit(ctx context.Context) {
	for ctx.Err() == nil {
		look := []unix.PollFd{{Fd: int32(s.in.Fd()), Events: unix.POLLIN}}
		if n, err := unix.Poll(look, keyWait); n == 0 || errors.Is(err, unix.EINTR) {
			continue
		}
		key := make([]byte, 1)
		if n, err := unix.Read(int(s.in.Fd()), key); n == 0 || err != nil || strings.ContainsRune("qQ\x03", rune(key[0])) {
			return
		}
	}
}
