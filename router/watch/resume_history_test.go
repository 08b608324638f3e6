package watch_test

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/coverage"
	"github.com/firebreak-dev/firebreak/internal/testkit/seeded"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
	"github.com/firebreak-dev/firebreak/router/catalog/core"
	"github.com/firebreak-dev/firebreak/router/watch"
	"github.com/firebreak-dev/firebreak/router/watch/position"
)

// This test simulates a small fleet. The gateways of a region apply the same changes, each
// at its own pace. Routers follow one gateway of each region. Clients disconnect and resume
// with the machines and positions that they have.

// gateway is a gateway that has applied some of its region's changes.
type gateway struct {
	name    string
	log     *[]truth // the region's machines after each change
	applied int
	ready   bool
}

type truth map[string]uint64 // machine → epoch

func (g *gateway) at() truth { return (*g.log)[g.applied] }

func (g *gateway) position() []byte { return fmt.Appendf(nil, "%s:%d", g.name, g.applied) }

// stream is a router's watch of one region, at one gateway.
type stream struct {
	core    *watch.Region
	gateway *gateway
	told    map[uint64]truth
	down    []*regionv1.WatchResponse // on the way to the router
}

func (s *stream) connect(g *gateway, now time.Duration) {
	s.gateway, s.told, s.down = g, map[uint64]truth{}, nil
	s.core.Connected(position.GatewayHash(fleet.Worker(g.name)), at(now))
	s.status()
}

func (s *stream) status() {
	s.down = append(s.down, map[bool]*regionv1.WatchResponse{true: ready, false: unready}[s.gateway.ready])
}

// serve makes the gateway process the router's requests and send changes.
func (s *stream) serve() {
	if s.gateway == nil {
		return
	}
	for _, req := range s.core.TakeRequests() {
		if id := req.GetRemove(); id != 0 {
			delete(s.told, id)
		}
		if add := req.GetAdd(); add != nil {
			s.begin(add)
		}
	}
	for _, id := range slices.Sorted(maps.Keys(s.told)) {
		s.tell(id, false)
	}
}

func (s *stream) begin(add *regionv1.WatchInterest) {
	id, from := add.GetId(), string(add.GetPosition())
	if name, n, ok := strings.Cut(from, ":"); ok && name == s.gateway.name {
		seq := 0
		_, _ = fmt.Sscan(n, &seq)
		s.told[id] = (*s.gateway.log)[seq]
		s.tell(id, true)
		return
	}
	if from != "" {
		s.down = append(s.down, &regionv1.WatchResponse{Interest: id, Event: &regionv1.WatchResponse_Resync{Resync: &regionv1.WatchResync{}}})
	}
	s.down = append(s.down, begin(id))
	s.told[id] = truth{}
	s.tell(id, true)
}

func (s *stream) tell(id uint64, sync bool) {
	was, is := s.told[id], s.gateway.at()
	var out []*regionv1.WatchResponse
	for _, m := range slices.Sorted(maps.Keys(is)) {
		if e, ok := was[m]; !ok || e != is[m] {
			up := machine(id, m, is[m])
			up.GetMachine().Addresses = []string{fmt.Sprintf("%s %s at %d", s.gateway.name[:3], m, is[m])}
			out = append(out, up)
		}
	}
	for _, m := range slices.Sorted(maps.Keys(was)) {
		if _, ok := is[m]; !ok {
			out = append(out, gone(id, m, true))
		}
	}
	if sync {
		out = append(out, synced(id))
	}
	if len(out) > 0 {
		out[len(out)-1].Position = s.gateway.position()
	}
	s.told[id] = is
	s.down = append(s.down, out...)
}

func (s *stream) deliver(n int, now time.Duration) {
	for ; n > 0 && len(s.down) > 0; n-- {
		_ = s.core.Handle(s.down[0], at(now))
		s.down = s.down[1:]
	}
}

// client is a catalog with one watch.
type client struct {
	core    *core.Core
	shown   *core.App
	router  map[fleet.Region]*stream
	session *watch.Session
	sub     watch.Subscriber
	down    []*routerv1.WatchResponse
}

var places = []fleet.Region{"ams", "iad"}

func (c *client) enter(router map[fleet.Region]*stream, sub watch.Subscriber, now time.Duration) (resumed bool) {
	c.router, c.session, c.sub, c.down = router, watch.NewSession(), sub, nil
	c.session.AddApp("web", at(now))
	c.core.Connected()
	from, bad := position.DecodeAll(c.core.Position([]string{"web"}, 1<<20))
	for _, region := range places {
		c.session.UpdateStatus("web", marks(region, 1, coverage.Live), yes)
		i := slices.IndexFunc(from, func(p position.Position) bool { return p.Region == region })
		if i < 0 {
			router[region].core.Add(sub, "web", at(now))
			continue
		}
		resumed = resumed || from[i].Usable()
		router[region].core.Resume(sub, from[i], at(now))
	}
	return resumed && bad == 0
}

func (c *client) leave(now time.Duration) {
	if c.router != nil {
		for _, region := range places {
			c.router[region].core.Leave(c.sub)
		}
		c.router = nil
		c.core.Lost(at(now).Time())
	}
}

// take sends at most n messages from the session to the client. A client that disconnects
// loses the others.
func (c *client) take(limit, read int, now time.Duration) {
	if c.router == nil {
		return
	}
	for _, region := range places {
		events, _ := c.router[region].core.Drain(nil, c.sub, limit, at(now))
		c.session.Handle(region, events)
	}
	c.down = append(c.down, watch.Responses(c.session.TakeMessages())...)
	for ; read > 0 && len(c.down) > 0; read-- {
		c.core.Step(c.down[0], at(now).Time())
		c.down = c.down[1:]
	}
	if a, ok := c.core.Ready()["web"]; ok {
		c.shown = a
	}
}

