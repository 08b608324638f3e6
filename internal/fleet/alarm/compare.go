package alarm

import (
	"maps"
	"slices"
	"strconv"
	"time"

	clusterv1 "github.com/firebreak-dev/firebreak/proto/firebreak/cluster/v1"
)

// The alarms in this file need the facts of several processes.

const (
	// MaxDeaths is how many deaths in ten minutes make a node flap.
	MaxDeaths = 3

	maxListed = 16 // callers, and peers with deaths, in the facts of one process
)

// addFlapping adds an alarm for each node of a cluster that dies and returns again and again.
func (f *finder) addFlapping(nodes []Process) {
	deaths := map[string]uint32{}
	for _, p := range nodes {
		for name, n := range f.flappersOf(p, nodes) { // in any order
			deaths[name] = max(deaths[name], n)
		}
	}
	for _, p := range nodes {
		if n := deaths[p.Name]; n > 0 {
			f.add(alarmAt(p, NodeFlaps, Args{"count": strconv.Itoa(int(n))}), 0)
		}
	}
}

// flappersOf returns the nodes that flap according to one node, with their deaths. A node that is
// cut off sees all its peers die, so then it is the one that flaps.
func (f *finder) flappersOf(witness Process, nodes []Process) map[string]uint32 {
	seen := maps.Clone(witness.Report.Facts.GetGossip().GetDeaths())
	if len(seen) > maxListed {
		return nil
	}
	maps.DeleteFunc(seen, func(_ string, n uint32) bool { return n < MaxDeaths || !witness.Answers })
	crashes := func(name string) bool {
		return f.has(Process{Role: witness.Role, Region: witness.Region, Name: name}.id(string(Crashes)))
	}
	isSteady := func(p Process) bool {
		gossips := p.Peers == Alive
		if p.Answers {
			gossips = p.Report.Facts.GetGossip().GetHeard() > 0
		}
		return gossips && p.Name != witness.Name && seen[p.Name] == 0
	}
	lost := slices.DeleteFunc(slices.Sorted(maps.Keys(seen)), crashes)
	if len(lost) < 2 || len(seen) < maxListed && slices.ContainsFunc(nodes, isSteady) {
		return seen
	}
	return map[string]uint32{witness.Name: seen[lost[0]]}
}

// addCallers adds an alarm for each certificate that calls the fleet and expires soon, unless its
// owner is a process that says so itself.
func (f *finder) addCallers() {
	newest, added := map[string]*clusterv1.Caller{}, map[string]int{}
	for _, p := range f.Processes {
		if p.Quiet > CountWindow || f.clock.rejectsValid(p) { // the certificate may have been renewed since, or be valid
			continue
		}
		callers := p.Report.Facts.GetCallers()
		for _, c := range callers[:min(len(callers), maxListed)] {
			key := c.GetRole() + " " + clip(c.GetName())
			if newest[key] == nil && added[p.cluster()] >= MaxFindings {
				continue
			} else if newest[key] == nil {
				added[p.cluster()]++
			}
			if isClient := c.GetRole() == "client" || c.GetRole() == "operator"; isClient && c.GetNotAfterUnixMs() > newest[key].GetNotAfterUnixMs() {
				newest[key] = c
			}
		}
	}
	joined := map[string]bool{} // a node lists an edge by the certificate that opened its connection
	for _, edge := range f.clusters[RoleEdge] {
		joined[edge.Name] = edge.Joined
	}
	for _, key := range slices.Sorted(maps.Keys(newest)) {
		c := newest[key]
		edge := Process{Role: RoleEdge, Name: c.GetName()}
		if c.GetRenewed() || c.GetRole() == "client" && (joined[edge.Name] || f.has(edge.id(string(CertificateExpired)))) {
			continue
		}
		verb := "expires"
		if f.clock.now.UnixMilli() > c.GetNotAfterUnixMs() {
			verb = "expired"
		}
		f.add(alarmAt(Process{Role: "caller", Name: key}, CallerExpires, Args{"verb": verb, "date": date(c.GetNotAfterUnixMs())}), 0)
	}
	f.keepCallers(newest)
}

// callAgainWithin is the time in which a regular caller, such as Prometheus, calls a router that
// has started.
const callAgainWithin = 2 * time.Minute

// keepCallers keeps the alarms of callers that the observer has forgotten by its restart. listed
// has those that some process knows.
func (f *finder) keepCallers(listed map[string]*clusterv1.Caller) {
	if f.Observer.Report.Facts == nil || uptime(f.Observer) >= callAgainWithin {
		return
	}
	for _, id := range slices.Sorted(maps.Keys(f.before)) {
		if t := f.before[id]; t.Cause == CallerExpires && listed[t.Where[0]] == nil {
			t.Follows = ""
			f.add(t, 0)
		}
	}
}
