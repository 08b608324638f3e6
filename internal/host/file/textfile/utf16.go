package textfile

import (
	"encoding/binary"
	"fmt"
	"unicode/utf16"
	"unicode/utf8"

	"golang.org/x/text/transform"
)

// fromUTF16 converts UTF-16 to UTF-8. It returns an error for damaged text,
// where the decoder of golang.org/x/text silently writes U+FFFD.
type fromUTF16 struct {
	order binary.ByteOrder
	line  int // number of complete lines
}

func (d *fromUTF16) Reset() { d.line = 0 }

func (d *fromUTF16) damaged(how string) error {
	return fmt.Errorf("damaged UTF-16 in line %d (%s): save the file again, as UTF-8", d.line+1, how)
}

func (d *fromUTF16) Transform(dst, src []byte, atEOF bool) (nDst, nSrc int, err error) {
	for nSrc < len(src) {
		if len(src)-nSrc < 2 {
			if atEOF {
				return nDst, nSrc, d.damaged("half a character at the end: the file is truncated")
			}
			return nDst, nSrc, transform.ErrShortSrc
		}
		r, size := rune(d.order.Uint16(src[nSrc:])), 2
		if utf16.IsSurrogate(r) {
			if len(src)-nSrc < 4 && !atEOF {
				return nDst, nSrc, transform.ErrShortSrc
			}
			second := rune(0)
			if len(src)-nSrc >= 4 {
				second, size = rune(d.order.Uint16(src[nSrc+2:])), 4
			}
			if r = utf16.DecodeRune(r, second); r == utf8.RuneError {
				return nDst, nSrc, d.damaged("half of a surrogate pair")
			}
		}
		if len(dst)-nDst < utf8.RuneLen(r) {
			return nDst, nSrc, transform.ErrShortDst
		}
		if r == '\n' {
			d.line++
		}
		nDst += utf8.EncodeRune(dst[nDst:], r)
		nSrc += size
	}
	return nDst, nSrc, nil
}
