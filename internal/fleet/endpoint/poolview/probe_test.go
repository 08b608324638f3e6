package poolview_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/firebreak-dev/firebreak/internal/fleet/endpoint"
	"github.com/firebreak-dev/firebreak/internal/fleet/endpoint/poolview"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
)

func machineAt(region, worker, id, address string) endpoint.Machine {
	m := &regionv1.Machine{Id: id, Worker: worker, Current: true, Routable: true, Addresses: []string{address}}
	return endpoint.Machine{Machine: m, Region: region}
}

// deadHome returns two machines in iad, which is silent, and one in fra.
func deadHome() []endpoint.Machine {
	machines := []endpoint.Machine{
		machineAt("iad", "a1", "m1", "10.0.0.1"), machineAt("iad", "a2", "m2", "10.0.0.2"), machineAt("fra", "b1", "m3", "10.0.1.5"),
	}
	machines[0].Silent = true
	machines[1].Silent = true
	return machines
}

func finding(region, worker, id, address, name string) *routerv1.ProbeFinding {
	return &routerv1.ProbeFinding{Region: region, Worker: worker, Machine: id, Address: address, Finding: name}
}

func reportOf(edge string, findings ...*routerv1.ProbeFinding) *routerv1.EdgeReport {
	return &routerv1.EdgeReport{Name: edge, ProbeFindings: findings, ProbeFindingCount: uint32(len(findings))}
}

func linesOf(pool poolview.Pool) (lines []string) {
	for _, r := range pool.Regions {
		lines = append(lines, fmt.Sprintf("%s %s %d/%d: %s", r.Region, poolview.Percent(r.Share), r.Healthy, r.Started, r.Because))
	}
	for _, m := range pool.Machines {
		lines = append(lines, m.ID+" "+m.Because)
	}
	return append(lines, pool.Warnings...)
}

func TestThePoolFollowsTheFindingsOfItsEdge(t *testing.T) {
	first := finding("iad", "a1", "", "10.0.0.1", "unreachable")
	both := reportOf("e1", first, finding("iad", "a2", "m2", "10.0.0.2", "refused"))
	cutOff := reportOf("e1", first)
	cutOff.ProbeFindingCount++
	for name, tt := range map[string]struct {
		machines []endpoint.Machine
		report   *routerv1.EdgeReport
		want     []string
	}{
		"the home is dead": {deadHome(), both, []string{
			"iad 0 % 0/2: it has no healthy machine that the edge can reach",
			"fra 100 % 1/1: it takes traffic that the home cannot serve",
			"m3 100 %", "m1 none: the edge cannot reach its host", "m2 none: its port refuses the edge",
		}},
		"no other region runs the app": {deadHome()[:1], both, []string{
			"iad 100 % 0/1: last resort: the edge has no healthy machine in a region that answers",
			"m1 100 %, as a last resort: the edge cannot reach its host",
		}},
		"its only host has vanished": {deadHome()[:1], reportOf("e1", finding("iad", "a1", "m1", "10.0.0.1", "dead"), first), []string{
			"iad 0 % 0/1: it has no healthy machine that the edge can reach",
			"m1 none: the edge has seen its address dead, and its worker has not confirmed it since",
		}},
		"the findings are cut off": {deadHome()[:2], cutOff, []string{
			"iad 100 % 1/2: home, and at least half of its machines are healthy",
			"m2 100 %", "m1 backup: the edge cannot reach its host",
			"the findings of edge e1 are cut off at their limit, so more machines may be unreachable than this answer shows",
		}},
		"the machine is confirmed": {[]endpoint.Machine{machineAt("iad", "a1", "m1", "10.0.0.1")}, cutOff, []string{
			"iad 100 % 1/1: home, and at least half of its machines are healthy", "m1 100 %",
		}},
	} {
		pool := poolview.Of(poolview.Query{Edge: "e1", Place: endpoint.Place{Home: "iad"}, Report: tt.report}, tt.machines)
		if diff := cmp.Diff(tt.want, linesOf(pool)); diff != "" {
			t.Errorf("%s: %s", name, diff)
		}
	}
}

func TestAFindingConcernsOnlyTheMachinesThatItNames(t *testing.T) {
	machines := deadHome()
	machines[2].Suspect = true
	got := poolview.ProbesOf([]*routerv1.EdgeReport{
		reportOf("e1", finding("iad", "a1", "", "10.0.0.1", "unreachable"), finding("fra", "b1", "m3", "10.0.1.5", "dead")),
		reportOf("e2", finding("iad", "a1", "", "10.0.0.1", "unreachable")),
		reportOf("e3",
			finding("fra", "a2", "", "10.0.0.2", "unreachable"), finding("iad", "a9", "", "10.0.0.2", "unreachable"),
			finding("iad", "a2", "m9", "10.0.0.2", "refused"), finding("iad", "a2", "m2", "10.0.0.9", "refused")),
		nil,
	}, machines)
	want := poolview.Probes{Machines: []poolview.Probed{
		{
			Region: "fra", Worker: "b1", ID: "m3", Finding: "dead", Edges: []string{"e1"},
			Because: "at edge e1 it gets nothing: the edge has seen its address dead, and its worker has not confirmed it since",
		},
		{
			Region: "iad", Worker: "a1", ID: "m1", Finding: "unreachable", Edges: []string{"e1", "e2"},
			Because: "at edges e1, e2 it is only the last resort: the edge cannot reach its host",
		},
	}}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Error(diff)
	}
}

