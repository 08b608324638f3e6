package core_test

import (
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/claim"
	clusterv1 "github.com/firebreak-dev/firebreak/proto/firebreak/cluster/v1"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
	"github.com/firebreak-dev/firebreak/router/catalog/core"
	"github.com/firebreak-dev/firebreak/router/follow"
)

const oldAddress, newAddress = "10.0.0.1", "10.0.0.11"

func ofDeadNode(m *regionv1.Machine) { m.Suspect = true }

func displaced(m *regionv1.Machine) {
	m.Suspect = true
	m.DisplacedBy = "other"
	m.Current = false
	m.Routable = false
}

// say sends a router's messages about iad, with the worker's position.
func (h *homed) say(at uint64, events ...any) {
	h.at = at
	for _, e := range events {
		h.router(in("iad", e))
	}
}

// nextRouter begins another stream with a list of iad.
func (h *homed) nextRouter(state clusterv1.CoverageState, at uint64, machines ...any) {
	h.Lost(h.now)
	if h.Place.Home == "" {
		h.Connected()
	} else {
		h.connect()
	}
	h.say(at, &routerv1.RegionReset{})
	h.say(at, append(machines, state)...)
	if state == live {
		h.say(at, &routerv1.RegionSynced{})
	}
	h.announce()
}

func (h *homed) wait(d time.Duration) {
	h.pass(d)
	h.announce()
}

// restart returns a catalog that has loaded the files of h.
func (h *homed) restart() *homed {
	next := coldHomed(h.t)
	next.Place = h.Place
	if err := next.LoadMarks(h.EncodeMarks()); err != nil {
		h.t.Fatal(err)
	}
	if _, err := next.Load(h.Append(nil, "", h.now), "", h.now); err != nil {
		h.t.Fatal(err)
	}
	return next
}

// inEachPlace runs a test with a catalog that has machine 1 in iad from a router. iad is its home or not.
func inEachPlace(t *testing.T, test func(h *homed)) {
	for _, home := range []string{"iad", ""} {
		t.Run("home="+home, func(t *testing.T) {
			h := coldHomed(t)
			h.Place.Home = home
			h.nextRouter(live, 5, withDigit("1"))
			h.wantAt(oldAddress)
			test(h)
		})
	}
}

func TestARouterThatIsBehindBringsNothingBack(t *testing.T) {
	for name, tc := range map[string]struct {
		departure any
		want      string
	}{
		"end":          {ended("1"), ""},
		"move":         {machine("1", newAddress), newAddress},
		"reboot":       {afterBoot(), ""},
		"displacement": {machine("1", oldAddress, displaced), ""},
	} {
		t.Run(name, func(t *testing.T) {
			inEachPlace(t, func(h *homed) {
				h.say(7, tc.departure)
				h.wantAt(tc.want)
				h = h.restart()
				h.nextRouter(stale, 5, withDigit("1"))
				h.wait(time.Minute)
				h.wantAt(tc.want)
				h.nextRouter(live, 6, withDigit("1"))
				h.wait(20 * time.Second)
				h.wantAt("") // the machine may have moved back, so neither address is safe
				h.say(8, withDigit("1"))
				h.wantAt(oldAddress)
			})
		})
	}
}

func TestAMachineThatAListLackedReturnsWithNoStaleList(t *testing.T) {
	inEachPlace(t, func(h *homed) {
		h.nextRouter(live, 7)
		h.wantAt("")
		h.nextRouter(stale, 5, withDigit("1"))
		h.wantAt("")
		h.say(8, live, &routerv1.RegionSynced{})
		h.wantAt(oldAddress)
	})
}

func TestAnEndThatALiveRegionNeverGetsCountsAsLost(t *testing.T) {
	inEachPlace(t, func(h *homed) {
		h.say(7, ended("1"))
		h.nextRouter(live, 5, withDigit("1"))
		h.wait(32 * time.Second)
		h.wantAt(oldAddress)
	})
}

func TestAnOldEndOfABootTakesNoTrafficAbroad(t *testing.T) {
	h := coldHomed(t)
	h.Place.Home = ""
	h.nextRouter(live, 5, afterBoot())
	h.say(7, withDigit("1"))
	h.nextRouter(stale, 5, afterBoot())
	h.wantAt(oldAddress)
	h.say(6, ended("1")) // an end applies at any position
	h.wantAt("")
	h.say(7, withDigit("1"))
	h.wantAt(oldAddress)
}

