package global

import (
	"sync"

	"github.com/firebreak-dev/firebreak/internal/host/timing/wakeup"
)

// signalSet wakes several goroutines when something has changed. The zero value is ready. Safe for
// concurrent use.
type signalSet struct {
	mu  sync.Mutex // guards all
	all map[chan struct{}]bool
}

// subscribe returns a channel that gets the signals until cancel is called. Its capacity is 1, so that
// sending never blocks and several signals merge into one.
func (s *signalSet) subscribe() (wake chan struct{}, cancel func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.all == nil {
		s.all = map[chan struct{}]bool{}
	}
	wake = make(chan struct{}, 1)
	s.all[wake] = true
	return wake, func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		delete(s.all, wake)
	}
}

func (s *signalSet) sendAll() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for wake := range s.all {
		wakeup.Send(wake)
	}
}
