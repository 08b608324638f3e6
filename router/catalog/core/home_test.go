package core_test

import (
	"maps"
	"strings"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet/claim"
	clusterv1 "github.com/firebreak-dev/firebreak/proto/firebreak/cluster/v1"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
	"github.com/firebreak-dev/firebreak/router/catalog/core"
)

// homed is a catalog whose home is iad. Its machines belong to web, and have a digit as their id.
type homed struct {
	*core.Core
	t    *testing.T
	now  time.Time
	apps map[string]*core.App

	at       uint64             // the position of the worker in the next messages; 0 for none
	verdicts *routerv1.Verdicts // that the router renews; nil for none
}

// deliver passes a message to a Core on each stream on which a router would send it.
func deliver(c *core.Core, m *routerv1.WatchResponse, now time.Time) {
	atHome := m.GetApp() != "" && m.GetRegion() == c.Place.Home
	if c.Place.Home != "" && m.GetBatchEnd() == nil && (atHome || m.GetRegion() == "") {
		c.StepHome(m, now)
	}
	c.Step(m, now) // it drops what concerns only the home
}

func withDigit(id string) *regionv1.Machine { return machine(id, "10.0.0."+id) }

func ended(id string) *regionv1.MachineGone {
	return &regionv1.MachineGone{Worker: "w1", Id: id, Ended: true}
}

func coldHomed(t *testing.T) *homed {
	h := &homed{Core: core.New(""), t: t, now: now, apps: map[string]*core.App{}}
	h.Place.Home = "iad"
	return h
}

// warmHomed has machine 1 at home and machine 9 in ams.
func warmHomed(t *testing.T) *homed { return coldHomed(t).warm() }

func (h *homed) warm() *homed {
	h.connect()
	h.list("iad", "1")
	h.list("ams", "9")
	h.announce()
	h.watchNode(true, "1")
	h.pass(time.Minute)
	return h
}

func (h *homed) position() claim.Position {
	if h.at == 0 {
		return claim.Position{}
	}
	return claim.Position{Boot: 1, Sequence: h.at}
}

// router sends messages, each on the stream that has its region.
func (h *homed) router(messages ...*routerv1.WatchResponse) {
	for _, m := range messages {
		if m.GetApp() != "" && m.GetRegion() == "iad" && h.Place.Home != "" {
			m.WorkerPosition = h.position().Proto()
			h.StepHome(m, h.now)
		} else {
			h.Step(m, h.now)
		}
		maps.Copy(h.apps, h.Ready())
	}
}

func (h *homed) announce() {
	if h.Place.Home != "" {
		h.StepHome(in("", announced(true, map[string]clusterv1.CoverageState{"iad": live})), h.now)
	}
	h.router(in("", announced(true, map[string]clusterv1.CoverageState{"ams": live, "iad": live})))
}

func (h *homed) judge(v *routerv1.Verdicts) {
	h.verdicts = v
	h.StepHome(&routerv1.WatchResponse{Event: &routerv1.WatchResponse_Verdicts{Verdicts: v}}, h.now)
	maps.Copy(h.apps, h.Ready())
}

func (h *homed) connect() {
	h.Connected()
	status := in("iad", pruned)
	status.App = ""
	h.router(status)
	h.judge(&routerv1.Verdicts{})
	h.verdicts = nil
}

func (h *homed) loseRouter() {
	h.Lost(h.now)
	h.verdicts = nil
	h.pass(time.Second)
}

func (h *homed) list(region string, ids ...string) {
	h.router(in(region, &routerv1.RegionReset{}))
	for _, id := range ids {
		h.router(in(region, withDigit(id)))
	}
	h.router(in(region, live), in(region, &routerv1.RegionSynced{}))
}

func (h *homed) node(e core.NodeEvent) {
	e.App = "web"
	h.StepNode(e, h.now)
	maps.Copy(h.apps, h.Ready())
}

func (h *homed) watchMachines(ready bool, machines ...*regionv1.Machine) {
	connected := core.NodeEvent{Kind: core.NodeConnected, Ready: ready}
	if h.at != 0 {
		connected.Positions = map[string]claim.Position{"w1": h.position()}
	}
	list := core.NodeEvent{Kind: core.NodeList}
	for _, m := range machines {
		list.Rows = append(list.Rows, core.NodeRow{Machine: m, Position: h.position()})
	}
	for _, e := range []core.NodeEvent{{Kind: core.NodeEnded}, connected, list, {Kind: core.NodeSynced, All: true}} {
		h.node(e)
	}
}

