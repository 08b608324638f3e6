package poolview

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"

	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/fleet/endpoint"
	"github.com/firebreak-dev/firebreak/internal/fleet/trait"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
)

// ClosedPath says that an edge has not connected to a healthy machine of a region for 30 s, or that it
// refuses the address of a machine there.
type ClosedPath struct {
	Region  string `json:"region"`
	App     string `json:"app"`
	Worker  string `json:"worker"`
	Address string `json:"address"` // IP address and port of the last attempt
	Refused bool   `json:"refused"` // that attempt was refused; otherwise it got no answer

	HostAnswers bool           `json:"host_answers,omitempty"` // another port of that host is open, so only this machine is at fault
	Cause       endpoint.Cause `json:"cause,omitempty"`        // why the edge refuses the address; empty if it has tried it
}

// ClosedPathsOf returns the closed paths in an edge's report, which may be nil.
func ClosedPathsOf(report *routerv1.EdgeReport) (out []ClosedPath) {
	for _, p := range report.GetClosedPaths() {
		out = append(out, ClosedPath{p.GetRegion(), p.GetApp(), p.GetWorker(), p.GetAddress(), p.GetRefused(), p.GetHostAnswers(), endpoint.Cause(p.GetCause())})
	}
	return out
}

// Proto returns the path as a report has it.
func (p ClosedPath) Proto() *routerv1.ClosedPath {
	return &routerv1.ClosedPath{
		Region: p.Region, App: p.App, Worker: p.Worker, Address: p.Address, Refused: p.Refused, HostAnswers: p.HostAnswers, Cause: string(p.Cause),
	}
}

// EdgePaths has the closed paths of one edge.
type EdgePaths struct {
	Edge   string
	Home   string // empty if it has none
	Closed []ClosedPath
}

// PathWarning is about the edges of one home that cannot reach one region, or one app's port there.
type PathWarning struct {
	Edges  []string
	Home   string // empty if they have none
	Region string
	App    string // empty if the fault is the path's

	paths []ClosedPath // of each edge; all have the same Refused and Cause
}

// PathWarnings returns the warnings about closed paths, sorted by home and region.
func PathWarnings(edges []EdgePaths) (all []PathWarning) {
	type key struct {
		home, region, app string
		refused           bool
		cause             endpoint.Cause
	}
	places := map[key]int{}
	for _, e := range edges {
		for _, path := range e.Closed {
			k := key{home: e.Home, region: path.Region, refused: path.Refused, cause: path.Cause}
			if path.HostAnswers {
				k.app = path.App
			}
			if _, known := places[k]; !known {
				places[k] = len(all)
				all = append(all, PathWarning{Home: e.Home, Region: path.Region, App: k.app})
			}
			w := &all[places[k]]
			w.Edges = append(w.Edges, e.Edge)
			w.paths = append(w.paths, path)
		}
	}
	slices.SortStableFunc(all, func(a, b PathWarning) int {
		return cmp.Or(cmp.Compare(a.Home, b.Home), cmp.Compare(a.Region, b.Region))
	})
	return all
}

// Warning returns the warning as status and the page list it.
func (w PathWarning) Warning() alarm.Alarm {
	t := alarm.New(alarm.PathClosed, w.Edges, alarm.Args{"fault": w.Fault(), "remedy": w.Remedy(), "home": w.Home, "to": w.Region})
	t.ID = fmt.Sprintf("%s:%s:%s:%s:%t", alarm.RoleEdge, w.Home, alarm.PathClosed, w.Region, w.paths[0].Refused)
	t.Role = alarm.RoleEdge
	t.Title = fmt.Sprintf("%s: %s cannot reach region %s", t.Heading(), edgeNames(w.Edges), w.Region)
	if w.App != "" {
		t.ID += ":" + w.App
		t.Title = fmt.Sprintf("%s: a machine of app %s in region %s accepts no connections", t.Heading(), w.App, w.Region)
	}
	if cause := w.paths[0].Cause; cause != "" {
		t.ID += ":" + string(cause)
		t.Title = fmt.Sprintf("%s: %s will not use an address in region %s", t.Heading(), edgeNames(w.Edges), w.Region)
	}
	return t
}

// Text returns the whole warning, without a final period.
func (w PathWarning) Text() string { return w.Fault() + ". " + w.Remedy() }

// Fault says which edges cannot reach which addresses, without a final period.
func (w PathWarning) Fault() string {
	who := edgeNames(w.Edges)
	if w.Home != "" {
		who += " in " + w.Home
	}
	where := fmt.Sprintf("%s in %s at %s (app %s)", w.list(hostOf), w.Region,
		w.list(func(p ClosedPath) string { return p.Address }), w.list(func(p ClosedPath) string { return p.App }))
	if cause := w.paths[0].Cause; cause != "" {
		return fmt.Sprintf("%s will send nothing to %s, not even in a failover, because %s", who, where, refusalReasons[cause])
	}
	outcome := "have had no answer"
	if w.paths[0].Refused {
		outcome = "have been refused"
	}
	return fmt.Sprintf("%s cannot reach %s: connections %s for 30 s, so requests that go there fail", who, where, outcome)
}

// Remedy says how to end the warning, without a final period.
func (w PathWarning) Remedy() string {
	if w.paths[0].Cause != "" {
		return w.refusalRemedy() + w.failoverRemedy()
	}
	if w.App != "" {
		return "Other ports of that host answer. Make the app listen on the port that it publishes, and not only on loopback. " +
			"If it does, open that port to the edges in the host's firewall" + w.admission()
	}
	text := fmt.Sprintf("In the firewall, open the apps' ports on the workers of %s to the edges' hosts", w.Region)
	if w.Home != w.Region {
		text += ", but only on a private network, because proxies send plain HTTP"
	}
	text += w.admission()
	if w.paths[0].Refused {
		text += ". If no firewall refuses them, the app may not listen at that address: bind or publish its port there"
	}
	return text + w.failoverRemedy() + ". If the proxy has a way there that its edge lacks, set probe_machines = false in edge.toml"
}

// failoverRemedy returns a further sentence for Remedy, or "" if no failover list can leave out the region.
func (w PathWarning) failoverRemedy() string {
	if w.Home == "" || w.Home == w.Region {
		return ""
	}
	return fmt.Sprintf(". To keep an edge's traffic out of %s instead, list only other regions under 'failover' in edge.toml, "+
		"and restart the edge", w.Region)
}

// admission returns a further sentence of the remedy if a worker's own firewall may be the cause.
func (w PathWarning) admission() string {
	socket, err := netip.ParseAddrPort(w.paths[0].Address)
	if err != nil || w.paths[0].Refused || endpoint.IsPrivate(socket.Addr()) {
		return ""
	}
	return ". A Docker worker admits an edge only once the edge reaches its node at TCP 7401, " +
		"or is in 'private_networks' of its worker.toml"
}

// list names the different values of one field of the paths.
func (w PathWarning) list(field func(ClosedPath) string) string {
	var values []string
	for _, p := range w.paths {
		values = append(values, field(p))
	}
	slices.Sort(values)
	return alarm.Abbreviate(slices.Compact(values))
}

func hostOf(p ClosedPath) string {
	if p.Worker == trait.SharedWorker { // it is no host
		return "a machine"
	}
	return p.Worker
}

func edgeNames(names []string) string {
	if len(names) == 1 {
		return "edge " + names[0]
	}
	return "edges " + alarm.Abbreviate(names)
}
