package shell

import (
	"bytes"
	"context"
	"errors"
	"os"
	"sync"

	"golang.org/x/sys/unix"
)

const (
	ctrlC = "\x03"
	// maxTypeAhead limits the unread input, in bytes. More waits in the terminal.
	maxTypeAhead = 16 << 20
	// pollMillis limits how long the keyboard takes to stop. A read of a terminal cannot be canceled.
	pollMillis = 50
)

// keyboard reads a terminal while statements run, so that Ctrl-C does not wait behind a paste.
// Ctrl-C cancels the running statement, and discards the unread input before it.
type keyboard struct {
	mu        sync.Mutex
	changed   sync.Cond
	unread    []byte
	afterCR   bool   // the last byte was a carriage return
	err       error  // why the keyboard has stopped
	interrupt func() // cancels the running statement
}

// startKeyboard reads in until ctx ends or the caller calls stop.
func startKeyboard(ctx context.Context, in *os.File) (k *keyboard, stop func()) {
	k = &keyboard{interrupt: func() {}}
	k.changed.L = &k.mu
	ctx, cancel := context.WithCancel(ctx)
	context.AfterFunc(ctx, func() { k.fail(ctx.Err()) })
	var reader sync.WaitGroup
	reader.Go(func() { k.fail(k.readFrom(ctx, in)) })
	return k, func() {
		cancel()
		reader.Wait()
	}
}

func (k *keyboard) readFrom(ctx context.Context, in *os.File) error {
	buffer := make([]byte, 4096)
	for ctx.Err() == nil {
		ready, err := unix.Poll([]unix.PollFd{{Fd: int32(in.Fd()), Events: unix.POLLIN}}, pollMillis)
		if ready == 0 || errors.Is(err, unix.EINTR) {
			continue
		}
		n, err := in.Read(buffer)
		if err != nil {
			return err
		}
		k.add(buffer[:n])
	}
	return ctx.Err()
}

// add queues keys, and then waits for room.
func (k *keyboard) add(keys []byte) {
	k.mu.Lock()
	defer k.mu.Unlock()
	for _, b := range keys {
		switch {
		case b == ctrlC[0]:
			k.unread = []byte(ctrlC) // the editor discards its line too
			k.interrupt()
		case b != '\n' || !k.afterCR: // CRLF is one line end
			k.unread = append(k.unread, b)
		}
		k.afterCR = b == '\r'
	}
	k.changed.Broadcast()
	for len(k.unread) >= maxTypeAhead && k.err == nil {
		k.changed.Wait()
	}
}

func (k *keyboard) fail(err error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.err = err
	k.changed.Broadcast()
}

// Read returns at most one line, so that Ctrl-C can still discard the next.
func (k *keyboard) Read(p []byte) (int, error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	for len(k.unread) == 0 && k.err == nil {
		k.changed.Wait()
	}
	if k.err != nil {
		return 0, k.err
	}
	n := copy(p, k.unread)
	if end := bytes.IndexAny(p[:n], "\r\n"); end >= 0 {
		n = end + 1
	}
	k.unread = k.unread[n:]
	k.changed.Broadcast()
	return n, nil
}

// untilCtrlC returns a context for the line that was read last.
func (k *keyboard) untilCtrlC(ctx context.Context) (context.Context, context.CancelFunc) {
	k.mu.Lock()
	defer k.mu.Unlock()
	ctx, cancel := context.WithCancel(ctx)
	k.interrupt = cancel
	if bytes.HasPrefix(k.unread, []byte(ctrlC)) {
		cancel()
	}
	return ctx, cancel
}
