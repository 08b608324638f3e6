package watch

import (
	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/region/table"
)

// A node applies a large change faster than it can send it, and must not slow the writer down for a
// reader. So thousands of apps may wait for their turn. An app with a small change or a failed check gets
// an extra turn at once. Its changes keep their order, so that no machine leaves before its replacement
// has come. Only a failure goes to the front, if the app has more changes than one turn sends.

// smallChange is the most rows that a transaction may have to count as a small change.
const smallChange = 32

// markUrgent marks the subscriptions to the app of a change that was just applied, if it is urgent. rows
// is the size of its transaction. h.mu must be held.
func (h *Hub) markUrgent(c store.Change, rows int) {
	fails := c.Table == table.Health && isFailing(c.New)
	if !fails && (rows > smallChange || c.Table != table.Machines && c.Table != table.Health) {
		return
	}
	k, err := machineKey(c.Key)
	if err != nil {
		return
	}
	app, _ := h.machineIndex.AppOf(k)
	for _, s := range h.interests[Target{App: app}] {
		if fails {
			s.queue.promote(c.Key)
		}
		s.inbox.addUrgent(s)
	}
}

func (i *inbox) addUrgent(s *Subscription) {
	if !s.urgent {
		s.urgent = true
		i.urgent = append(i.urgent, s)
	}
}

// countUrgent returns the number of urgent subscriptions of a session.
func (h *Hub) countUrgent(in *inbox) int {
	h.mu.Lock()
	defer h.mu.Unlock()
	return len(in.urgent)
}

// takeUrgent returns the first urgent subscription of a session, which must have one, and unmarks it.
func (h *Hub) takeUrgent(in *inbox) *Subscription {
	h.mu.Lock()
	defer h.mu.Unlock()
	s := in.urgent[0]
	in.urgent[0] = nil
	in.urgent = in.urgent[1:]
	s.urgent = false
	return s
}

// urgentRound returns a function that takes the next interest with an extra turn, or returns nil. An interest
// that becomes urgent again waits for the next round: of two turns in one round, the second could send older
// rows than the first. No interest needs an extra turn unless others wait too.
func (s *session) urgentRound() (next func() *interest) {
	left := s.Hub.countUrgent(s.inbox)
	return func() *interest {
		for left > 0 {
			left--
			if in := s.Hub.takeUrgent(s.inbox).owner; len(s.pending) > 1 && !in.removed && !in.place.waits() {
				return in
			}
		}
		return nil
	}
}
