package worker

import (
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/claim"
)

// endOrHold ends the machines that the list of s lacks; s had `own` machines. If the source may have
// forgotten them, those that get traffic or sleep stay, unconfirmed.
func (h *host) endOrHold(s *sourceState, gone []*entry, own int, now time.Time) {
	empty := !slices.ContainsFunc(s.list, func(m Machine) bool { return m.Err == nil })
	mayForget := !s.Trusted && (s.Forgets == ForgetsSome || s.Forgets == ForgetsAll && empty)
	suspicious := s.interrupted && (empty || h.losesMost(s, gone, own))
	for _, e := range gone {
		row := h.rows[e.id]
		inUse := (row.GetState() == started || claim.Sleeps(row)) && e.lost == nil
		e.missing = mayForget && (e.missing || suspicious && inUse)
		if e.missing {
			h.put(e)
		} else {
			h.drop(e, now)
		}
	}
}

// losesMost reports whether most machines of s are newly gone, or most of those that were awake.
func (h *host) losesMost(s *sourceState, gone []*entry, own int) bool {
	var lost, lostAwake int
	for _, e := range gone {
		if e.missing {
			continue
		}
		lost++
		if !claim.Sleeps(h.rows[e.id]) {
			lostAwake++
		}
	}
	awake := own
	for id, e := range h.entries {
		if e.source == s && claim.Sleeps(h.rows[id]) {
			awake--
		}
	}
	return fleet.IsBulkRemoval(lost, own) || fleet.IsBulkRemoval(lostAwake, awake)
}
