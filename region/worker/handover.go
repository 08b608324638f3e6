package worker

import (
	"fmt"
	"slices"
	"time"

	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

// reservedFor is how long a copy that was taken over stays without being listed.
const reservedFor = time.Minute

// loss is the state of a machine that must stop, because another worker has taken it over or it
// was destroyed.
type loss struct {
	by        string // region/worker
	destroyed bool
	due       bool // the node's last instruction has yet to be followed
	stopping  bool // Source.Stop runs
	stopped   bool // Source.Stop has succeeded
}

func (l *loss) Error() string {
	if l.destroyed {
		return "the machine was destroyed: stop it, and give its replacement another id"
	}
	return fmt.Sprintf("worker %s has taken over the machine: stop it on this host", l.by)
}

// supersede notes that a machine must stop. The node repeats this until the machine's row has ended.
func (h *host) supersede(s *regionv1.SupersededInstruction, now time.Time) {
	e := h.entries[s.GetId()]
	switch {
	case e == nil && h.rows[s.GetId()] == nil && h.isCompared():
		h.ending[s.GetId()] = true // it does not run, and the node waits to hear that
	case e == nil || !e.described && !e.missing: // no source has listed it, so far
	case e.missing:
		h.drop(e, now)
	default:
		if e.lost == nil {
			e.lost = &loss{by: s.GetBy(), destroyed: s.GetDestroyed()}
		}
		e.lost.due, e.probe = !e.lost.stopping, probe{}
		e.rebuild()
		h.put(e)
	}
}

// toStop returns the machines that their sources should stop now.
func (h *host) toStop() (out []*entry) {
	for _, e := range h.unsettled {
		if e.lost != nil && e.lost.due && !e.isOver() {
			e.lost.due, e.lost.stopping = false, true
			out = append(out, e)
		}
	}
	return out
}

// stopEnded takes the result of Source.Stop.
func (e *entry) stopEnded(err error) {
	if e.lost != nil && e.lost.stopping {
		e.lost.stopping, e.lost.stopped, e.lost.due = false, err == nil, err == nil
	}
}

// expireReserved ends each copy that was taken over and never listed.
func (h *host) expireReserved(now time.Time) {
	for _, e := range h.unsettled {
		if !e.reserved.IsZero() && now.After(e.reserved) {
			h.drop(e, now)
		}
	}
}

// isLocal reports whether a machine is from a Local source. The id is the published one, or the source's.
func (h *host) isLocal(id string) bool {
	if e := h.entries[id]; e != nil {
		return e.source.Local
	}
	return slices.ContainsFunc(h.sources, func(s *sourceState) bool { return h.entries[h.place.machineID(s, id)] != nil })
}

// newCopy returns the entry of a machine that the first source takes over.
func (h *host) newCopy(m Machine, now time.Time) (*entry, error) {
	s := h.sources[0]
	e := &entry{id: h.place.machineID(s, m.ID), source: s, born: now}
	m.State = Starting
	if err := e.describe(&m, h.place, nil); err != nil {
		return nil, err
	}
	e.reserved = now.Add(reservedFor)
	return e, nil
}
