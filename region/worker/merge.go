package worker

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/firebreak-dev/firebreak/region/worker/check"
)

// merge makes the entries of a source equal to its last list.
func (h *host) merge(s *sourceState, now time.Time) {
	s.leftOut, s.ignored = nil, nil
	names := h.appNames(s)
	count := make(map[string]int, len(s.list))
	for i := range s.list {
		if !errors.Is(s.list[i].Err, ErrDisabled) {
			count[s.list[i].ID]++
		}
	}
	renamed := h.unlisted(s, count)
	listed := make(map[string]bool, len(s.list)) // by id; false for a machine that is left out
	var keptPrefixes []string
	for i := range s.list {
		m := &s.list[i]
		id := h.place.machineID(s, m.ID)
		if _, seen := listed[id]; seen || s.disproved[id] {
			continue
		}
		if errors.Is(m.Err, ErrDisabled) {
			if count[m.ID] == 0 { // no other machine has its id
				listed[id] = false
				h.reportDisabled(s, id, m)
			}
			continue
		}
		if m.Err != nil && m.KeepPrefix != "" {
			keptPrefixes = append(keptPrefixes, m.KeepPrefix)
		}
		err, keep := m.Err, m.Keep
		if count[m.ID] > 1 {
			err, keep = errors.New("its source lists two machines with this id: rename one"), true
		}
		if err == nil {
			err = names.check(m.App)
		}
		if err == nil {
			err = h.take(s, id, m, renamed, now)
		}
		if e := h.entries[id]; e != nil && e.source == s {
			e.kept = err != nil
		}
		if listed[id] = err == nil || keep || errors.Is(err, errNoHostAddress); err != nil {
			s.leftOut = append(s.leftOut, leftOut(s, m.ID, err))
		} else if warning := strings.Trim(h.entries[id].warning+"; "+m.Ignored, "; "); warning != "" {
			s.ignored = append(s.ignored, machineProblem(Ignored, s, m.ID, warning))
		}
	}
	mayBeOld := s.interrupted || s.keepsOld
	s.keepsOld = false
	var own int
	var gone []*entry
	for id, e := range h.entries {
		if e.source != s {
			continue
		}
		own++
		switch stays, named := listed[id]; {
		case stays:
		case named:
			h.drop(e, now)
		case slices.ContainsFunc(keptPrefixes, func(prefix string) bool { return h.place.hasPrefix(e, prefix) }):
			e.kept = true
			s.keepsOld = mayBeOld
		case e.reserved.IsZero():
			gone = append(gone, e)
		}
	}
	h.endOrHold(s, gone, own, now)
}

// reportDisabled says why a published machine ends, if its source gives a reason.
func (h *host) reportDisabled(s *sourceState, id string, m *Machine) {
	if e := h.entries[id]; e != nil && e.source == s && m.Err != ErrDisabled {
		s.leftOut = append(s.leftOut, leftOut(s, m.ID, m.Err))
	}
}

// take stores the description of a machine.
func (h *host) take(s *sourceState, id string, m *Machine, renamed map[process]*entry, now time.Time) error {
	e := h.entries[id]
	switch {
	case e != nil && e.source != s && !e.missing:
		return fmt.Errorf("source %s also has a machine with this id: rename one", e.source.Name)
	case e == nil || e.source != s:
		e = &entry{id: id, source: s, born: now}
		if old := renamed[processOf(m)]; old != nil {
			*e = *old
			e.id = id
		}
	case e.described && !e.missing && e.reserved.IsZero() && e.at == h.place && e.given.equal(m):
		e.confirmed = s.number
		return nil
	}
	if err := e.describe(m, h.place); err != nil {
		return err
	}
	e.confirmed = s.number
	h.entries[id] = e
	return nil
}

// process is what stays the same when a machine is only renamed.
type process struct {
	app, boot, sockets string
	check              check.Check
}

func processOf(m *Machine) process {
	return process{m.App, m.Boot, fmt.Sprint(m.Addresses, m.Services), m.Check}
}

// unlisted returns the checked machines of s that its list lacks. A new machine of the same
// process takes over their health.
func (h *host) unlisted(s *sourceState, listed map[string]int) map[process]*entry {
	out := map[process]*entry{}
	for _, e := range h.entries {
		if e.source == s && s.Verify && e.described && e.probe != (probe{}) && e.doubt == nil && listed[e.given.ID] == 0 {
			out[processOf(&e.given)] = e
		}
	}
	return out
}
