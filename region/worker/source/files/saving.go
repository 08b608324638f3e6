package files

import (
	"maps"
	"sync"
	"time"
)

// saving knows the files that a program is in the middle of saving. Safe for concurrent use.
type saving struct {
	mu    sync.Mutex
	until map[string]time.Time // by name of the file: when to stop waiting for the program
}

func (s *saving) begin(name string, until time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.until == nil {
		s.until = map[string]time.Time{}
	}
	s.until[name] = until
}

func (s *saving) end(name string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.until, name)
}

func (s *saving) endAll() {
	s.mu.Lock()
	defer s.mu.Unlock()
	clear(s.until)
}

func (s *saving) has(name string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	_, ok := s.until[name]
	return ok
}

// expire ends the waits that are over. It returns whether there were any, and the end of the next
// one, which is zero if there is none.
func (s *saving) expire(now time.Time) (expired bool, next time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	before := len(s.until)
	maps.DeleteFunc(s.until, func(_ string, until time.Time) bool { return !until.After(now) })
	for _, until := range s.until {
		if next.IsZero() || until.Before(next) {
			next = until
		}
	}
	return len(s.until) < before, next
}
