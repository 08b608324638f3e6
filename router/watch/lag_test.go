package watch_test

import (
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet/claim"
	clusterv1 "github.com/firebreak-dev/firebreak/proto/firebreak/cluster/v1"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	"github.com/firebreak-dev/firebreak/router/watch"
	"github.com/firebreak-dev/firebreak/router/watch/packed"
)

// gateways plays one gateway after the other for a subscriber of web. A machine is written as id@address.
// A "?" after it marks it as suspect, and a "!" as displaced.
type gateways struct {
	*watch.Region
	t        *testing.T
	now      time.Duration
	interest uint64
	ready    bool
	sequence uint64            // of the worker, at the present gateway
	served   map[string]string // by id
}

func newGateways(t *testing.T) *gateways { return restarted(t, watch.Saved{}) }

func restarted(t *testing.T, saved watch.Saved) *gateways {
	g := &gateways{Region: newRegion(), t: t, served: map[string]string{}}
	g.Load(saved)
	g.Add(1, "web", at(0))
	return g
}

func (g *gateways) send(msg *regionv1.WatchResponse) {
	msg.WorkerPosition = claim.Position{Boot: 1, Sequence: g.sequence}.Proto()
	if err := g.Handle(msg, packed.None, at(g.now)); err != nil {
		g.t.Fatal(err)
	}
}

func (g *gateways) sendStatus() {
	msg := status(clusterv1.CoverageState_COVERAGE_STATE_STALE)
	if g.ready {
		msg = status(clusterv1.CoverageState_COVERAGE_STATE_LIVE)
	}
	msg.GetStatus().WorkerPositions = []*clusterv1.Point{{Node: "w1", Boot: 1, Version: g.sequence}}
	g.send(msg)
}

func (g *gateways) connect(ready bool, sequence uint64, machines ...string) {
	g.ready = ready
	g.sequence = sequence
	g.Connected()
	g.interest = g.TakeRequests()[0].GetAdd().GetId()
	g.sendStatus()
	g.send(begin(g.interest))
	g.publish(sequence, machines...)
	g.send(synced(g.interest))
}

func (g *gateways) publish(sequence uint64, machines ...string) {
	g.sequence = sequence
	for _, text := range machines {
		id, address, _ := strings.Cut(strings.TrimRight(text, "?!"), "@")
		msg := machine(g.interest, id, 1)
		m := msg.GetMachine()
		m.Addresses = []string{address}
		m.Suspect = strings.ContainsAny(text, "?!")
		if strings.HasSuffix(text, "!") {
			m.DisplacedBy = "other"
			m.Routable = false
		}
		g.send(msg)
	}
}

func (g *gateways) end(sequence uint64, id string) {
	g.sequence = sequence
	g.send(gone(g.interest, id, true))
}

func (g *gateways) want(want string) {
	g.t.Helper()
	events, _ := g.Drain(nil, 1, all, at(g.now))
	for _, e := range events {
		if m := e.Machine.Unpack(); m.GetRoutable() {
			g.served[m.GetId()] = m.GetId() + "@" + m.GetAddresses()[0]
		} else if e.Kind == watch.Gone || e.Kind == watch.Upsert {
			delete(g.served, string(e.Key.ID))
		}
	}
	if got := strings.Join(slices.Sorted(maps.Values(g.served)), " "); got != want {
		g.t.Fatalf("got %q, want %q", got, want)
	}
}

// deployed has seen machine a move from x to y, and machine b end.
func deployed(t *testing.T, ready bool) *gateways {
	g := newGateways(t)
	g.connect(true, 5, "a@x", "b@x")
	g.publish(7, "a@y")
	g.end(8, "b")
	g.connect(ready, 5, "a@x?", "b@x?")
	return g
}

func TestAGatewayThatLagsBringsNothingBackButItsNewsCount(t *testing.T) {
	for _, ready := range []bool{true, false} {
		g := deployed(t, ready)
		g.want("a@y")
		g.publish(6, "a@x", "b@x") // it catches up
		g.want("a@y")
		g.publish(9, "a@x", "c@x")
		g.want("a@x c@x")
		g.end(10, "c")
		g.want("a@x")
	}
}

func TestAMachineThatWasPublishedAgainReturnsWithTheGatewaysPosition(t *testing.T) {
	g := deployed(t, false)
	g.sequence = 9
	g.sendStatus()
	g.want("a@x b@x")
}

func TestWritesThatAReadyGatewayNeverGetsCountAsLost(t *testing.T) {
	g := deployed(t, true)
	g.publish(5, "b@x")
	g.now = 29 * time.Second
	g.sendStatus()
	g.want("a@y")
	g.now = 30 * time.Second
	g.sendStatus()
	g.want("b@x")
}