func TestAPoolNamesTheClosedPathsToItsRegions(t *testing.T) {
	closed := []poolview.ClosedPath{{Region: "ams"}, {Region: "fra", App: "shop", Worker: "b1", Address: "10.0.1.5:32769"}}
	pool := poolview.Of(poolview.Query{Edge: "a1", Place: endpoint.Place{Home: "iad"}, ClosedPaths: closed}, deadHome()[2:])
	want := []string{
		"fra 100 % 1/1: it takes traffic that the home cannot serve; but the edge's path to it is closed",
		"m3 100 %",
		"edge a1 in iad cannot reach b1 in fra at 10.0.1.5:32769 (app shop): connections have had no answer for 30 s, " +
			"so requests that go there fail. In the firewall, open the apps' ports on the workers of fra to the edges' hosts, " +
			"but only on a private network, because proxies send plain HTTP. " +
			"To keep an edge's traffic out of fra instead, list only other regions under 'failover' in edge.toml, and restart the edge. " +
			"If the proxy has a way there that its edge lacks, set probe_machines = false in edge.toml",
	}
	if diff := cmp.Diff(want, linesOf(pool)); diff != "" {
		t.Error(diff)
	}
}

func TestOneClosedPortConcernsOnlyItsApp(t *testing.T) {
	closed := []poolview.ClosedPath{{Region: "fra", App: "preview", Worker: "b1", Address: "10.0.1.5:32769", Refused: true, HostAnswers: true}}
	pool := []string{"fra 100 % 1/1: it takes traffic that the home cannot serve", "m3 100 %"}
	warning := "edge a1 in iad cannot reach b1 in fra at 10.0.1.5:32769 (app preview): connections have been refused for 30 s, " +
		"so requests that go there fail. Other ports of that host answer. Make the app listen on the port that it publishes, " +
		"and not only on loopback. If it does, open that port to the edges in the host's firewall"
	for app, want := range map[string][]string{"shop": pool, "preview": append(pool, warning)} {
		machines := deadHome()[2:]
		machines[0].App = app
		got := poolview.Of(poolview.Query{Edge: "a1", Place: endpoint.Place{Home: "iad"}, ClosedPaths: closed}, machines)
		if diff := cmp.Diff(want, linesOf(got)); diff != "" {
			t.Error(app, diff)
		}
	}
	title := poolview.PathWarnings([]poolview.EdgePaths{{Edge: "a1", Home: "iad", Closed: closed}})[0].Warning().Title
	if want := "Path closed: a machine of app preview in region fra accepts no connections"; title != want {
		t.Errorf("the title is %q, want %q", title, want)
	}
}

func TestAPoolSaysThatASilentRegionsPortsHoldADrain(t *testing.T) {
	machines := []endpoint.Machine{machineAt("iad", "a1", "m1", "10.0.0.1"), machineAt("fra", "b1", "m3", "10.0.1.5")}
	machines[0].Drained = true
	machines[1].Silent = true
	report := &routerv1.EdgeReport{OpenRegions: []string{"fra"}}
	want := []string{
		"iad 0 % 1/1: it is being drained",
		"fra 100 % 1/1: it does not answer, but its ports do, so it takes traffic that the home cannot serve",
		"m3 100 %", "m1 backup: its region is being drained",
	}
	if diff := cmp.Diff(want, linesOf(poolview.Of(poolview.Query{Place: endpoint.Place{Home: "iad"}, Report: report}, machines))); diff != "" {
		t.Error(diff)
	}
}

func TestEdgesOfOneHomeShareTheWarningAboutARegion(t *testing.T) {
	path := poolview.ClosedPath{Region: "fra", App: "shop", Worker: "b1", Address: "10.0.1.5:80"}
	other := poolview.ClosedPath{Region: "fra", App: "shop", Worker: "b2", Address: "10.0.1.6:80"}
	refused := path
	refused.Refused = true
	got := poolview.PathWarnings([]poolview.EdgePaths{
		{Edge: "a1", Home: "iad", Closed: []poolview.ClosedPath{path}},
		{Edge: "b1", Home: "fra", Closed: []poolview.ClosedPath{refused}},
		{Edge: "a2", Home: "iad", Closed: []poolview.ClosedPath{other}},
		{Edge: "a3", Home: "iad"},
	})
	if len(got) != 2 {
		t.Fatalf("got %+v", got)
	}
	if text := got[0].Text(); !strings.Contains(text, "the app may not listen at that address") || strings.Contains(text, "failover") {
		t.Errorf("a refusal at home: %s", text)
	}
	if text := got[1].Text(); !strings.HasPrefix(text, "edges a1, a2 in iad cannot reach b1, b2 in fra at 10.0.1.5:80, 10.0.1.6:80 (app shop)") {
		t.Errorf("no answer from abroad: %s", text)
	}
}

func TestASilentPublicPortPointsToTheWorkersOwnFirewall(t *testing.T) {
	closed := []poolview.ClosedPath{{Region: "fra", App: "shop", Worker: "b1", Address: "192.0.2.5:32769"}}
	pool := poolview.Of(poolview.Query{Edge: "b2", Place: endpoint.Place{Home: "fra"}, ClosedPaths: closed}, deadHome()[2:])
	if got := strings.Join(linesOf(pool), "\n"); !strings.Contains(got, "reaches its node at TCP 7401") {
		t.Errorf("the remedy does not name the node's port:\n%s", got)
	}
}
