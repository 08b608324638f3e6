package textfile

import (
	"bufio"
	"bytes"
	"io"
)

// Lines returns the text of r as Reader does, for callers that read it line by
// line. If the first line ends with "\r" alone, as on old Macs, Lines replaces
// each "\r" by "\n".
func Lines(r io.Reader) io.Reader { return &lines{from: bufio.NewReader(Reader(r))} }

type lines struct {
	from    *bufio.Reader
	begun   bool
	returns bool // lines end with "\r" alone
}

func (l *lines) Read(p []byte) (int, error) {
	if !l.begun {
		_, _ = l.from.Peek(1)
		head, _ := l.from.Peek(l.from.Buffered())
		i := bytes.IndexAny(head, "\r\n")
		l.begun, l.returns = true, i >= 0 && i+1 < len(head) && head[i] == '\r' && head[i+1] != '\n'
	}
	n, err := l.from.Read(p)
	if l.returns {
		copy(p, bytes.ReplaceAll(p[:n], []byte("\r"), []byte("\n")))
	}
	return n, err
}