func TestADisplacedMachineReturnsOnlyWithItsWorker(t *testing.T) {
	g := newGateways(t)
	g.connect(true, 5, "a@x!")
	g.connect(true, 5, "a@x?")
	g.want("")
	g.publish(5, "a@x")
	g.want("")
	g.sequence = 6
	g.sendStatus()
	g.want("a@x")
}

func TestARouterThatRestartsRemembersItsMarks(t *testing.T) {
	before := deployed(t, false)
	g := restarted(t, before.Save())
	g.connect(false, 5, "a@x?", "b@x?")
	g.want("a@y")
}

func TestASavedMachineIsNotRestoredAfterItsEnd(t *testing.T) {
	before := newGateways(t)
	before.connect(true, 5, "a@x")
	g := restarted(t, before.Save())
	g.connect(false, 6)
	events, _ := g.Drain(nil, 1, all, at(0))
	positions := events[len(events)-1].Positions
	if len(events) != 2 || len(positions) != 1 || positions[0].GetVersion() != 6 {
		t.Errorf("got %+v, want a reset and the position that proves the end", events)
	}
}

// Subscriber 2 may have seen the machine at another address, at position 6.
func TestASubscriberThatListedWithoutAGatewayGetsTheLaterPosition(t *testing.T) {
	g := newGateways(t)
	g.connect(true, 5, "a@x")
	g.want("a@x")
	g.Lost("gone", at(0))
	g.Add(2, "web", at(0))
	g.Drain(nil, 2, all, at(0))
	g.connect(true, 7, "a@x")
	for sub, want := range map[watch.Subscriber]bool{1: false, 2: true} {
		events, _ := g.Drain(nil, sub, all, at(0))
		got := slices.ContainsFunc(events, func(e watch.Event) bool { return e.Kind == watch.Upsert && e.AsOf.Sequence == 7 })
		if got != want {
			t.Errorf("subscriber %d gets the machine again: got %v, want %v", sub, got, want)
		}
	}
}

func TestTheListOfAnUnreadyGatewayEndsOnlyAMachineThatItHasHad(t *testing.T) {
	g := newGateways(t)
	g.connect(true, 5, "a@x")
	g.connect(false, 4)
	g.want("a@x")
	g.connect(false, 6)
	g.want("")
}

func TestAnEarlierEndTakesTrafficOnlyUntilTheGatewayHasCaughtUp(t *testing.T) {
	g := newGateways(t)
	g.connect(true, 5, "a@x")
	g.connect(false, 3)
	g.end(4, "a") // of an earlier machine with that id
	g.want("")
	g.publish(5, "a@x")
	g.want("a@x")
}

func TestPositionsProveTheEndsThatASubscriberMissedWhileNoGatewayIsReady(t *testing.T) {
	g := newGateways(t)
	g.connect(false, 5, "a@x", "b@x")
	g.end(6, "a")
	g.Add(2, "web", at(0))
	events, _ := g.Drain(nil, 2, all, at(0))
	positions := events[len(events)-1].Positions
	if len(events) != 3 || events[1].Key.ID != "b" || len(positions) != 1 || positions[0].GetVersion() != 6 {
		t.Errorf("got %+v, want a reset, machine b and the position of the end", events)
	}
}

// A subscriber that has seen b end at 6 would otherwise take it back.
func TestAKeptMachineDoesNotGetThePositionOfItsWorkersLaterRows(t *testing.T) {
	g := newGateways(t)
	g.connect(true, 5, "a@x", "b@x")
	g.connect(false, 4) // its status has overtaken its list
	g.publish(7, "a@y")
	g.connect(false, 4) // and so has the next one's
	g.publish(7, "a@y")
	g.Add(2, "web", at(0))
	events, _ := g.Drain(nil, 2, all, at(0))
	got := map[string]uint64{}
	for _, e := range events {
		if e.Kind == watch.Upsert {
			got[string(e.Key.ID)] = e.AsOf.Sequence
		}
		for _, p := range e.Positions {
			got["all"] = p.GetVersion()
		}
	}
	if want := map[string]uint64{"a": 7, "b": 5, "all": 5}; !maps.Equal(got, want) {
		t.Errorf("the positions are %v, want %v", got, want)
	}

	if saved := g.Save().Apps; len(saved) != 1 || len(saved[0].Machines) != 1 {
		t.Errorf("it saves %+v, want only machine a", saved)
	}

	g.sendStatus() // it proves the end
	events, _ = g.Drain(nil, 2, all, at(0))
	if positions := events[len(events)-1].Positions; len(positions) != 1 || positions[0].GetVersion() != 7 {
		t.Errorf("after the end: %+v", events)
	}
}
