package core_test

import (
	"cmp"
	"maps"
	"strings"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet/claim"
	clusterv1 "github.com/firebreak-dev/firebreak/proto/firebreak/cluster/v1"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
	"github.com/firebreak-dev/firebreak/router/catalog/core"
	"github.com/firebreak-dev/firebreak/router/follow"
)

// homed is a catalog whose home is iad. Its machines belong to web, and have a digit as their id.
type homed struct {
	*core.Core
	t    *testing.T
	now  time.Time
	apps map[string]*core.App

	at uint64 // the position of the worker in the next messages; 0 for none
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

// router sends messages of the router.
func (h *homed) router(messages ...*routerv1.WatchResponse) {
	for _, m := range messages {
		if m.GetRegion() == "iad" {
			m.WorkerPosition = h.position().Proto()
		}
		h.Step(m, h.now)
		maps.Copy(h.apps, h.Ready())
	}
}

func (h *homed) announce() { h.router(in("", announced(true, liveRegions("ams", "iad")))) }

// relist ends the router's stream, which the catalog must have asked for, and lists the home on the next one.
func (h *homed) relist(ids ...string) {
	h.t.Helper()
	if !h.NeedsRestart() {
		h.t.Fatal("the catalog does not ask for a new list")
	}
	h.Lost(h.now)
	h.connect()
	h.list("iad", ids...)
	h.list("ams", "9")
	h.announce()
}

func (h *homed) connect() {
	h.Connected()
	status := in("iad", pruned)
	status.App = ""
	h.router(status)
}

func (h *homed) loseRouter() {
	h.Lost(h.now)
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
	h.Home.StepNode(e, h.now)
	maps.Copy(h.apps, h.Ready())
}

func (h *homed) watchMachines(ready bool, machines ...*regionv1.Machine) {
	connected := core.NodeEvent{Kind: core.NodeConnected, Ready: ready}
	if h.at != 0 {
		connected.Positions = follow.Positions{"w1": h.position()}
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
	if h.Home.Direct() {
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

func TestAChangeAtHomeAppliesAtOnceWhateverTheRouterDoes(t *testing.T) {
	for name, router := range map[string]func(*homed){
		"it lags":          func(*homed) {},
		"it is gone":       (*homed).loseRouter,
		"it rules out iad": func(h *homed) { h.router(in("iad", pruned)) },
		"it drops the app": func(h *homed) {
			h.router(&routerv1.WatchResponse{App: "web", Event: &routerv1.WatchResponse_Left{}})
		},
	} {
		t.Run(name, func(t *testing.T) {
			h := warmHomed(t)
			router(h)
			h.wantAt("10.0.0.1")
			h.change(machine("1", newAddress))
			h.wantAt(newAddress)
			h.end("1")
			h.wantAt("")
		})
	}
}

// The catalog is 2 s old, and web has no machine in ams.
func TestAnEmptyAnswerIsCompleteOnlyIfTheHomeIsCovered(t *testing.T) {
	unreachable := clusterv1.CoverageState_COVERAGE_STATE_UNREACHABLE
	for name, tc := range map[string]struct {
		node, ready     bool
		router          clusterv1.CoverageState // of web at home; zero without a router
		whole, complete bool
	}{
		"nobody answers":                      {},
		"a ready node alone":                  {node: true, ready: true, whole: true},
		"an unready node alone":               {node: true, whole: true},
		"a router lists no machine":           {router: live, whole: true, complete: true},
		"a router rules the home out":         {router: pruned, whole: true, complete: true},
		"a router has lost the home":          {router: stale, whole: true},
		"a router cannot reach the home":      {router: unreachable, whole: true},
		"and a ready node lists no machine":   {node: true, ready: true, router: unreachable, whole: true, complete: true},
		"and an unready node lists none":      {node: true, router: unreachable, whole: true},
		"a live router beside an unready one": {node: true, router: live, whole: true, complete: true},
	} {
		t.Run(name, func(t *testing.T) {
			h := coldHomed(t)
			if tc.router != 0 {
				h.connect()
				h.router(in("iad", tc.router))
				if tc.router == live {
					h.list("iad")
				}
				h.router(in("", announced(covers(tc.router), map[string]clusterv1.CoverageState{"iad": tc.router})))
			}
			if tc.node {
				h.watchNode(tc.ready)
			}
			h.pass(2 * time.Second)
			if a := cmp.Or(h.apps["web"], &core.App{}); a.Whole != tc.whole || a.Complete != tc.complete {
				t.Errorf("%+v", a)
			}
		})
	}
}

func covers(s clusterv1.CoverageState) bool { return s == live || s == pruned }

func TestAMachineIsComingWhileTheRouterAsksTheHome(t *testing.T) {
	h := coldHomed(t)
	h.connect()
	h.router(in("", announced(true, map[string]clusterv1.CoverageState{"iad": pruned})))
	h.want("complete")
	h.router(in("iad", stale))
	if a := h.apps["web"]; a.Complete || a.ComingSince.IsZero() {
		t.Errorf("%+v", a)
	}
}

func TestAnAppWaitsForTheListOfAReadyNode(t *testing.T) {
	h := coldHomed(t)
	h.node(core.NodeEvent{Kind: core.NodeConnected, Ready: true})
	h.node(core.NodeEvent{Kind: core.NodeSynced})
	h.connect()
	h.list("iad", "1")
	h.list("ams", "9")
	h.announce()
	if a := h.apps["web"]; a.Whole {
		t.Errorf("the foreign machines count as an answer: %+v", a)
	}
	h.node(nodeEvent(core.NodeList, nil, withDigit("1")))
	h.want("1 complete")
}

func TestACatalogSettlesOnlyOnceItsHomeIsCovered(t *testing.T) {
	h := coldHomed(t)
	h.watchNode(false, "1")
	h.pass(time.Minute)
	h.want("1 direct")
	if h.Home.Settled() {
		t.Error("an unready node has settled it")
	}
	if h.watchNode(true, "1"); !h.Home.Settled() {
		t.Error("a ready node has not settled it")
	}
}

func TestACatalogWithoutANodeSettlesByItsRouter(t *testing.T) {
	h := coldHomed(t)
	h.nextRouter(live, 0, withDigit("1"))
	if h.pass(11 * time.Second); !h.Home.Settled() {
		t.Error("not settled")
	}
}

func TestTheAgeOfTheHomeCountsFromItsLastSource(t *testing.T) {
	h := warmHomed(t)
	h.loseRouter()
	h.pass(time.Minute)
	h.Forget("web") // so ams does not count
	if h.pass(time.Second); !h.apps["web"].StaleSince.IsZero() {
		t.Errorf("with a ready node: %+v", h.apps["web"])
	}
	lostAt := h.now
	h.node(core.NodeEvent{Kind: core.NodeEnded})
	if h.pass(time.Minute); !h.apps["web"].StaleSince.Equal(lostAt) {
		t.Errorf("stale since %v, want %v", h.apps["web"].StaleSince, lostAt)
	}
}

func TestAHomeThatOnlyTheRouterCannotSeeIsNotSilent(t *testing.T) {
	h := warmHomed(t)
	h.router(in("iad", stale))
	h.want("1 complete")
	h.deploy("1", "2")
	h.want("2 complete")
	h.node(core.NodeEvent{Kind: core.NodeLost})
	h.pass(time.Second)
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
	if a := h.apps["*"]; !a.Whole || a.WasCovered || h.Home.Settled() {
		t.Fatalf("all apps: %+v", a)
	}
	all := in("", announced(false, nil))
	all.App = "*"
	h.router(all)
	if !h.Home.Settled() || h.apps["*"].Covered {
		t.Errorf("settled: %v; all apps: %+v", h.Home.Settled(), h.apps["*"])
	}
}

func TestWithoutARouterTheHomeSettlesLaterThanItAnswers(t *testing.T) {
	h := coldHomed(t)
	h.watchNode(true, "1")
	h.loseRouter()
	h.want("1 direct")
	if !h.apps["*"].Whole || h.Home.Settled() {
		t.Fatalf("settled: %v; all apps: %+v", h.Home.Settled(), h.apps["*"])
	}
	h.pass(10 * time.Second)
	if !h.Home.Settled() {
		t.Error("not settled")
	}
	h.end("1")
	h.node(core.NodeEvent{Kind: core.NodeUnwatch, All: true})
	if len(h.Apps()) > 0 {
		t.Errorf("apps without machines stay: %v", h.Apps())
	}
}