func (h *homed) watchNode(ready bool, ids ...string) {
	var machines []*regionv1.Machine
	for _, id := range ids {
		machines = append(machines, withDigit(id))
	}
	h.watchMachines(ready, machines...)
}

func (h *homed) change(m *regionv1.Machine) {
	h.node(core.NodeEvent{Kind: core.NodeChange, Rows: []core.NodeRow{{Machine: m, Position: h.position()}}})
}

func (h *homed) publish(id string) { h.change(withDigit(id)) }

func (h *homed) end(id string) {
	h.node(core.NodeEvent{Kind: core.NodeChange, Rows: []core.NodeRow{{Gone: ended(id), Position: h.position()}}})
}

func (h *homed) deploy(from, to string) {
	h.publish(to)
	h.end(from)
}

func (h *homed) pass(d time.Duration) {
	for range d / core.TickEvery {
		h.now = h.now.Add(core.TickEvery)
		if h.NeedsTick() {
			h.Tick(h.now)
		}
		maps.Copy(h.apps, h.Ready())
		if h.verdicts != nil {
			h.judge(h.verdicts)
		}
	}
}

// want checks the ids of the pool, followed by the words "complete" and "direct" if they hold.
func (h *homed) want(want string) {
	h.t.Helper()
	var words []string
	if a := h.apps["web"]; a != nil {
		for _, e := range a.Endpoints {
			words = append(words, e.Machine)
		}
		if a.Complete {
			words = append(words, "complete")
		}
	}
	if h.Direct() {
		words = append(words, "direct")
	}
	if got := strings.Join(words, " "); got != want {
		h.t.Fatalf("got %q, want %q", got, want)
	}
}

func TestAnIdleHomedCatalogNeedsNoTick(t *testing.T) {
	if h := warmHomed(t); h.NeedsTick() {
		t.Error("it needs ticks")
	}
}

func TestARouterAloneChangesNothingAtHome(t *testing.T) {
	h := warmHomed(t)
	h.router(in("iad", withDigit("2")), in("iad", ended("1")))
	h.pass(time.Hour)
	h.want("1 complete")
	h.deploy("1", "2")
	h.want("2 complete")
}

func TestADeployAppliesAfterASecondWithoutAVerdict(t *testing.T) {
	h := warmHomed(t)
	h.deploy("1", "2")
	h.pass(900 * time.Millisecond)
	h.want("1 complete")
	h.pass(100 * time.Millisecond)
	h.want("2 direct")
	h.router(in("iad", withDigit("2")), in("iad", ended("1")))
	h.want("2 complete")
}

func TestAStallOfTheProcessDoesNotUseUpTheSecond(t *testing.T) {
	h := warmHomed(t)
	h.publish("2")
	h.now = h.now.Add(time.Minute)
	h.pass(core.TickEvery)
	h.want("1 complete")
}

func TestAWaitLapsesUnlessItIsRenewed(t *testing.T) {
	h := warmHomed(t)
	h.publish("2")
	h.judge(&routerv1.Verdicts{WaitingApps: []string{"web"}, WaitedMs: 100})
	h.pass(3 * time.Second)
	h.want("1 complete")
	h.judge(&routerv1.Verdicts{WaitingApps: []string{"web"}, WaitedMs: 60_000})
	h.verdicts = nil
	h.pass(time.Second)
	h.want("1 2 direct")
}

func holding() *routerv1.Verdicts { return &routerv1.Verdicts{HeldApps: []string{"web"}} }

func TestAHoldOutlastsItsRouterAndLetsAFixThrough(t *testing.T) {
	h := warmHomed(t)
	h.publish("2")
	h.judge(holding())
	h.pass(time.Minute)
	h.want("1")
	h.loseRouter()
	h.watchNode(true, "1", "2")
	h.publish("3")
	h.want("1 3 direct")
	h.connect() // a router that knows no hold, and has no list yet
	h.pass(time.Minute)
	h.want("1 3 direct")
	h.list("iad", "1", "2", "3")
	h.want("1 2 3")
}

func TestARouterThatHasLostTheHomeTakesItsLatestHoldsBack(t *testing.T) {
	h := warmHomed(t)
	h.publish("2")
	h.judge(holding())
	h.pass(time.Minute)
	h.publish("3")
	h.pass(10 * time.Second)
	h.judge(&routerv1.Verdicts{Outdated: true})
	h.pass(time.Second)
	h.want("1 3 direct")
}

func TestARouterThatHasLostTheHomeLeavesTheSuspectsHeld(t *testing.T) {
	h := warmHomed(t)
	h.publish("2")
	h.judge(holding())
	h.pass(5 * time.Second)
	h.judge(&routerv1.Verdicts{Outdated: true})
	h.pass(time.Minute)
	h.want("1 complete")
}

