package global

import (
	"sync"

	"github.com/firebreak-dev/firebreak/internal/host/timing/wakeup"
)

// wakeSignal wakes one goroutine. Its capacity is 1, so that sending never blocks and
// several signals merge into one.
type wakeSignal chan struct{}

func newWakeSignal() wakeSignal { return make(wakeSignal, 1) }

func (b wakeSignal) send() { wakeup.Send(b) }

// signalSet sends a signal to several goroutines when something has changed. Safe for
// concurrent use.
type signalSet struct {
	mu  sync.Mutex // guards all
	all map[wakeSignal]struct{}
}

func newSignalSet() *signalSet { return &signalSet{all: map[wakeSignal]struct{}{}} }

func (s *signalSet) add(b wakeSignal) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.all[b] = struct{}{}
}

func (s *signalSet) remove(b wakeSignal) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.all, b)
}

func (s *signalSet) sendAll() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for b := range s.all {
		b.send()
	}
}
