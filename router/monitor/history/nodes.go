package history

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/host/timing/timescale"
	"github.com/firebreak-dev/firebreak/router/monitor/overview"
)

// restartWithin is how long an expiry stays unrecorded, because each restart expires a node briefly.
const restartWithin = time.Minute

// process identifies a node, or an edge that has joined.
type process struct{ role, region, name string }

func (p process) change(atMS int64, text string, good bool) *Change {
	return &Change{AtMS: atMS, What: "node", Region: p.region, Name: clean(p.name, maxName), Text: clean(text, maxName), Good: good}
}

// roleText tells the processes of one host apart. The path of a region node does that by itself.
func (p process) roleText() string {
	if p.region != "" {
		return ""
	}
	return " in the role " + p.role
}

func compareProcesses(a, b process) int {
	return cmp.Or(cmp.Compare(a.role, b.role), cmp.Compare(a.region, b.region), cmp.Compare(a.name, b.name))
}

// observeJoins records the joins that are later than the last recorded one of their region or role.
func (l *Log) observeJoins(f *overview.Fleet, nowMS int64) {
	var fresh []record
	for _, j := range f.Joins {
		p := process{j.Role, j.Region, j.Name}
		at := cursor{Process: "joins of " + j.Role + " " + j.Region, AtMS: j.AtMS}
		last := max(l.state.cursors[""][at.Process], nowMS-timescale.Of(Retention).Milliseconds())
		if j.AtMS > last && j.AtMS <= nowMS+atOnce.Milliseconds() { // a time in the future would hide later joins
			text := "has joined" + p.roleText() + " with token " + j.Token
			fresh = append(fresh, record{Cursor: &at, Change: p.change(min(j.AtMS, nowMS), text, true)})
		}
	}
	for _, r := range fresh {
		l.commit(r)
	}
}

// observeNodes records each process whose state differs from the last summary, or that has left the
// roster. Nodes of a region that is lost as a whole are left out, because the router records that as
// one change.
func (l *Log) observeNodes(f *overview.Fleet, nowMS int64) {
	states := l.statesOf(f)
	for _, p := range slices.SortedFunc(maps.Keys(l.nodes), compareProcesses) {
		old := l.nodes[p]
		switch state, stays := states[p]; {
		case !stays && strings.Contains(p.name, ":"): // an address has got its name
		case !stays:
			l.commit(record{Change: p.change(nowMS, "has left"+p.roleText(), true)})
		case state == old:
		case state == alarm.Expired:
			l.commit(record{Change: p.change(nowMS, "has expired", true)})
		case p.region == "" || old != "unreachable" && state != "unreachable":
			l.commit(record{Change: p.change(nowMS, "is "+state, state == alarm.Alive)})
		}
	}
	l.nodes = states
}

func (l *Log) statesOf(f *overview.Fleet) map[process]string {
	states := make(map[process]string, len(l.nodes))
	for _, n := range slices.Concat(f.Nodes, f.Expired) {
		p := process{n.Role, n.Region, n.Name}
		states[p] = n.State
		if n.State == alarm.Expired && n.StateAgeMS < timescale.Of(restartWithin).Milliseconds() {
			states[p] = cmp.Or(l.nodes[p], n.State)
		}
	}
	for _, e := range f.Edges {
		if e.Joined {
			states[process{role: alarm.RoleEdge, name: e.Name}] = "" // alarms report its states
		}
	}
	return states
}
