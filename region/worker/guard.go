package worker

import (
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet"
)

// endOrHold ends the machines that the list of s lacks; s had `own` machines. If the source may have
// forgotten them, those that get traffic stay, unconfirmed.
func (h *host) endOrHold(s *sourceState, gone []*entry, own int, now time.Time) {
	empty := !slices.ContainsFunc(s.list, func(m Machine) bool { return m.Err == nil })
	mayForget := !s.Trusted && (s.Forgets == ForgetsSome || s.Forgets == ForgetsAll && empty)
	newlyGone := 0
	for _, e := range gone {
		if !e.missing {
			newlyGone++
		}
	}
	suspicious := s.interrupted && (empty || fleet.IsBulkRemoval(newlyGone, own))
	for _, e := range gone {
		serves := h.rows[e.id].GetState() == started && e.lost == nil
		e.missing = mayForget && (e.missing || suspicious && serves)
		if e.missing {
			h.put(e)
		} else {
			h.drop(e, now)
		}
	}
}
