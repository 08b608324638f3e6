package statefile

import (
	"context"
	"io"
	"time"

	"github.com/zeebo/xxh3"
)

// LargeRate is the number of bytes that a Saver with Large writes in a second, at most.
const LargeRate = 1 << 20

// Saver keeps a file up to date. Set its fields, then call Run.
type Saver struct {
	File

	// Content returns what the file should contain, or nil to leave the file as it is. Unless
	// due is set, it may return nil because nothing of importance has changed. A save is due
	// after a failed write, after MaxAge, and at the end.
	Content func(due bool) []byte

	// Large replaces Content for a file that is too large to be kept in memory. It returns a
	// function that writes the file and returns its size, or nil as Content does. The pause after
	// a write is so long that at most LargeRate bytes are written a second.
	Large func(due bool) (write func(io.WriterAt) (size int64, err error))

	Every  time.Duration   // pause between two saves; zero means only on Wake
	Costly bool            // the pause grows with the time that a save takes: see Pause
	Wake   <-chan struct{} // asks for a save; may be nil
	MaxAge time.Duration   // a save is due this long after the last; zero means that each is due

	// Owned by Run.
	written uint64    // hash of the last content that was written
	size    int64     // of what Large wrote in the last save; zero if it wrote nothing
	savedAt time.Time // when the file was last known to be current; zero after a failed write
}

// Run saves until ctx ends, and then once more. It returns nil.
func (s *Saver) Run(ctx context.Context) error {
	s.savedAt = time.Now()
	for cost := time.Duration(0); ; {
		var next <-chan time.Time
		if s.Every > 0 {
			next = time.After(max(Pause(s.Every, cost), time.Duration(s.size)*time.Second/LargeRate))
		}
		select {
		case <-ctx.Done():
			s.save(true)
			return nil
		case <-s.Wake:
		case <-next:
		}
		begun := time.Now()
		s.save(begun.Sub(s.savedAt) >= s.MaxAge)
		if s.Costly {
			cost = time.Since(begun)
		}
	}
}

// save writes the content, unless the file has the same bytes.
func (s *Saver) save(due bool) {
	if s.Large != nil {
		s.saveLarge(due)
		return
	}
	data := s.Content(due)
	if data == nil {
		return
	}
	hash := xxh3.Hash(data)
	if hash != s.written && !s.Write(data) {
		s.savedAt = time.Time{}
		return
	}
	s.written, s.savedAt = hash, time.Now()
}

func (s *Saver) saveLarge(due bool) {
	s.size = 0
	write := s.Large(due)
	if write == nil {
		return
	}
	err := s.replace(func(w io.WriterAt) (err error) {
		s.size, err = write(w)
		return err
	})
	s.Report(err)
	if s.savedAt = time.Now(); err != nil {
		s.savedAt = time.Time{}
	}
}
