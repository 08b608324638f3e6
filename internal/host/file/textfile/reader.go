package textfile

import (
	"bufio"
	"fmt"
	"io"
	"unicode/utf8"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// reader decodes a file. It reads nothing before its own first Read.
type reader struct {
	from      *bufio.Reader
	unixLines bool
	text      io.Reader // nil before the first Read
}

func (r *reader) Read(p []byte) (int, error) {
	if r.text == nil {
		first, err := r.from.Peek(1)
		if err != nil {
			return 0, err
		}
		decoded := transform.NewReader(r.from, unicode.BOMOverride(transform.Nop))
		r.text = transform.NewReader(decoded, &checker{unixLines: r.unixLines, wide: first[0] >= 0xfe})
	}
	return r.text.Read(p)
}

// checker copies decoded text up to the first byte that is not text.
type checker struct {
	transform.NopResetter
	unixLines bool // replace "\r\n" and "\r" by "\n"
	wide      bool // the file is in UTF-16, whose decoder writes U+FFFD for a damaged character

	lines   int  // number of line ends so far
	afterCR bool // the previous character was "\r"
}

func (c *checker) Transform(dst, src []byte, atEOF bool) (nDst, nSrc int, err error) {
	for nSrc < len(src) {
		r, size := utf8.DecodeRune(src[nSrc:])
		damaged := r == utf8.RuneError && (size == 1 || c.wide)
		switch {
		case len(dst)-nDst < size:
			return nDst, nSrc, transform.ErrShortDst
		case damaged && !atEOF && !utf8.FullRune(src[nSrc:]):
			return nDst, nSrc, transform.ErrShortSrc
		case damaged, r == 0:
			return nDst, nSrc, fmt.Errorf("line %d is %w", c.lines+1, errEncoding)
		}
		nSrc += size
		crlf := c.afterCR && r == '\n'
		c.afterCR = c.unixLines && r == '\r'
		if crlf {
			continue
		}
		if c.afterCR || r == '\n' {
			r = '\n'
			c.lines++
		}
		nDst += utf8.EncodeRune(dst[nDst:], r)
	}
	return nDst, nSrc, nil
}
