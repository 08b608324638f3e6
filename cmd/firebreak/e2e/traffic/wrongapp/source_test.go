//go:build integration

package wrongapp

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"

	"github.com/firebreak-dev/firebreak/region/worker"
)

var errDead = errors.New("the source is dead")

// source is a source whose list a life sets. Safe for concurrent use.
type source struct {
	name    string
	forgets worker.Forgetting

	mu      sync.Mutex
	list    []worker.Machine
	dead    bool
	deaths  int64
	changed chan struct{} // closed and replaced at each change
}

func newSource(name string, forgets worker.Forgetting) *source {
	return &source{name: name, forgets: forgets, changed: make(chan struct{})}
}

func (s *source) String() string {
	if s == nil {
		return "no source"
	}
	return s.name
}

func (s *source) change(do func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	do()
	close(s.changed)
	s.changed = make(chan struct{})
}

func (s *source) set(list []worker.Machine) { s.change(func() { s.list = list }) }
func (s *source) revive()                   { s.change(func() { s.dead = false }) }

func (s *source) kill() {
	s.change(func() {
		s.dead = true
		s.deaths++
	})
}

func (s *source) state() (dead bool, deaths int64, changed <-chan struct{}) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.dead, s.deaths, s.changed
}

func (s *source) isDead() bool {
	dead, _, _ := s.state()
	return dead
}

// forDaemon returns the source as one daemon sees it. The daemon notices each death. After that,
// Watch waits for the source, so that a life does not wait for the daemon's next attempt.
func (s *source) forDaemon(hang *gate) worker.Source {
	var noticed, watched atomic.Int64 // deaths: so far, and when the last watch began
	dead, deaths, _ := s.state()
	if noticed.Store(deaths); dead {
		noticed.Add(-1)
	}
	list := func(context.Context) ([]worker.Machine, error) {
		hang.pass()
		s.mu.Lock()
		defer s.mu.Unlock()
		if s.dead || s.deaths != watched.Load() {
			return nil, errDead
		}
		return s.list, nil
	}
	watch := func(ctx context.Context, report func()) error {
		for ctx.Err() == nil {
			dead, deaths, changed := s.state()
			if noticed.Swap(deaths) != deaths {
				return errDead
			}
			if !dead {
				watched.Store(deaths)
				report()
			}
			select {
			case <-changed:
			case <-ctx.Done():
			}
		}
		return nil
	}
	return worker.Source{Name: s.name, List: list, Watch: watch, Verify: true, Forgets: s.forgets}
}

// gate makes a daemon hang: it holds the daemon's calls to its node and its sources.
type gate struct{ closed sync.RWMutex }

func (g *gate) pass() {
	g.closed.RLock()
	defer g.closed.RUnlock()
}
