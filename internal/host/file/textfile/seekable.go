package textfile

import (
	"bufio"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"os"
)

// Seekable returns the rest of r as a reader that can be read more than once.
// It copies a pipe to a temporary file; done deletes that file.
func Seekable(r io.Reader) (text *io.SectionReader, done func() error, err error) {
	if f, ok := r.(interface {
		io.ReaderAt
		io.Seeker
	}); ok {
		at, err := f.Seek(0, io.SeekCurrent)
		end, err2 := f.Seek(0, io.SeekEnd)
		_, err3 := f.Seek(at, io.SeekStart)
		if errors.Join(err, err2, err3) == nil && end > at { // files such as those in /proc have size 0
			return io.NewSectionReader(f, at, end-at), func() error { return nil }, nil
		}
	}
	f, err := os.CreateTemp("", "firebreak-")
	if err != nil {
		return nil, nil, err
	}
	size, err := io.Copy(f, r)
	if err := errors.Join(os.Remove(f.Name()), err); err != nil {
		return nil, nil, errors.Join(err, f.Close())
	}
	return io.NewSectionReader(f, 0, size), f.Close, nil
}

// Unzip returns the content of data from its beginning, decompressed if it is in
// the gzip format.
func Unzip(data io.ReadSeeker) (io.Reader, error) {
	if _, err := data.Seek(0, io.SeekStart); err != nil {
		return nil, err
	}
	r := bufio.NewReader(data)
	if head, _ := r.Peek(2); string(head) != "\x1f\x8b" {
		return r, nil
	}
	zip, err := gzip.NewReader(r)
	return unzipped{zip}, gzipError(err)
}

type unzipped struct{ zip *gzip.Reader }

func (u unzipped) Read(p []byte) (int, error) {
	n, err := u.zip.Read(p)
	if errors.Is(err, io.EOF) {
		return n, err
	}
	return n, gzipError(err)
}

func gzipError(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("the gzip file is truncated or damaged (%v): copy or compress it again", err) // not %w: io.EOF would pass for the end
}
