// Package journal gives lines a priority in systemd's journal, by the prefix that sd-daemon(3)
// describes. Output that goes anywhere else stays as it is.
package journal

import (
	"bytes"
	"cmp"
	"fmt"
	"io"
	"os"
	"regexp"
	"syscall"
)

// Priority is the prefix of a line.
type Priority string

// The priorities.
const (
	Error   Priority = "<3>"
	Warning Priority = "<4>"
	Info    Priority = "<6>"
	Debug   Priority = "<7>"
)

// At returns a writer that gives each line the priority p. Each write must be of whole lines.
func At(p Priority, out io.Writer) io.Writer {
	if !isJournal(out) {
		return out
	}
	return writer{out, func([]byte) Priority { return p }}
}

// ByLevel returns a writer for a text or JSON handler of log/slog. Each record gets the priority of
// its level.
func ByLevel(out io.Writer) io.Writer {
	if !isJournal(out) {
		return out
	}
	return writer{out, priorityOf}
}

var levelOfRecord = regexp.MustCompile(`^(?:time=\S+ level=|\{"time":"[^"]+","level":")([A-Z]+)`)

var priorities = map[string]Priority{"ERROR": Error, "WARN": Warning, "DEBUG": Debug}

func priorityOf(text []byte) Priority {
	if m := levelOfRecord.FindSubmatch(text); m != nil {
		return cmp.Or(priorities[string(m[1])], Info)
	}
	return Info
}

// isJournal compares the device and inode, because children with other outputs inherit the variable.
func isJournal(out io.Writer) bool {
	f, ok := out.(*os.File)
	if !ok {
		return false
	}
	info, err := f.Stat()
	if err != nil {
		return false
	}
	s := info.Sys().(*syscall.Stat_t)
	return os.Getenv("JOURNAL_STREAM") == fmt.Sprintf("%d:%d", s.Dev, s.Ino)
}

type writer struct {
	out      io.Writer
	priority func(text []byte) Priority
}

func (w writer) Write(text []byte) (int, error) {
	prefix := w.priority(text)
	var all []byte
	for line := range bytes.Lines(text) {
		all = append(append(all, prefix...), line...)
	}
	if _, err := w.out.Write(all); err != nil {
		return 0, err
	}
	return len(text), nil
}
