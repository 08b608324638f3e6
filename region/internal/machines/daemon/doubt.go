package daemon

import (
	"maps"
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

// hungAfter is how long a daemon that has promised heartbeats may send none.
const hungAfter = 3 * time.Second

// Doubts says which machines of sources nobody confirms. The zero value means none.
type Doubts struct {
	Silent  bool                     // all: the daemon is gone, or hangs
	Sources []string                 // those of these sources, which fail
	Missing map[fleet.MachineID]bool // these, which their source no longer lists
}

// Equal reports whether both name the same machines in the same way.
func (d Doubts) Equal(o Doubts) bool {
	return d.Silent == o.Silent && slices.Equal(d.Sources, o.Sources) && maps.Equal(d.Missing, o.Missing)
}

// Doubts returns the present doubts.
func (r *Registry) Doubts() Doubts {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.silence() > 0 {
		return Doubts{Silent: true}
	}
	d := Doubts{Missing: map[fleet.MachineID]bool{}}
	for _, p := range r.problems {
		switch p.GetKind() {
		case regionv1.ProblemKind_PROBLEM_KIND_SOURCE_FAILS:
			d.Sources = append(d.Sources, p.GetSource())
		case regionv1.ProblemKind_PROBLEM_KIND_MISSING:
			for _, id := range p.GetMachines() {
				d.Missing[fleet.MachineID(id)] = true
			}
		}
	}
	return d
}

// silence returns for how long the worker has had no daemon that works, or 0. It is called with r.mu held.
func (r *Registry) silence() time.Duration {
	since := max(time.Since(r.seen), 1)
	if r.hasExclusive() && (!r.streams[0].GetHeartbeat() || since < hungAfter) {
		return 0
	}
	return since
}

// SetCurrent records whether the exclusive daemon has a shared source that is current.
func (r *Registry) SetCurrent(current bool) {
	r.mu.Lock()
	changed := r.current != current || current && r.silence() > 0
	r.current = current && r.hasExclusive()
	if r.current {
		r.seen = time.Now()
	}
	r.mu.Unlock()
	if changed {
		r.cfg.OnChange()
	}
}

// IsCurrent reports whether the daemon works, and has a shared source that is current.
func (r *Registry) IsCurrent() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.current && r.silence() == 0
}