func TestAMachineThatIsWithdrawnWhileItWaitsIsNeverServed(t *testing.T) {
	h := warmHomed(t)
	h.publish("2")
	h.pass(500 * time.Millisecond)
	h.end("2")
	for range 20 {
		h.pass(core.TickEvery)
		h.want("1 complete")
	}
}

func TestANewProxyStartsWithWhatTheOthersHave(t *testing.T) {
	h := coldHomed(t)
	h.watchMachines(true, machine("1", "10.0.0.66"), withDigit("2"))
	h.connect()
	h.judge(holding())
	h.list("iad", "1")
	h.pass(time.Minute)
	h.want("1")
	h.wantAt("10.0.0.1")
}

func TestADenialTakesAMachineBack(t *testing.T) {
	h := warmHomed(t)
	h.publish("2")
	h.router(in("iad", withDigit("2")), in("iad", ended("2")))
	h.judge(&routerv1.Verdicts{DeniedMachines: []*routerv1.DeniedMachine{{App: "web", Worker: "w1", Id: "2"}}})
	h.publish("3")
	h.router(in("iad", withDigit("3")))
	h.pass(time.Minute)
	h.want("1 3 complete")
	if !h.apps["web"].HeldAtHome {
		t.Error("the app does not show the denial")
	}
}

func TestADeniedAppStaysAsItWasOverARestartOfTheRouter(t *testing.T) {
	h := warmHomed(t)
	h.judge(&routerv1.Verdicts{DeniedApps: []string{"web"}})
	h.deploy("1", "2")
	h.pass(time.Minute)
	h.loseRouter()
	h.want("1 direct")
}

func TestANewAppIsComingUntilItApplies(t *testing.T) {
	h := warmHomed(t)
	h.end("1")
	h.router(in("ams", ended("9")), in("iad", pruned))
	h.want("complete")
	h.publish("2")
	if a := h.apps["web"]; a.Complete || a.ComingSince.IsZero() {
		t.Errorf("%+v", a)
	}
	if requests := h.TakeHomeRequests(); len(requests) != 1 || requests[0].GetHomeApp() != "web" {
		t.Errorf("the router is told %v", requests)
	}
	h.pass(time.Second)
	h.want("2 direct")
}

func TestAHomeThatOnlyTheRouterCannotSeeIsNotSilent(t *testing.T) {
	h := warmHomed(t)
	h.router(in("iad", stale))
	h.want("1 complete")
	h.deploy("1", "2")
	h.pass(time.Second)
	h.want("2 direct")
	h.node(core.NodeEvent{Kind: core.NodeLost})
	h.want("2 9")
}

func TestADrainedHomeServesOnceItsRouterHasBeenGoneForLong(t *testing.T) {
	h := warmHomed(t)
	h.Regions([]*routerv1.RegionInfo{{Region: "iad", Draining: true}})
	h.loseRouter()
	h.want("9 1 direct")
	h.pass(9 * time.Second)
	h.want("1 9 direct")
	h.connect()
	h.want("9 1")
}

func TestTheHomeAnswersFirstButASlowRouterIsAwaited(t *testing.T) {
	h := coldHomed(t)
	h.connect()
	h.list("iad", "1")
	if a := h.apps["web"]; !a.Whole || !a.WasCovered || a.Covered {
		t.Fatalf("web: %+v", a)
	}
	h.watchNode(true, "1")
	h.pass(time.Minute)
	if a := h.apps["*"]; !a.Whole || a.WasCovered || h.Settled() {
		t.Fatalf("all apps: %+v", a)
	}
	all := in("", announced(false, nil))
	all.App = "*"
	h.router(all)
	if !h.Settled() || h.apps["*"].Covered {
		t.Errorf("settled: %v; all apps: %+v", h.Settled(), h.apps["*"])
	}
}

func TestWithoutARouterTheHomeSettlesLaterThanItAnswers(t *testing.T) {
	h := coldHomed(t)
	h.watchNode(true, "1")
	h.loseRouter()
	h.want("1 direct")
	if !h.apps["*"].Whole || h.Settled() {
		t.Fatalf("settled: %v; all apps: %+v", h.Settled(), h.apps["*"])
	}
	h.pass(10 * time.Second)
	if !h.Settled() {
		t.Error("not settled")
	}
	h.end("1")
	h.node(core.NodeEvent{Kind: core.NodeUnwatch, All: true})
	if len(h.Apps()) > 0 {
		t.Errorf("apps without machines stay: %v", h.Apps())
	}
}
