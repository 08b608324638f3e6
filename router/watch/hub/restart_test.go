package hub_test

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/coverage"
	"github.com/firebreak-dev/firebreak/internal/fleet/instant"
	"github.com/firebreak-dev/firebreak/internal/testkit/seeded"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
	"github.com/firebreak-dev/firebreak/router/catalog/core"
	"github.com/firebreak-dev/firebreak/router/directory"
	"github.com/firebreak-dev/firebreak/router/watch"
	"github.com/firebreak-dev/firebreak/router/watch/hub"
	"github.com/firebreak-dev/firebreak/router/watch/packed"
)

// A router is killed and starts again, and a gateway is killed 10 s later. Another node changes a
// machine around each event. The seed chooses how far the router and the edge have got by then.
func TestNoChangeIsLostWhenAGatewayDiesAfterARouterRestarts(t *testing.T) {
	for seed := range seeded.Range(t, 200) {
		h := newRestartHistory(t, seed)
		h.startRouter(watch.Saved{})
		h.settle()
		saved := h.lastKnown()
		h.changeMachine()
		h.run(h.upTo(time.Second))
		if h.rng.IntN(2) == 0 {
			saved = h.lastKnown()
		}

		h.startRouter(saved)
		h.changeMachine()
		h.run(10 * time.Second)

		lead := h.upTo(600*time.Millisecond) - 200*time.Millisecond
		if lead < 0 {
			h.changeMachine()
			h.run(-lead)
		}
		h.killGateway()
		if lead >= 0 {
			h.run(lead)
			h.changeMachine()
		}
		h.run(h.upTo(5 * time.Second))
		h.suspectDeadGateway()
		h.settle()
	}
}

const stepTime = 100 * time.Millisecond

// restartHistory is a region, a router, and an edge that watches all apps. The workers w0 and w1 are
// the gateways, and w2 writes. It is also the router's directory.
type restartHistory struct {
	t     *testing.T
	seed  uint64
	rng   *rand.Rand
	steps int
	speed int // the most messages that a stream carries in a step

	apps     []fleet.App
	log      writeLog
	gateways []fleet.Worker // those that run
	dead     fleet.Worker

	hub    *hub.Hub
	feed   *hub.Feed
	stream *gatewayStream // nil while the router has none
	client *hub.Client    // nil while the edge has no stream

	edge      *core.Core
	isCanary  bool
	responses []*routerv1.WatchResponse // on their way to the edge
	shown     map[string]*core.App
}

func newRestartHistory(t *testing.T, seed uint64) *restartHistory {
	h := &restartHistory{
		t: t, seed: seed, rng: rand.New(rand.NewPCG(seed, 1)), log: writeLog{ofApp: map[string][]int{}},
		gateways: []fleet.Worker{"w0", "w1"}, edge: core.New(""), shown: map[string]*core.App{},
	}
	apps := 1 + h.rng.IntN(20)
	if seed%25 == 0 {
		apps = 300
	}
	h.speed = 1 + h.rng.IntN(1+apps/8)
	h.isCanary = h.rng.IntN(2) == 0
	for i := range apps {
		app := fmt.Sprintf("app-%03d", i)
		h.apps = append(h.apps, fleet.App(app))
		for _, worker := range []string{"w2", "w1", "w0"}[:1+i%3] {
			h.write(app, worker)
		}
	}
	return h
}

func (*restartHistory) Regions() []fleet.Region         { return []fleet.Region{"iad"} }
func (h *restartHistory) Apps(fleet.Region) []fleet.App { return h.apps }
func (h *restartHistory) AppCount(fleet.Region) int     { return len(h.apps) }
func (*restartHistory) ListAge() time.Duration          { return 0 }

func (h *restartHistory) AppStatus(region fleet.Region, app fleet.App) (directory.AppStatus, bool) {
	status := directory.AppStatus{Region: region, Part: coverage.Part{Region: region, State: coverage.Pruned}}
	if _, runs := slices.BinarySearch(h.apps, app); runs {
		status.Class = 1
	}
	return status, true
}

func (h *restartHistory) now() instant.Instant {
	passed := time.Duration(h.steps) * stepTime
	return instant.Of(time.Unix(1_700_000_000, 0).Add(passed), time.Hour+passed)
}

func (h *restartHistory) upTo(d time.Duration) time.Duration {
	return time.Duration(h.rng.Int64N(int64(d)))
}

// write gives an app's machine on a worker a new address.
func (h *restartHistory) write(app, worker string) {
	n := len(h.log.writes)
	h.log.write(&regionv1.Machine{
		Worker: worker, Id: app + "-" + worker, App: app, Addresses: []string{fmt.Sprintf("10.0.%d.%d", n/256, n%256)},
		State: regionv1.MachineState_MACHINE_STATE_STARTED, Epoch: 1, Current: true, Routable: true,
	})
}

