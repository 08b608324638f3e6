package timeline

import (
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/router/monitor/history"
)

// maxClockGap is the largest difference between the times that two routers
// report for one change. Each router notices changes by itself and uses its own
// clock.
const maxClockGap = time.Minute

// seenChanges remembers the changes of the last minutes. Each router numbers
// its changes itself, so after a switch to another router the same changes
// arrive again.
type seenChanges struct {
	current []seenChange // from the current connection
	earlier []seenChange // from earlier connections; each matches at most one repeated change
}

type seenChange struct {
	key string
	at  int64 // Unix milliseconds
}

// newConnection must be called when events come from a new connection.
func (s *seenChanges) newConnection() { s.earlier, s.current = append(s.earlier, s.current...), nil }

// unseen returns the part of a change that was not seen yet. ok is false if
// everything was.
func (s *seenChanges) unseen(c history.Change) (rest history.Change, ok bool) {
	fresh := slices.DeleteFunc(c.Each(), func(one history.Change) bool {
		key := one.Key()
		i := slices.IndexFunc(s.earlier, func(b seenChange) bool {
			return b.key == key && max(b.at-c.AtMS, c.AtMS-b.at) <= maxClockGap.Milliseconds()
		})
		if i >= 0 {
			s.earlier = slices.Delete(s.earlier, i, i+1)
		}
		s.current = append(s.current, seenChange{key, c.AtMS})
		return i >= 0
	})
	old := func(b seenChange) bool { return c.AtMS-b.at > 2*maxClockGap.Milliseconds() }
	s.current, s.earlier = slices.DeleteFunc(s.current, old), slices.DeleteFunc(s.earlier, old)
	switch len(fresh) {
	case 0:
		return c, false
	case len(c.Each()):
		return c, true
	case 1:
		return fresh[0], true
	}
	return history.CombineApps(fresh), true
}
