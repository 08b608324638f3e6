package worker

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"
)

// mergeStep is how many machines a merge takes between two calls of host.meanwhile.
const mergeStep = 1000

// merge makes the entries of a source equal to its last list.
func (h *host) merge(s *sourceState, now time.Time) {
	s.leftOut, s.ignored, s.reused = nil, nil, nil
	s.notes = notesOf(s.list)
	ids := make([]string, len(s.list))         // as they are published
	count := make(map[string]int, len(s.list)) // by such an id, because a long one is cut
	for i := range s.list {
		ids[i] = h.place.machineID(s, s.list[i].ID)
		if !errors.Is(s.list[i].Err, ErrDisabled) {
			count[ids[i]]++
		}
	}
	before := sync.OnceValue(func() processes { return h.checkedProcesses(s) })
	listed := make(map[string]bool, len(s.list)) // by id; false for a machine that is left out
	var keptPrefixes []string
	taken := 0
	for i := range s.list {
		if (i+1)%mergeStep == 0 {
			h.meanwhile()
		}
		m := s.list[i].at(h.place.address)
		id := ids[i]
		if _, seen := listed[id]; seen || s.disproved[id] {
			continue
		}
		if errors.Is(m.Err, ErrDisabled) {
			if count[id] == 0 { // no other machine has its id
				listed[id] = false
				h.reportDisabled(s, id, m)
			}
			continue
		}
		if m.Err != nil && m.KeepPrefix != "" {
			keptPrefixes = append(keptPrefixes, m.KeepPrefix)
		}
		err, keep := m.Err, m.Keep
		if count[id] > 1 {
			err, keep = errors.New("its source lists two machines with this id: rename one"), true
		}
		if err == nil {
			err = h.claimApp(s, m)
		}
		if err == nil {
			err = h.take(s, id, m, before, now)
		}
		listed[id] = err == nil || keep || errors.Is(err, errNoHostAddress)
		e := h.entries[id]
		if err != nil {
			s.leftOut = append(s.leftOut, leftOut(s, m.ID, err))
			if e != nil && e.source == s {
				h.keep(e)
			}
			continue
		}
		taken++
		e.kept = false
		if m.ReusedPort {
			s.reused = append(s.reused, id)
		}
		s.noteSetting(RouteRefused, m.ID, e.refused, m.RefusedRoutes)
		s.noteSetting(Ignored, m.ID, e.warning, m.Ignored)
	}
	keptByPrefix := false
	if taken < s.entries {
		keptByPrefix = h.endUnlisted(s, listed, keptPrefixes, now)
	}
	s.keepsOld = keptByPrefix && (s.interrupted || s.keepsOld)
}

// noteSetting adds a problem with the settings of a published machine, if the daemon or the source has found one.
func (s *sourceState) noteSetting(kind ProblemKind, id, byDaemon, bySource string) {
	if byDaemon != "" || bySource != "" {
		s.ignored = append(s.ignored, machineProblem(kind, s, id, strings.Trim(byDaemon+"; "+bySource, "; ")))
	}
}

// keep leaves an entry as it is, because its source lists it with an error.
func (h *host) keep(e *entry) {
	e.kept = true
	h.put(e)
}

// endUnlisted ends or holds the entries of s that its list lacks or leaves out. It reports whether a
// prefix has kept some.
func (h *host) endUnlisted(s *sourceState, listed map[string]bool, keptPrefixes []string, now time.Time) (kept bool) {
	own := s.entries
	var gone []*entry
	for id, e := range h.entries {
		if e.source != s {
			continue
		}
		switch stays, named := listed[id]; {
		case stays:
		case named:
			h.drop(e, now)
		case slices.ContainsFunc(keptPrefixes, func(prefix string) bool { return h.place.hasPrefix(e, prefix) }):
			h.keep(e)
			kept = true
		case e.reserved.IsZero():
			gone = append(gone, e)
		}
	}
	h.endOrHold(s, gone, own, now)
	return kept
}

// reportDisabled says why a published machine ends, if its source gives a reason.
func (h *host) reportDisabled(s *sourceState, id string, m *Machine) {
	if e := h.entries[id]; e != nil && e.source == s && m.Err != ErrDisabled {
		s.leftOut = append(s.leftOut, leftOut(s, m.ID, m.Err))
	}
}

// take stores the description of a machine. before returns the processes as they were before this list.
func (h *host) take(s *sourceState, id string, m *Machine, before func() processes, now time.Time) error {
	e := h.entries[id]
	switch {
	case e != nil && e.source != s && !e.missing:
		return fmt.Errorf("source %s also has a machine with this id: rename one", e.source.Name)
	case e == nil || e.source != s:
		e = &entry{id: id, source: s, born: now}
	case e.described && !e.missing && e.reserved.IsZero() && e.at == h.place && e.given.equal(m):
		e.confirmed = s.number
		return nil
	}
	if err := e.describe(m, h.place, before().inheritedBy(e, m)); err != nil {
		return err
	}
	e.confirmed = s.number
	h.put(e)
	return nil
}