// changeMachine changes a machine of the first or the last app. A router asks for them in this order.
func (h *restartHistory) changeMachine() {
	h.write(string(h.apps[h.rng.IntN(2)*(len(h.apps)-1)]), "w2")
}

func (h *restartHistory) lastKnown() (known watch.Saved) {
	h.feed.Read(func(r *watch.Region) { known = r.Save() })
	return known
}

// startRouter replaces the router. All messages that are on their way are lost.
func (h *restartHistory) startRouter(known watch.Saved) {
	h.hub = hub.New(hub.Config{Directory: h, Now: h.now, Feed: func(fleet.Region) *hub.Feed { return h.feed }})
	h.feed = h.hub.NewFeed("iad", known, func() {})
	h.stream = nil
	h.client = nil
	h.responses = nil
	h.edge.Lost(h.now().Time())
}

func (h *restartHistory) killGateway() {
	h.dead = h.gateways[h.rng.IntN(2)]
	h.gateways = slices.DeleteFunc(h.gateways, func(w fleet.Worker) bool { return w == h.dead })
	if h.stream != nil && h.stream.gateway == h.dead {
		h.stream = nil
		h.feed.Update(func(r *watch.Region) { r.Lost("killed", h.now()) })
	}
}

func (h *restartHistory) suspectDeadGateway() {
	for _, m := range h.log.writes {
		if m.GetWorker() == string(h.dead) {
			m = proto.CloneOf(m)
			m.Suspect = true
			h.log.write(m)
		}
	}
}

func (h *restartHistory) run(d time.Duration) {
	for range d / stepTime {
		h.steps++
		h.hub.Tick()
		h.stepGateway()
		h.stepEdge()
	}
}

func (h *restartHistory) stepGateway() {
	if h.stream == nil && h.rng.IntN(4) == 0 {
		gateway := h.gateways[h.rng.IntN(len(h.gateways))]
		h.stream = &gatewayStream{gateway: gateway, log: &h.log, applied: len(h.log.writes), interests: map[uint64]*servedApp{}}
		h.stream.sendStatus()
		h.feed.Update(func(r *watch.Region) { r.Connected() })
	}
	s := h.stream
	if s == nil {
		return
	}
	if h.steps%50 == 0 {
		s.sendStatus()
	}
	if h.rng.IntN(2) == 0 {
		s.apply()
	}
	h.feed.Read(func(r *watch.Region) { s.requests = append(s.requests, r.TakeRequests()...) })
	s.serve(h.rng.IntN(h.speed + 1))
	for _, msg := range takeFirst(&s.responses, h.rng.IntN(h.speed+1)) {
		h.feed.Update(func(r *watch.Region) { h.check(r.Handle(msg, packed.None, h.now())) })
	}
}

func (h *restartHistory) connectEdge() {
	hello := &routerv1.WatchHello{AllApps: true}
	if h.isCanary {
		hello.Check = works
	}
	h.edge.Connected()
	h.client = h.hub.Join(hub.Connection{Hello: hello, Name: "edge", Wake: func() {}})
}

func (h *restartHistory) stepEdge() {
	if h.client == nil {
		if h.rng.IntN(4) == 0 {
			h.connectEdge()
		}
		return
	}
	if h.steps%5 == 0 {
		h.client.Tick()
	}
	if len(h.responses) == 0 { // a router's send blocks
		h.responses, _ = responses(h.client)
	}
	for _, msg := range takeFirst(&h.responses, h.rng.IntN(4*h.speed+1)) {
		h.edge.Step(msg, h.now().Time())
		if msg.GetTrial() != nil {
			h.check(h.client.Handle(survival(msg)))
		}
	}
	// in any order
	maps.Copy(h.shown, h.edge.Ready())
}

func (h *restartHistory) check(err error) {
	if err != nil {
		h.t.Fatalf("seed %d: %v", h.seed, err)
	}
}

// settle lets all streams run at full speed. The edge must then have the region's machines.
func (h *restartHistory) settle() {
	speed := h.speed
	h.speed = 10_000
	h.run(15 * time.Second)
	h.speed = speed
	for _, app := range h.apps {
		var got, want []string
		for _, m := range h.log.changed(string(app), 0, len(h.log.writes)) {
			want = append(want, fmt.Sprint(m.GetId(), m.GetAddresses(), m.GetSuspect()))
		}
		if shown := h.shown[string(app)]; shown != nil {
			for _, e := range shown.Endpoints {
				got = append(got, fmt.Sprint(e.Machine, e.Addresses, e.Suspect))
			}
		}
		slices.Sort(got)
		if !slices.Equal(got, want) {
			h.t.Fatalf("seed %d: the edge has %q, want %q", h.seed, got, want)
		}
	}
}
