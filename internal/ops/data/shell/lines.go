package shell

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/host/file/textfile"
)

// Script reads the lines of a script.
type Script struct {
	r    *bufio.Reader
	line int
}

// NewScript returns a Script that reads from r.
func NewScript(r io.Reader) *Script { return &Script{r: bufio.NewReader(textfile.Lines(r))} }

// Line implements [Lines]. Lines that are too long or not UTF-8 are an error.
func (s *Script) Line(bool) (string, error) {
	var b []byte
	s.line++
	for {
		part, err := s.r.ReadSlice('\n')
		b = append(b, part...)
		switch {
		case len(b) > maxText+1:
			return "", fmt.Errorf("line %d is longer than %d bytes", s.line, maxText)
		case errors.Is(err, bufio.ErrBufferFull):
			continue
		case errors.Is(err, io.EOF) && len(b) > 0, err == nil:
			return strings.TrimRight(string(b), "\r\n"), nil
		}
		return "", err
	}
}

// Remember implements [Lines].
func (*Script) Remember(string) {}