// withoutRouter has machine 1 from a node of its home, which then reports a change at position 7.
func withoutRouter(t *testing.T, change *regionv1.Machine) *homed {
	h := coldHomed(t)
	h.at = 5
	h.warm().loseRouter()
	h.at = 7
	h.change(change)
	return h
}

func TestANodeThatLagsBringsNothingBackAfterARestart(t *testing.T) {
	h := withoutRouter(t, machine("1", newAddress)).restart()
	h.at = 5
	h.watchMachines(false, machine("1", oldAddress, ofDeadNode))
	h.pass(time.Minute)
	h.wantAt(newAddress)
	h.at = 6
	h.publish("1") // it catches up
	h.wantAt(newAddress)
	h.at = 8
	h.publish("1")
	h.wantAt(oldAddress)
}

func TestANodeThatNeverSawADisplacementDoesNotEndIt(t *testing.T) {
	for _, ready := range []bool{true, false} {
		h := withoutRouter(t, machine("1", oldAddress, displaced))
		h.watchMachines(ready, machine("1", oldAddress, ofDeadNode))
		h.pass(time.Minute)
		h.wantAt("")
		h.watchMachines(ready, withDigit("1")) // its node is back, and has yet to correct its rows
		h.wantAt("")
		h.at = 8
		h.node(core.NodeEvent{Kind: core.NodePositions, Positions: follow.Positions{"w1": h.position()}})
		h.wantAt(oldAddress)
	}
}

func TestTheFirstListOfAnUnreadyNodeBringsTheMachinesOfANewWorker(t *testing.T) {
	h := withoutRouter(t, withDigit("1"))
	m := withDigit("2")
	m.Worker = "w2"
	h.at = 6
	h.watchMachines(false, m)
	h.want("1 2 direct")
}

func TestAReadySuccessorOfAShortLivedHostEndsItsMachinesAtOnce(t *testing.T) {
	for _, startsReady := range []bool{true, false} {
		h := coldHomed(t)
		watch := func(ready bool, m *regionv1.Machine) {
			at := claim.Position{Boot: 1, Sequence: 5}
			h.node(core.NodeEvent{Kind: core.NodeEnded})
			h.node(core.NodeEvent{Kind: core.NodeConnected, Ready: ready, Positions: follow.Positions{fleet.Worker(m.Worker): at}})
			h.node(core.NodeEvent{Kind: core.NodeList, Rows: []core.NodeRow{{Machine: m, Position: at}}})
			h.node(core.NodeEvent{Kind: core.NodeSynced, All: true})
		}
		h.connect()
		watch(true, machine("1", oldAddress, onShortLivedHost))
		h.pass(time.Minute)
		h.wantAt(oldAddress)
		successor := machine("2", newAddress, onShortLivedHost)
		if !startsReady {
			watch(false, successor)
		}
		watch(true, successor)
		if slices.ContainsFunc(h.apps["web"].Endpoints, func(e core.Endpoint) bool { return e.Machine == "1" }) {
			t.Errorf("the earlier host's machine stays: %v", h.apps["web"].Endpoints)
		}
		h.pass(time.Second)
		if pool := h.apps["web"].Endpoints; len(pool) != 1 || pool[0].Machine != "2" {
			t.Errorf("the pool is %v, want the successor's machine", pool)
		}
	}
}

func TestTheNodeThatSawADisplacementCanEndIt(t *testing.T) {
	h := withoutRouter(t, machine("1", oldAddress, displaced))
	h.publish("1")
	h.wantAt(oldAddress)
}

func TestADamagedFileOfMarksIsRefused(t *testing.T) {
	file := withoutRouter(t, machine("1", newAddress)).EncodeMarks()
	if err := core.New("").LoadMarks(file); err != nil {
		t.Fatal(err)
	}
	for i := range file {
		flipped := slices.Clone(file)
		flipped[i] ^= 1
		for _, damaged := range [][]byte{file[:i], flipped} {
			if err := core.New("").LoadMarks(damaged); !errors.Is(err, core.ErrFile) {
				t.Errorf("%q: got %v", damaged, err)
			}
		}
	}
}

func FuzzLoadMarks(f *testing.F) {
	f.Add([]byte("\x03iad\x03web\x01\x02w1\x01\x07\x00\x00"))
	f.Fuzz(func(t *testing.T, body []byte) {
		h := coldHomed(t)
		if h.LoadMarks(core.SealMarks(body)) != nil {
			return
		}
		h.at = 5
		h.watchNode(true, "1")
		h.pass(32 * time.Second)
		h.wantAt(oldAddress)
	})
}
