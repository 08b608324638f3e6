package statefile

import (
	"context"
	"time"

	"github.com/zeebo/xxh3"
)

// Saver keeps a file up to date. Set its fields, then call Run.
type Saver struct {
	File

	// Content returns what the file should contain, or nil to leave the file as it is. Unless
	// due is set, it may return nil because nothing of importance has changed. A save is due
	// after a failed write, after MaxAge, and at the end.
	Content func(due bool) []byte

	Every  time.Duration   // pause between two saves; zero means only on Wake
	Costly bool            // the pause grows with the time that a save takes: see Pause
	Wake   <-chan struct{} // asks for a save; may be nil
	MaxAge time.Duration   // a save is due this long after the last; zero means that each is due

	// Owned by Run.
	written uint64    // hash of the last content that was written
	savedAt time.Time // when the file was last known to be current; zero after a failed write
}

// Run saves until ctx ends, and then once more. It returns nil.
func (s *Saver) Run(ctx context.Context) error {
	s.savedAt = time.Now()
	for cost := time.Duration(0); ; {
		var next <-chan time.Time
		if s.Every > 0 {
			next = time.After(Pause(s.Every, cost))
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
