package csvfile

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/host/file/textfile"
)

// syntaxError makes one row unreadable; the parser continues with the next row.
type syntaxError struct{ reason string }

func (e *syntaxError) Error() string { return "bad CSV: " + e.reason }

// parser splits text into fields as RFC 4180 describes, with one exception: if
// a row ends with "\r\n", line breaks within its quotes become "\n", because a
// program has converted the whole file.
type parser struct {
	r         *bufio.Reader
	separator byte
	literal   bool
	maxRow    int
	lines     int // number of lines read
	size      int // bytes of the current row
}

func newParser(r io.Reader, separator byte, literal bool, maxRow int) *parser {
	return &parser{r: bufio.NewReaderSize(textfile.Reader(r), 64<<10), separator: separator, literal: literal, maxRow: maxRow}
}

// line returns the next line and its line end.
func (p *parser) line() (text, end string, err error) {
	var b []byte
	for {
		part, err := p.r.ReadSlice('\n')
		if p.size += len(part); p.size <= p.maxRow {
			b = append(b, part...)
		}
		if errors.Is(err, bufio.ErrBufferFull) {
			continue
		}
		if err != nil && (!errors.Is(err, io.EOF) || len(b) == 0) {
			return "", "", err
		}
		break
	}
	p.lines++
	text = string(b)
	for _, end := range []string{"\r\n", "\n"} {
		if before, ok := strings.CutSuffix(text, end); ok {
			return before, end, nil
		}
	}
	return text, "", nil
}

// record returns the fields of the next row and the line at which it begins.
func (p *parser) record() (fields []Field, begin int, err error) {
	p.size = 0
	text, end, err := p.line()
	begin = p.lines
	if err != nil {
		return nil, begin, err
	}
	text = strings.TrimPrefix(text, "\ufeff") // from files that were joined
	broken := false
	for more := true; more; {
		var f Field
		if f.Quoted = !p.literal && strings.HasPrefix(text, `"`); f.Quoted {
			first := p.lines
			if f.Text, text, end, err = p.quoted(text[1:], end); err != nil {
				return nil, begin, err
			}
			broken = broken || p.lines > first
		} else if i := strings.IndexByte(text, p.separator); i >= 0 {
			f.Text, text = text[:i], text[i:]
		} else {
			f.Text, text = text, ""
		}
		switch {
		case p.size > p.maxRow:
			return nil, begin, &syntaxError{fmt.Sprintf("the row is over the limit of %d bytes", p.maxRow)}
		case !f.Quoted && !p.literal && strings.Contains(f.Text, `"`):
			return nil, begin, &syntaxError{fmt.Sprintf(`bare " in field %d: write "a ""b"" c"`, len(fields)+1)}
		case text != "" && text[0] != p.separator:
			return nil, begin, &syntaxError{fmt.Sprintf("unexpected text after the closing quote of field %d", len(fields)+1)}
		}
		if more = text != ""; more {
			text = text[1:]
		}
		fields = append(fields, f)
	}
	if broken && end == "\r\n" {
		for i := range fields {
			fields[i].Text = strings.ReplaceAll(fields[i].Text, "\r\n", "\n")
		}
	}
	return fields, begin, nil
}

// quoted reads up to the quote that closes a field, over several lines if
// necessary.
func (p *parser) quoted(text, end string) (field, rest, lineEnd string, err error) {
	var b strings.Builder
	first := p.lines
	for {
		i := strings.IndexByte(text, '"')
		if i < 0 {
			b.WriteString(text + end)
			if p.size > p.maxRow {
				return "", "", end, &syntaxError{fmt.Sprintf("the \" that opens in line %d is never closed: the row is over the limit of %d bytes", first, p.maxRow)}
			}
			if text, end, err = p.line(); errors.Is(err, io.EOF) {
				err = &syntaxError{fmt.Sprintf("the \" that opens in line %d is never closed: the rest of the file is not read", first)}
			}
			if err != nil {
				return "", "", end, err
			}
			continue
		}
		b.WriteString(text[:i])
		if text = text[i+1:]; !strings.HasPrefix(text, `"`) {
			return b.String(), text, end, nil
		}
		b.WriteByte('"')
		text = text[1:]
	}
}
