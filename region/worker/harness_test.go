package worker_test

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/fleet/claim"
	"github.com/firebreak-dev/firebreak/internal/fleet/trait"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	"github.com/firebreak-dev/firebreak/region/worker"
)

// source is a source whose list a test sets.
type source struct {
	name string

	mu      sync.Mutex
	list    []worker.Machine
	err     error
	changed func()        // of the watch that runs
	broken  chan struct{} // closed to end that watch
	watches int
}

func (s *source) Source() worker.Source {
	return worker.Source{Name: s.name, List: s.List, Watch: s.Watch}
}

func (s *source) List(context.Context) ([]worker.Machine, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.list, s.err
}

func (s *source) Watch(ctx context.Context, changed func()) error {
	broken := make(chan struct{})
	s.mu.Lock()
	s.changed, s.broken = changed, broken
	s.watches++
	err := s.err
	s.mu.Unlock()
	if err != nil {
		return err
	}
	changed()
	select {
	case <-broken:
	case <-ctx.Done():
	}
	return fmt.Errorf("connection reset")
}

// set replaces the list, and ends a failure.
func (s *source) set(list ...worker.Machine) *source {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.list, s.err = list, nil
	if s.changed != nil {
		s.changed()
	}
	return s
}

// fail breaks the watch, and makes all calls fail.
func (s *source) fail(err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.err = err
	if s.broken != nil {
		close(s.broken)
	}
	s.broken, s.changed = nil, nil
}

// web returns a machine of the app web.
func web(id string, port int) worker.Machine {
	return worker.Machine{ID: id, App: "web", Addresses: []string{"127.0.0.1"}, Services: []worker.Service{{Port: port}}}
}

func with(m worker.Machine, change func(*worker.Machine)) worker.Machine {
	change(&m)
	return m
}

func withHealth(m worker.Machine, h worker.Health) worker.Machine {
	m.Health = h
	return m
}

// run runs a daemon until stop is called or the test ends.
func run(t testing.TB, cfg worker.Config) (d *worker.Daemon, stop func()) {
	t.Helper()
	d, err := worker.New(cfg)
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() {
		if err := d.Run(ctx); err != nil {
			t.Errorf("run: %v", err)
		}
	})
	stop = func() {
		cancel()
		running.Wait()
	}
	t.Cleanup(stop)
	return d, stop
}

// describe returns rows as "ID STATE HEALTH RESULT", sorted by id.
func describe(rows map[string]*regionv1.Machine) string {
	var out []string
	for _, id := range slices.Sorted(maps.Keys(rows)) {
		m := rows[id]
		words := []string{id, claim.State(m.State).String()}
		if m.Health != 0 {
			words = append(words, claim.Health(m.Health).String())
		}
		out = append(out, strings.TrimSpace(strings.Join(append(words, trait.Of(m.Metadata).Result), " ")))
	}
	return strings.Join(out, ", ")
}

func problems(d *worker.Daemon) string {
	var out []string
	for _, p := range d.Problems() {
		out = append(out, p.String())
	}
	return strings.Join(out, "\n")
}
