package history

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	clusterv1 "github.com/firebreak-dev/firebreak/proto/firebreak/cluster/v1"
	"github.com/firebreak-dev/firebreak/router/monitor/overview"
)

const (
	maxOffered       = 256         // at most this many actions are read from one status
	maxCursors       = 2000        // per region; beyond that, the oldest cursor is dropped
	maxRecentActions = 512         // a new action is compared with this many earlier ones, to find duplicates
	atOnce           = time.Minute // within this time, the same action on several processes is one
)

// cursor says up to which action a process's list was recorded.
type cursor struct {
	Region  string `json:"region,omitempty"`
	Process string `json:"process"`
	AtMS    int64  `json:"at_unix_ms"` // by the clock of the process
}

// cursors has the time of each cursor, by region and process.
type cursors map[string]map[string]int64

func (cs cursors) set(c cursor) {
	if cs[c.Region] == nil {
		cs[c.Region] = map[string]int64{}
	}
	times := cs[c.Region]
	times[c.Process] = c.AtMS
	if len(times) > maxCursors {
		delete(times, slices.MinFunc(slices.Collect(maps.Keys(times)), func(a, b string) int { return cmp.Compare(times[a], times[b]) }))
	}
}

func (cs cursors) expire(limitMS int64) {
	maps.DeleteFunc(cs, func(_ string, times map[string]int64) bool {
		maps.DeleteFunc(times, func(_ string, at int64) bool { return at < limitMS })
		return len(times) == 0
	})
}

func (cs cursors) all() (out []cursor) {
	for region, times := range cs {
		for process, at := range times {
			out = append(out, cursor{region, process, at})
		}
	}
	return out
}

// observeActions records the actions in the statuses that are new, the oldest first.
func (l *Log) observeActions(f *overview.Fleet, nowMS int64) {
	var fresh []record
	for _, n := range f.Nodes {
		if s, ok := n.Status.(interface{ GetFacts() *clusterv1.Facts }); ok {
			fresh = append(fresh, l.state.newActions(n, s.GetFacts().GetActions(), nowMS)...)
		}
	}
	slices.SortStableFunc(fresh, func(a, b record) int { return cmp.Compare(a.Change.AtMS, b.Change.AtMS) })
	for _, r := range fresh {
		if l.state.repeats(r.Change) {
			r.Change = nil
		}
		l.commit(r)
	}
}

// newActions returns a record for each action of a process that is after its cursor.
func (s *state) newActions(n overview.Node, offered []*clusterv1.Action, nowMS int64) (out []record) {
	if len(offered) == 0 {
		return nil
	}
	offered = offered[max(0, len(offered)-maxOffered):]
	process := clean(alarm.NodePath(n.Region, n.Name), maxName)
	last := s.cursors[n.Region][process]
	if last > nowMS+atOnce.Milliseconds() && offered[len(offered)-1].GetAtUnixMs() < last {
		last = 0 // its clock was ahead, and it has lost its list since
	}
	last = max(last, nowMS-Retention.Milliseconds())
	for _, a := range offered {
		foreign := n.Region != "" && a.GetRegion() != n.Region
		if a.GetAtUnixMs() <= last || foreign || a.GetRegion() != "" && fleet.Region(a.GetRegion()).Check() != nil {
			continue
		}
		last = a.GetAtUnixMs()
		out = append(out, record{
			Cursor: &cursor{n.Region, process, last},
			Change: &Change{
				AtMS: min(last, nowMS), What: "action", Region: a.GetRegion(), Name: process, Good: true,
				Who: clean(a.GetWho(), maxName), Verb: clean(a.GetVerb(), maxName), Text: clean(a.GetText(), maxLine),
			},
		})
	}
	return out
}

// repeats reports whether another process has just reported the same action. An action of
// another verb in between, such as an undrain between two drains, makes it a new one.
func (s *state) repeats(c *Change) bool {
	for _, old := range slices.Backward(s.actions) {
		switch {
		case old.Region != c.Region:
		case old.Verb != c.Verb && old.AtMS <= c.AtMS:
			return false
		case old.Who == c.Who && old.Text == c.Text && max(old.AtMS-c.AtMS, c.AtMS-old.AtMS) <= atOnce.Milliseconds():
			return old.Name != c.Name
		}
	}
	return false
}
