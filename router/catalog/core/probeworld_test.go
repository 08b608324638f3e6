package core_test

import (
	"cmp"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/endpoint"
	"github.com/firebreak-dev/firebreak/internal/fleet/patience"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
	"github.com/firebreak-dev/firebreak/router/catalog/core"
	"github.com/firebreak-dev/firebreak/router/catalog/internal/probe"
)

const (
	routerHost = "10.9.9.9"
	ownHost    = "10.0.0.200"
)

// probed simulates the network around a catalog that probes, in virtual time. Its home is iad, and ams
// has further machines of web. Every port is open unless the test says otherwise.
type probed struct {
	*homed
	atHome, abroad []*regionv1.Machine

	silent  map[string]bool // hosts and sockets that drop packets
	closed  map[string]bool // sockets that refuse
	cutOff  bool            // the catalog's own network is down
	again   time.Time       // as Probes.Next has asked
	pending []probeInFlight
	began   []time.Time    // of all attempts
	tried   map[string]int // by address
}

type probeInFlight struct {
	probe.Attempt
	began time.Time
}

// listening returns a machine on its own host 10.0.0.ID, with the port 80.
func listening(id string, change ...func(*regionv1.Machine)) *regionv1.Machine {
	m := machine(id, "10.0.0."+id)
	m.Worker = "w" + id
	m.Services = []*regionv1.Service{{Port: 80}}
	for _, c := range change {
		c(m)
	}
	return m
}

func withRoute(m *regionv1.Machine) { m.Metadata = `{"firebreak":{"routes":["web.example.com"]}}` }

func onShortLivedHost(m *regionv1.Machine) { m.Worker = fleet.ShortLivedName(m.Worker, m.Id) }

func withNodeDown(m *regionv1.Machine) *regionv1.Machine {
	m = proto.CloneOf(m)
	m.Suspect = true
	return m
}

func coldProbed(t *testing.T) *probed {
	p := &probed{homed: coldHomed(t), silent: map[string]bool{}, closed: map[string]bool{}, tried: map[string]int{}}
	p.probeMachines()
	return p
}

func (p *probed) probeMachines() {
	routers := func() []string { return []string{routerHost + ":7601"} }
	p.Probes.Start(routers, func(a netip.Addr) bool { return a.String() == ownHost }, p.now)
	p.again = p.now
	p.pending = nil
}

// newProbed returns a healthy fleet. ams has the machine 9, with a route.
func newProbed(t *testing.T, atHome ...*regionv1.Machine) *probed {
	p := coldProbed(t)
	p.atHome = atHome
	p.abroad = []*regionv1.Machine{listening("9", withRoute)}
	p.startRouter()
	p.startNodes()
	p.run(time.Minute)
	return p
}

func (p *probed) startRouter() {
	p.connect()
	for region, machines := range map[string][]*regionv1.Machine{"iad": p.atHome, "ams": p.abroad} {
		p.send(in(region, &routerv1.RegionReset{}))
		for _, m := range machines {
			p.send(in(region, m))
		}
		p.send(in(region, live))
		p.send(in(region, &routerv1.RegionSynced{}))
	}
	p.send(in("", announced(true, liveRegions("ams", "iad"))))
	p.install()
}

func (p *probed) send(m *routerv1.WatchResponse) { p.Step(m, p.now) }

func (p *probed) stopRouter() {
	p.Lost(p.now)
	p.install()
}

func (p *probed) startNodes() { p.follow(true, p.atHome...) }

func (p *probed) follow(ready bool, machines ...*regionv1.Machine) {
	list := core.NodeEvent{Kind: core.NodeList, App: "web"}
	for _, m := range machines {
		list.Rows = append(list.Rows, core.NodeRow{Machine: m, Position: p.position()})
	}
	for _, e := range []core.NodeEvent{{Kind: core.NodeEnded}, {Kind: core.NodeConnected, Ready: ready}, list, {Kind: core.NodeSynced, All: true}} {
		p.Home.StepNode(e, p.now)
		p.install()
	}
}

// stopNodes takes as long as a catalog needs to notice a silent node.
func (p *probed) stopNodes() {
	p.run(2 * time.Second)
	p.Home.StepNode(core.NodeEvent{Kind: core.NodeEnded}, p.now)
	p.install()
}

func (p *probed) setPower(on bool, machines ...*regionv1.Machine) {
	for _, m := range machines {
		p.silent[m.Addresses[0]] = !on
	}
}

