package worker

import (
	"cmp"
	"context"
	"fmt"
)

// readOrigins asks the node for the origins of the apps that new machines would join: see Machine.Origin.
func (l *loop) readOrigins(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	h := l.host
	clear(h.origins)
	for _, s := range h.sources {
		if !s.changed && len(s.leftOut) == 0 { // it is not merged
			continue
		}
		for i := range s.list {
			m := s.list[i].at(h.place.address)
			if _, read := h.origins[m.App]; read || !h.isNewcomer(s, m) {
				continue
			}
			origin, err := l.node.originOf(ctx, m.App)
			if err != nil {
				return err
			}
			h.origins[m.App] = origin
		}
	}
	return nil
}

// isNewcomer reports whether a machine has an origin, and is not yet among the machines of its app.
func (h *host) isNewcomer(s *sourceState, m *Machine) bool {
	if m.Origin == "" || m.Err != nil || checkApp(m.App) != nil {
		return false
	}
	e := h.entries[h.place.machineID(s, m.ID)]
	return e == nil || e.given.App != m.App
}

// claimApp returns an error if a machine would join an app of another origin.
func (h *host) claimApp(s *sourceState, m *Machine) error {
	if !h.isNewcomer(s, m) {
		return nil
	}
	first := cmp.Or(h.origins[m.App], m.Origin)
	h.origins[m.App] = first
	if first == m.Origin {
		return nil
	}
	return fmt.Errorf("%.80q would become the app %s, which %.80q has in this region: give it another name, with firebreak.app=NAME",
		m.Origin, m.App, first)
}
