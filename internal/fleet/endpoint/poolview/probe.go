package poolview

import (
	"cmp"
	"maps"
	"slices"

	"github.com/firebreak-dev/firebreak/internal/fleet/endpoint"
	"github.com/firebreak-dev/firebreak/internal/fleet/evidence"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
)

// maxProbedEdges limits Probed.Edges.
const maxProbedEdges = 20

// Probes is what the probes of all edges have found at the machines of one app.
type Probes struct {
	Machines []Probed `json:"machines"`
	Warnings []string `json:"warnings,omitempty"`
}

// Probed is one finding about one machine.
type Probed struct {
	Region  string   `json:"region"`
	Worker  string   `json:"worker"`
	ID      string   `json:"id"`
	Finding string   `json:"finding"` // see evidence.Named
	Edges   []string `json:"edges"`   // the first 20 that report it
	Because string   `json:"because"`
}

// ProbesOf returns the findings that some reports of edges have about an app's machines.
func ProbesOf(reports []*routerv1.EdgeReport, machines []endpoint.Machine) Probes {
	type key struct {
		machine int
		found   evidence.Finding
	}
	index := indexUnconfirmed(machines)
	edges := map[key][]string{}
	var cutOff []string
	for _, report := range reports {
		for i, found := range index.findings(report) { // in any order
			edges[key{i, found}] = append(edges[key{i, found}], report.GetName())
		}
		if index.mayLackFindings(report) {
			cutOff = append(cutOff, report.GetName())
		}
	}
	keys := slices.SortedFunc(maps.Keys(edges), func(a, b key) int {
		return cmp.Or(cmp.Compare(keyOf(machines[a.machine]), keyOf(machines[b.machine])), cmp.Compare(b.found, a.found))
	})
	p := Probes{Machines: []Probed{}}
	for _, k := range keys {
		p.Machines = append(p.Machines, probedOf(machines[k.machine], k.found, edges[k]))
	}
	if len(cutOff) > 0 {
		p.Warnings = append(p.Warnings, cutOffWarning(cutOff))
	}
	return p
}

func probedOf(m endpoint.Machine, found evidence.Finding, edges []string) Probed {
	m.Probed = found
	verdict := " it is only the last resort: "
	if e, _ := m.Endpoint(); e.Gone {
		verdict = " it gets nothing: "
	}
	return Probed{
		Region: m.Region, Worker: m.GetWorker(), ID: m.GetId(), Finding: found.Name(),
		Edges: edges[:min(len(edges), maxProbedEdges)], Because: "at " + edgeNames(edges) + verdict + found.String(),
	}
}

func cutOffWarning(edges []string) string {
	return "the findings of " + edgeNames(edges) + " are cut off at their limit, so more machines may be unreachable than this answer shows"
}

// IsUnconfirmed reports whether an edge may probe a machine: its node is not up, or its region is silent.
func IsUnconfirmed(m endpoint.Machine) bool {
	return m.Silent || evidence.Of(m.Machine).Node != evidence.NodeUp
}

// subject is what a finding is about. An empty id means all of the worker's machines at the address.
type subject struct{ region, worker, id, address string }

// unconfirmedIndex has the positions of unconfirmed machines in a list. A finding about any other
// machine is out of date.
type unconfirmedIndex map[subject][]int

func indexUnconfirmed(machines []endpoint.Machine) unconfirmedIndex {
	index := unconfirmedIndex{}
	for i, m := range machines {
		if !IsUnconfirmed(m) {
			continue
		}
		for address := range endpoint.Addresses(&endpoint.Endpoint{Addresses: m.GetAddresses()}) {
			for _, id := range []string{"", m.GetId()} {
				s := subject{m.Region, m.GetWorker(), id, address.String()}
				index[s] = append(index[s], i)
			}
		}
	}
	return index
}

// findings returns the worst finding of a report about each machine, by its position.
func (index unconfirmedIndex) findings(report *routerv1.EdgeReport) map[int]evidence.Finding {
	worst := map[int]evidence.Finding{}
	for _, f := range report.GetProbeFindings() {
		found := evidence.Named(f.GetFinding())
		for _, i := range index[subject{f.GetRegion(), f.GetWorker(), f.GetMachine(), f.GetAddress()}] {
			if found > worst[i] {
				worst[i] = found
			}
		}
	}
	return worst
}

// mayLackFindings reports whether a report leaves out findings that may be about these machines.
func (index unconfirmedIndex) mayLackFindings(report *routerv1.EdgeReport) bool {
	return len(index) > 0 && int(report.GetProbeFindingCount()) > len(report.GetProbeFindings())
}

// withFindings returns a copy of machines with the findings of the query's edge, and whether it may
// lack some.
func (q Query) withFindings(machines []endpoint.Machine) (_ []endpoint.Machine, cutOff bool) {
	machines = slices.Clone(machines)
	for i, m := range machines {
		machines[i].PortsAnswer = m.Silent && m.Region != q.Place.Home && slices.Contains(q.Report.GetOpenRegions(), m.Region)
	}
	index := indexUnconfirmed(machines)
	for i, found := range index.findings(q.Report) { // in any order
		machines[i].Probed = found
	}
	return machines, index.mayLackFindings(q.Report)
}

// noteClosedPaths marks the regions of a pool that its edge cannot reach, and adds a warning for each,
// and for a closed port of the pool's app.
func (p *Pool) noteClosedPaths(closed []ClosedPath, app string) {
	for _, w := range PathWarnings([]EdgePaths{{p.Edge, p.Home, closed}}) {
		i := slices.IndexFunc(p.Regions, func(r Region) bool { return r.Region == w.Region })
		if i >= 0 && w.App == "" {
			p.Regions[i].Because += "; but the edge's path to it is closed"
			p.Warnings = append(p.Warnings, w.Text())
		} else if i >= 0 && w.App == app {
			p.Warnings = append(p.Warnings, w.Text())
		}
	}
}
