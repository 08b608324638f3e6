// Package textfile reads text files as UTF-8, whichever way a program has saved
// them: with a byte order mark, in UTF-16, or compressed with gzip. It detects
// these from the first bytes. Other formats, such as spreadsheets, PDF files
// and archives, are errors that say how to convert them.
package textfile

import (
	"bufio"
	"compress/gzip"
	"encoding/binary"
	"errors"
	"fmt"
	"io"

	"golang.org/x/text/transform"
)

// ErrEncoding says that a text is in an unknown encoding.
var ErrEncoding = errors.New("not UTF-8: save the file as UTF-8, or convert it: iconv -f WINDOWS-1252 -t UTF-8 FILE > NEW (WINDOWS-1252 is usual in Western Europe and America; replace it with your file's encoding)")

// Reader returns the text of r as UTF-8 without a byte order mark. It does not
// read from r before its own first Read.
func Reader(r io.Reader) io.Reader { return &reader{from: r} }

type reader struct {
	from io.Reader
	text io.Reader // nil before the first Read, and if err is set
	err  error
}

func (r *reader) Read(p []byte) (int, error) {
	if r.text == nil && r.err == nil {
		r.text, r.err = open(r.from)
	}
	if r.err != nil {
		return 0, r.err
	}
	return r.text.Read(p)
}

func open(r io.Reader) (io.Reader, error) {
	b := bufio.NewReader(r)
	if head, _ := b.Peek(2); string(head) == "\x1f\x8b" {
		zip, err := gzip.NewReader(b)
		if err == io.EOF {
			err = io.ErrUnexpectedEOF // the file is cut off, not empty
		}
		if err != nil {
			return nil, fmt.Errorf("compressed with gzip: %w", err)
		}
		b = bufio.NewReader(zip)
	}
	_, _ = b.Peek(3)
	head, _ := b.Peek(min(b.Buffered(), headSize)) // Buffered: more of a pipe may not have arrived yet
	if err := kindOf(head); err != nil {
		return nil, err
	}
	switch {
	case len(head) < 2:
	case string(head[:2]) == "\xff\xfe", head[0] != 0 && head[1] == 0: // text begins with ASCII
		return utf8Of(b, binary.LittleEndian), nil
	case string(head[:2]) == "\xfe\xff", head[0] == 0 && head[1] != 0:
		return utf8Of(b, binary.BigEndian), nil
	}
	return withoutBOM(b), nil
}

func utf8Of(r io.Reader, order binary.ByteOrder) io.Reader {
	return withoutBOM(bufio.NewReader(transform.NewReader(r, &fromUTF16{order: order})))
}

func withoutBOM(b *bufio.Reader) io.Reader {
	if head, _ := b.Peek(3); string(head) == "\ufeff" {
		_, _ = b.Discard(3)
	}
	return b
}
