package watch

import (
	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/region/table"
)

// A node applies a large change faster than it can send it, and must not slow the writer down for a
// reader. So thousands of apps may wait for their turn. An app with a small change or a failed check gets
// an extra turn at once. Its changes keep their order, so that no machine leaves before its replacement
// has come. Only a failure goes to the front, if the app has more changes than one turn sends.

// smallChange is the most rows of a transaction that is no part of a large change.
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
	for _, s := range h.interests.apps[app] {
		if fails {
			s.queue.promote(c.Key)
		}
		if !s.urgent {
			s.urgent = true
			s.inbox.urgent = append(s.inbox.urgent, s)
		}
	}
}

// takeUrgent returns the first urgent subscription of a session and unmarks it, or returns nil.
func (h *Hub) takeUrgent(in *inbox) *Subscription {
	h.mu.Lock()
	defer h.mu.Unlock()
	if len(in.urgent) == 0 {
		in.urgent = nil
		return nil
	}
	s := in.urgent[0]
	in.urgent = in.urgent[1:]
	s.urgent = false
	return s
}

// nextUrgent takes the interest that gets an extra turn, or returns nil. None needs one while no other waits.
func (s *session) nextUrgent() *interest {
	for sub := s.Hub.takeUrgent(s.inbox); sub != nil; sub = s.Hub.takeUrgent(s.inbox) {
		if in := sub.owner; len(s.pending) > 1 && !in.removed && !in.place.waits() {
			return in
		}
	}
	return nil
}
