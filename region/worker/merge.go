package worker

import (
	"errors"
	"fmt"
	"time"
)

// merge makes the entries of a source equal to its last list.
func (h *host) merge(s *sourceState, now time.Time) {
	s.leftOut = nil
	names := h.appNames(s)
	count := make(map[string]int, len(s.list))
	for i := range s.list {
		count[s.list[i].ID]++
	}
	listed := make(map[string]bool, len(s.list)) // by id; false for a machine that is left out
	for i := range s.list {
		m := &s.list[i]
		id := h.place.machineID(s, m.ID)
		if _, seen := listed[id]; seen {
			continue
		}
		err, keep := m.Err, m.Keep
		if count[m.ID] > 1 {
			err, keep = errors.New("its source lists two machines with this id: rename one"), true
		}
		if err == nil {
			err = names.check(m.App)
		}
		if err == nil {
			err = h.take(s, id, m, now)
		}
		if listed[id] = err == nil || keep || errors.Is(err, errNoHostAddress); err != nil {
			s.leftOut = append(s.leftOut, leftOut(s, m.ID, err))
		}
	}
	var own int
	var gone []*entry
	for id, e := range h.entries {
		if e.source != s {
			continue
		}
		own++
		switch stays, named := listed[id]; {
		case stays && !e.described && e.port == nil:
			e.checkPort(e.want)
		case stays:
		case named:
			h.drop(e, now)
		case !e.missing && e.reserved.IsZero():
			gone = append(gone, e)
		}
	}
	h.endOrHold(s, gone, own, now)
}

// take stores the description of a machine.
func (h *host) take(s *sourceState, id string, m *Machine, now time.Time) error {
	e := h.entries[id]
	switch {
	case e != nil && e.source != s && !e.missing:
		return fmt.Errorf("source %s also has a machine with this id: rename one", e.source.Name)
	case e == nil || e.source != s:
		e = &entry{id: id, source: s, born: now}
	case e.described && !e.missing && e.reserved.IsZero() && e.at == h.place && e.given.equal(m):
		return nil
	}
	if err := e.describe(m, h.place); err != nil {
		return err
	}
	h.entries[id] = e
	return nil
}
