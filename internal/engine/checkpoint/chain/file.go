package chain

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/superfly/ltx"

	"github.com/firebreak-dev/firebreak/internal/engine/checkpoint/storage"
)

// file is one file of a chain: the pages that transactions from to to changed.
// A file that begins with transaction 1 contains the whole database.
type file struct {
	in       storage.Storage
	name     string
	level    int
	size     int64
	from, to ltx.TXID
	at       time.Time // when the last transaction was copied; zero if neither the name nor the header tells
	damage   error     // nil if no damage was found so far
}

func (f *file) String() string { return fmt.Sprintf("%s: %v", f.in.Path(f.name), f.damage) }

// covers reports whether f contains transaction n.
func (f *file) covers(n ltx.TXID) bool { return f.from <= n && n <= f.to }

var (
	errMissing = errors.New("the file is missing")
	errCut     = errors.New("the file is truncated")
)

// inspect reads the time of a file whose name has none. Only apply finds damage behind the header.
func (f *file) inspect(ctx context.Context) error {
	r, err := f.in.Read(ctx, f.name, 0)
	if err != nil {
		return err
	}
	defer r.Close()
	head, _, err := ltx.DecodeHeader(r)
	if err != nil {
		return fmt.Errorf("read the header: %w", err)
	}
	if err := head.Validate(); err != nil {
		return err
	}
	f.at = time.UnixMilli(head.Timestamp).UTC()
	return nil
}

const readSize = 256 << 10

// apply reads the whole file and writes its pages to db. It calls tell with
// the number of bytes of each read. It returns the size of the database.
func (f *file) apply(ctx context.Context, db io.WriterAt, tell func(n int)) (size int64, err error) {
	r, err := f.in.Read(ctx, f.name, 0)
	if err != nil {
		return 0, err
	}
	defer r.Close()
	from := &progressReader{ctx: ctx, r: r, tell: tell}
	// The decoder panics for some truncated files.
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("%w: %v", errCut, p)
		}
		if err != nil && from.err != nil {
			err = from.err
		}
	}()
	dec := ltx.NewDecoder(bufio.NewReaderSize(from, readSize))
	if err := dec.DecodeHeader(); err != nil {
		return 0, err
	}
	head := dec.Header()
	if head.MinTXID != f.from || head.MaxTXID != f.to {
		return 0, errors.New("the file's content does not match its name")
	}
	page := make([]byte, head.PageSize)
	for {
		var h ltx.PageHeader
		if err := dec.DecodePage(&h, page); errors.Is(err, io.EOF) {
			break // Close checks the end of the file
		} else if err != nil {
			return 0, err
		}
		if _, err := db.WriteAt(page, int64(h.Pgno-1)*int64(head.PageSize)); err != nil {
			return 0, writeError{err}
		}
	}
	return int64(head.Commit) * int64(head.PageSize), dec.Close()
}

// progressReader counts the bytes that are read, and keeps the first error, which the
// decoder may hide.
type progressReader struct {
	ctx  context.Context // context of one apply
	r    io.Reader
	tell func(n int)
	err  error
}

func (s *progressReader) Read(p []byte) (int, error) {
	n, err := s.r.Read(p)
	s.tell(n)
	if s.ctx.Err() != nil {
		err = s.ctx.Err()
	}
	if err != nil && !errors.Is(err, io.EOF) {
		s.err = err
	}
	return n, err
}

// writeError is an error of writing the restored database, not of reading a
// checkpoint.
type writeError struct{ error }

func (e writeError) Unwrap() error { return e.error }