// restart replaces the catalog by one that starts from its files.
func (p *probed) restart() {
	p.t.Helper()
	lastGood := p.Append(nil, "test", p.now)
	findings := p.Probes.Encode()
	p.Core = core.New("")
	p.Place.Home = "iad"
	p.probeMachines()
	if err := p.Probes.Load(findings); err != nil {
		p.t.Fatal(err)
	}
	if _, err := p.Load(lastGood, "test", p.now); err != nil {
		p.t.Fatal(err)
	}
	p.install()
}

// install does what a catalog does after each event.
func (p *probed) install() {
	var attempts []probe.Attempt
	attempts, p.again = p.Probes.Next(p.now)
	for _, a := range attempts {
		p.pending = append(p.pending, probeInFlight{a, p.now})
		p.began = append(p.began, p.now)
		p.tried[a.Address]++
	}
	maps.Copy(p.apps, p.Ready())
}

// run lets time pass. It calls the core only when that has asked for it.
func (p *probed) run(d time.Duration) {
	for range d / core.TickEvery {
		p.now = p.now.Add(core.TickEvery)
		woken := !p.now.Before(p.again)
		if p.NeedsTick() {
			p.Tick(p.now)
			woken = true
		}
		p.pending = slices.DeleteFunc(p.pending, func(f probeInFlight) bool {
			outcome := p.outcome(f)
			if outcome != probe.NotTried {
				p.Probes.Done(f.Attempt, outcome, p.now)
				woken = true
			}
			return outcome != probe.NotTried
		})
		if woken {
			p.install()
		}
	}
}

// outcome returns NotTried while an attempt goes on. It sends a packet at once, and another after a second.
func (p *probed) outcome(f probeInFlight) probe.Outcome {
	host, _, _ := strings.Cut(f.Address, ":")
	switch age := p.now.Sub(f.began); {
	case age >= patience.ProbeAnswer:
		return probe.NoAnswer
	case age%time.Second != core.TickEvery, p.silent[host], p.silent[f.Address], p.cutOff && host != ownHost:
		return probe.NotTried
	case p.closed[f.Address]:
		return probe.Refused
	}
	return probe.Open
}

// pool returns the ids of the machines that get traffic, and after a slash those of the backups.
func (p *probed) pool() string {
	app := p.apps["web"]
	candidates := app.Candidates
	if candidates == nil {
		candidates = app.Endpoints
	}
	var words []string
	targets := endpoint.Select(candidates, endpoint.HTTP, "")
	for i, t := range targets {
		if i == len(endpoint.Best(targets)) {
			words = append(words, "/")
		}
		words = append(words, t.Machine)
	}
	return cmp.Or(strings.Join(words, " "), "none")
}

func (p *probed) wantPool(want string) {
	p.t.Helper()
	if got := p.pool(); got != want {
		p.t.Fatalf("the pool is %q, want %q", got, want)
	}
}

// keepsPool checks the pool at each step.
func (p *probed) keepsPool(want string, d time.Duration) {
	p.t.Helper()
	for range d / core.TickEvery {
		p.run(core.TickEvery)
		p.wantPool(want)
	}
}

// report returns the findings and closed paths of the catalog's report.
func (p *probed) report() (lines []string) {
	var r routerv1.EdgeReport
	p.Describe(&r)
	for _, f := range r.GetProbeFindings() {
		lines = append(lines, fmt.Sprintf("%s %s %q %s", f.GetRegion(), f.GetAddress(), f.GetMachine(), f.GetFinding()))
	}
	for _, c := range r.GetClosedPaths() {
		if c.GetHostAnswers() {
			lines = append(lines, fmt.Sprintf("closed port %s %s %s", c.GetRegion(), c.GetApp(), c.GetAddress()))
			continue
		}
		lines = append(lines, fmt.Sprintf("closed %s %s %s refused=%v", c.GetRegion(), c.GetApp(), c.GetAddress(), c.GetRefused()))
	}
	return lines
}

func (p *probed) wantReport(want ...string) {
	p.t.Helper()
	if got := p.report(); !slices.Equal(got, want) {
		p.t.Fatalf("the report has %q, want %q", got, want)
	}
}

// busiestSecond returns the most attempts that began within a second.
func (p *probed) busiestSecond() (most int) {
	first := 0
	for i, at := range p.began {
		for at.Sub(p.began[first]) > time.Second {
			first++
		}
		most = max(most, i-first+1)
	}
	return most
}
