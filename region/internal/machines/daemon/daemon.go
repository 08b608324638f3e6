// Package daemon is what a node knows of its worker's daemon: who is connected, and which problems
// it has reported. It keeps a second daemon away from a worker whose daemon asked to be the only
// one, and raises the alarms about sources. It holds all of this in memory, and writes no row.
package daemon

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet/claim"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

// maxProblems limits one report.
const maxProblems = 1000

// goneAfter is how long a worker may be without its daemon, as during a restart.
const goneAfter = 30 * time.Second

// Config configures a Registry. All fields except AlarmsEarlier and OnChange are required.
type Config struct {
	Self          claim.Location
	AlarmsEarlier time.Duration // shortens the time before alarms, for tests
	// Sourced returns how many machines of this worker a source has listed.
	Sourced func(context.Context) (int, error)
	// OnChange is called when an exclusive daemon has come or gone, or its shared source has become
	// current or ceased to be. It must not block. May be nil.
	OnChange func()
}

// Registry tracks the daemons of one worker. Safe for concurrent use.
type Registry struct {
	cfg Config // constant

	mu       sync.Mutex
	streams  []*regionv1.InstructionsRequest // open ones; an exclusive one is alone
	problems []*regionv1.Problem             // of the exclusive daemon
	notes    []*regionv1.SourceNote          // of the exclusive daemon
	current  bool                            // its shared source is current, by its last report
	seen     time.Time                       // when an exclusive daemon last came, reported or left, or the node started
	orphans  int                             // machines of sources, counted once that is goneAfter ago
}

// New returns a registry. Run raises the alarm about a daemon that is gone.
func New(cfg Config) *Registry {
	if cfg.OnChange == nil {
		cfg.OnChange = func() {}
	}
	return &Registry{cfg: cfg, seen: time.Now()}
}

// TakenError refuses a call because the worker has another daemon.
type TakenError struct {
	Worker claim.Location
	Client string // as the other daemon calls itself
}

func (e *TakenError) Error() string {
	return fmt.Sprintf("worker %v already has a daemon (%.100q) and can have only one: stop that daemon first",
		e.Worker, e.Client)
}

// Connect registers a stream of instructions. Call disconnect when it ends.
func (r *Registry) Connect(req *regionv1.InstructionsRequest) (disconnect func(), err error) {
	if req.GetExclusive() {
		defer r.cfg.OnChange()
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.hasExclusive() || req.GetExclusive() && len(r.streams) > 0 {
		return nil, &TakenError{r.cfg.Self, r.streams[0].GetClient()}
	}
	r.streams = append(r.streams, req)
	if req.GetExclusive() {
		r.orphans, r.seen = 0, time.Now()
	}
	return func() {
		if req.GetExclusive() {
			defer r.cfg.OnChange()
		}
		r.mu.Lock()
		defer r.mu.Unlock()
		r.streams = slices.DeleteFunc(r.streams, func(open *regionv1.InstructionsRequest) bool { return open == req })
		if req.GetExclusive() {
			r.problems, r.seen = nil, time.Now()
			r.notes = nil
			r.current = false
		}
	}, nil
}

// hasExclusive is called with r.mu held.
func (r *Registry) hasExclusive() bool { return len(r.streams) > 0 && r.streams[0].GetExclusive() }

// CheckFullList returns a *TakenError if a full list would end the machines of an exclusive daemon,
// which sends none itself.
func (r *Registry) CheckFullList() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.hasExclusive() {
		return &TakenError{r.cfg.Self, r.streams[0].GetClient()}
	}
	return nil
}

// Report replaces the problems of the exclusive daemon.
func (r *Registry) Report(problems []*regionv1.Problem) error {
	if len(problems) > maxProblems {
		return fmt.Errorf("%d reported problems are over the limit of %d", len(problems), maxProblems)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.hasExclusive() {
		return fmt.Errorf("worker %v has no exclusive daemon: first call Instructions with the field 'exclusive' set", r.cfg.Self)
	}
	r.problems, r.orphans, r.seen = problems, 0, time.Now()
	return nil
}

// Missing returns the ids of the machines that the daemon has reported as missing.
func (r *Registry) Missing() (ids []string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, p := range r.problems {
		if p.GetKind() == regionv1.ProblemKind_PROBLEM_KIND_MISSING {
			ids = append(ids, p.GetMachines()...)
		}
	}
	return ids
}

// Run counts the machines of sources while their daemon is gone, until ctx ends.
func (r *Registry) Run(ctx context.Context) error {
	wait := max(goneAfter-r.cfg.AlarmsEarlier, time.Second)
	for look := time.Tick(wait / 3); ; {
		select {
		case <-look:
		case <-ctx.Done():
			return nil
		}
		if !r.goneFor(wait) {
			continue
		}
		if n, err := r.cfg.Sourced(ctx); err == nil { // other alarms report a store that fails
			r.setOrphans(n)
		}
	}
}

func (r *Registry) goneFor(d time.Duration) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.silence() >= d
}

func (r *Registry) setOrphans(n int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.silence() > 0 {
		r.orphans = n
	}
}