// has returns the client's machines with their marks.
func (c *client) has() []string {
	var out []string
	if c.shown != nil {
		for _, e := range c.shown.Endpoints {
			out = append(out, fmt.Sprint(e.Region, "/", e.Machine, " ", e.Addresses, " contested ", e.Contested))
		}
	}
	return out
}

type history struct {
	rng      *rand.Rand
	now      time.Duration
	logs     map[fleet.Region]*[]truth
	gateways map[fleet.Region][]*gateway
	routers  []map[fleet.Region]*stream
	clients  []*client
	nextSub  watch.Subscriber
	resumed  int
}

func newHistory(seed uint64) *history {
	h := &history{rng: rand.New(rand.NewPCG(seed, 11)), logs: map[fleet.Region]*[]truth{}, gateways: map[fleet.Region][]*gateway{}}
	for range 2 {
		h.routers = append(h.routers, map[fleet.Region]*stream{})
	}
	for _, region := range places {
		h.logs[region] = &[]truth{{}}
		for i := range 2 {
			h.gateways[region] = append(h.gateways[region], &gateway{name: fmt.Sprintf("%s-%d", region, i), log: h.logs[region], ready: true})
		}
		for _, r := range h.routers {
			r[region] = &stream{core: watch.NewRegion(region)}
		}
	}
	for range 3 {
		h.clients = append(h.clients, &client{core: core.New("")})
	}
	return h
}

func (h *history) enter(c *client, r int) {
	c.leave(h.now)
	h.nextSub++
	if c.enter(h.routers[r], h.nextSub, h.now) {
		h.resumed++
	}
}

// change makes one change in a region. The epochs of a machine rise across all regions, so
// that the order of the changes decides whether claims in two regions are contested.
func (h *history) change(region fleet.Region) {
	log := h.logs[region]
	next := maps.Clone((*log)[len(*log)-1])
	name := fmt.Sprint("m", h.rng.IntN(2)) // sometimes the same machine in both regions
	if h.rng.IntN(4) > 0 {
		name = fmt.Sprint(region, h.rng.IntN(3))
	}
	if h.rng.IntN(3) == 0 {
		delete(next, name)
	} else {
		next[name] = uint64(1 + h.rng.IntN(3))
	}
	*log = append(*log, next)
}

func (h *history) step() {
	h.now += time.Duration(h.rng.IntN(200)) * time.Millisecond
	region := places[h.rng.IntN(2)]
	g := h.gateways[region][h.rng.IntN(2)]
	r := h.rng.IntN(2)
	s, c := h.routers[r][region], h.clients[h.rng.IntN(3)]
	switch h.rng.IntN(16) {
	case 0:
		h.change(region)
	case 1:
		g.applied = min(g.applied+1+h.rng.IntN(2), len(*h.logs[region])-1)
	case 2:
		if h.rng.IntN(3) == 0 {
			s.core.Lost("cut", at(h.now))
			s.connect(g, h.now)
		}
	case 3:
		if h.rng.IntN(6) == 0 {
			g.ready = !g.ready
			for _, router := range h.routers {
				if router[region].gateway == g {
					router[region].status()
				}
			}
		}
	case 4, 5, 6:
		s.serve()
	case 7, 8, 9:
		s.deliver(1+h.rng.IntN(8), h.now)
	case 10, 11, 12, 13:
		c.take(1+h.rng.IntN(5), h.rng.IntN(12), h.now)
	default:
		if c.router == nil || h.rng.IntN(4) == 0 {
			h.enter(c, r)
		}
	}
}

// settle processes everything that is still on its way.
func (h *history) settle(clients ...*client) {
	for _, region := range places {
		for _, g := range h.gateways[region] {
			g.applied, g.ready = len(*h.logs[region])-1, true
		}
		for _, r := range h.routers {
			if r[region].gateway == nil {
				r[region].connect(h.gateways[region][0], h.now)
			}
			r[region].status()
		}
	}
	for range 12 {
		h.now += 100 * time.Millisecond
		for _, r := range h.routers {
			for _, region := range places {
				r[region].serve()
				r[region].deliver(all, h.now)
				r[region].core.Tick(at(h.now))
			}
		}
		for _, c := range clients {
			c.take(all, all, h.now)
		}
	}
}

// A client that resumes from any position at any time ends up with the same machines as a
// client that starts without any.
func TestWhoResumesEndsUpLikeWhoBeginsAnew(t *testing.T) {
	resumed, continued := 0, uint64(0)
	for seed := range seeded.Range(t, 1500) {
		h := newHistory(seed)
		for range 300 {
			h.step()
		}
		h.settle(h.clients...)
		fresh := &client{core: core.New("")}
		for _, c := range h.clients {
			if c.router == nil {
				h.enter(c, h.rng.IntN(2))
			}
		}
		h.enter(fresh, 0)
		h.settle(append(h.clients, fresh)...)
		n := len((*h.logs["ams"])[len(*h.logs["ams"])-1]) + len((*h.logs["iad"])[len(*h.logs["iad"])-1])
		if len(fresh.has()) != n {
			t.Fatalf("seed %d: a new client has %v, there are %d", seed, fresh.has(), n)
		}
		for i, c := range h.clients {
			if diff := cmp.Diff(fresh.has(), c.has()); diff != "" {
				t.Fatalf("seed %d, client %d: %s", seed, i, diff)
			}
		}
		resumed += h.resumed
		for _, r := range h.routers {
			for _, region := range places {
				continued += r[region].core.Resumes().Resumed
			}
		}
	}
	t.Logf("%d returns with a position, %d apps went on from one", resumed, continued)
	if resumed < 1000 || continued < 1000 {
		t.Error("the histories try too little")
	}
}
