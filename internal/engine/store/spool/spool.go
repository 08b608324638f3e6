// Package spool holds the rows of a statement until they are used: the first MiB in memory, and the
// rest in a temporary file. All files of a [Space] share one limit, so small statements still work
// when that is reached or the disk is full.
package spool

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"os"
	"sync"
	"sync/atomic"

	"github.com/firebreak-dev/firebreak/internal/host/system/mount"
)

// inMemory is the default of Space.Memory.
const inMemory = 1 << 20

// ErrNoSpace says that the space or the disk is full.
var ErrNoSpace = errors.New("no temporary space for the rows")

// Space is disk space that spools share. Safe for concurrent use.
type Space struct {
	Dir    string // empty means the system's directory for temporary files
	Limit  int64  // bytes; zero allows no file
	Memory int64  // bytes that each spool keeps in memory; zero means 1 MiB
	Share  int64  // the files take at most one part in so many of the disk's free space; zero means all

	used atomic.Int64
}

// Used returns the bytes of all files.
func (s *Space) Used() int64 { return s.used.Load() }

// Open returns an empty spool. The caller closes it.
func (s *Space) Open() *Spool {
	sp := &Spool{space: s}
	sp.file = sync.OnceValues(s.create)
	return sp
}

// InMemory returns a spool that keeps all rows in memory, and needs no closing. The caller limits
// their size.
func InMemory() *Spool { return &Spool{} }

// create returns a file without a name, so that a crash leaves nothing behind.
func (s *Space) create() (*os.File, error) {
	f, err := os.CreateTemp(s.Dir, "rows-")
	if err != nil {
		return nil, err
	}
	if err := os.Remove(f.Name()); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return f, nil
}

// Spool stores any number of [Rows]. Safe for concurrent use.
type Spool struct {
	space *Space                   // nil if there is never a file
	file  func() (*os.File, error) // creates the file at the first call

	offered atomic.Int64 // bytes of all chunks so far

	mu     sync.Mutex
	size   int64 // of the file
	closed bool
}

// Chunk is a run of whole rows, in the encoding of record.AppendValue.
type Chunk struct {
	Data   []byte   // if the chunk is in memory
	File   *os.File // otherwise
	Offset int64
	Size   int
	Rows   int
}

// store copies data to memory or to the file.
func (s *Spool) store(data []byte, rows int) (c Chunk, err error) {
	c = Chunk{Size: len(data), Rows: rows}
	if s.space == nil || len(data) == 0 || s.offered.Add(int64(len(data))) <= cmp.Or(s.space.Memory, inMemory) {
		c.Data = bytes.Clone(data)
		return c, nil
	}
	c.Offset, err = s.reserve(int64(len(data)))
	if err == nil {
		c.File, err = s.file()
	}
	if err == nil {
		_, err = c.File.WriteAt(data, c.Offset)
	}
	if err != nil {
		return c, fmt.Errorf("%w (%w): select fewer rows, or try again later", ErrNoSpace, err)
	}
	return c, nil
}

func (s *Spool) reserve(n int64) (offset int64, err error) {
	limit := s.space.Limit
	if s.space.Share > 0 {
		limit = min(limit, (mount.SpaceOf(s.space.Dir).Free+s.space.Used())/s.space.Share)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		return 0, os.ErrClosed
	}
	if s.space.used.Add(n) > limit {
		s.space.used.Add(-n)
		return 0, fmt.Errorf("all statements together are over the limit of %d MiB", limit>>20)
	}
	s.size += n
	return s.size - n, nil
}

// Close frees the file. Writers that are still at work get an error.
func (s *Spool) Close() {
	s.mu.Lock()
	size := s.size
	s.size = 0
	s.closed = true
	s.mu.Unlock()
	if size == 0 {
		return
	}
	if f, err := s.file(); err == nil {
		_ = f.Close() // nobody needs its content
	}
	s.space.used.Add(-size)
}
