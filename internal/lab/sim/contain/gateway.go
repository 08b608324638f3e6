package contain

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/claim"
	"github.com/firebreak-dev/firebreak/internal/fleet/coverage"
	"github.com/firebreak-dev/firebreak/internal/lab/sim"
	"github.com/firebreak-dev/firebreak/internal/lab/sim/kernel"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	"github.com/firebreak-dev/firebreak/region/machine"
	"github.com/firebreak-dev/firebreak/region/table"
	"github.com/firebreak-dev/firebreak/router/follow"
)

const (
	lookEvery   = 50 * ms // a gateway looks for changes so often
	statusEvery = 2 * time.Second
)

// gateway answers watches and questions from the store of a node. It stands in for packages
// region/watch and region/internal/api/machinequery, which have goroutines and SQL.
type gateway struct {
	*sim.Node
	world  *world
	region fleet.Region

	seen      uint64 // Changes of the node when the fields below were read
	all       []table.Machine
	claims    map[fleet.App]claims
	positions follow.Positions // by worker; never modified
	withheld  uint64
	endedAt   map[fleet.App]time.Duration // when the app last lost a claim
}

// claims are the machines of an app that have not ended, by worker and id. They are never modified.
type claims map[string]*shown

type shown struct {
	*regionv1.Machine
	verdict claim.Verdict
	encoded string
}

// rows returns all rows of machines, or none if the node is down.
func (g *gateway) rows() []table.Machine {
	if !g.Up() {
		return nil
	}
	g.read()
	return g.all
}

// read reads the store if it may have changed.
func (g *gateway) read() {
	if g.seen == g.Changes() {
		return
	}
	g.seen, g.all, g.withheld = g.Changes(), g.Machines(), uint64(len(g.Withheld()))
	g.positions = follow.Positions{}
	for worker, at := range g.Shards[0].Store.Received().Nodes { // in any order
		g.positions[fleet.Worker(worker)] = claim.Position{Boot: at.Incarnation.Boot, Sequence: uint64(at.Sequence)}
	}
	byID := map[fleet.MachineID][]claim.Row{}
	for _, m := range g.all {
		byID[m.ID] = append(byID[m.ID], m.Claim(g.region))
	}
	before := g.claims
	g.claims = map[fleet.App]claims{}
	for _, m := range g.all {
		for _, v := range claim.Resolve(byID[m.ID]) {
			if v.Row.Location.Worker != m.Worker || !v.Row.IsClaim() {
				continue
			}
			if g.claims[m.App] == nil {
				g.claims[m.App] = claims{}
			}
			key := string(m.Worker) + "/" + string(m.ID)
			c := before[m.App][key]
			if c == nil || c.verdict != v || c.GetImage() != m.Image { // nothing else of a row ever changes
				p := machine.ToProto(m, v, machine.Facts{})
				p.Metadata = fmt.Sprintf(`{"image":%q}`, m.Image) // a catalog can keep this, so each version shows there
				c = &shown{p, v, encode(p)}
			}
			g.claims[m.App][key] = c
		}
	}
	for app, was := range before {
		if len(g.claims[app]) < len(was) {
			g.endedAt[app] = g.world.Now()
		}
	}
}

// part returns the coverage that the gateway gives its own answers.
func (g *gateway) part() coverage.Part {
	p := coverage.Part{Region: g.region, State: coverage.Stale, Withheld: g.withheld}
	if g.Ready() {
		p.State = coverage.Live
	}
	return p
}

// gatewayWatch is the stream of one router at a gateway.
type gatewayWatch struct {
	*gateway
	session   *kernel.Session
	deliver   func([]*regionv1.WatchResponse) // at the router
	interests map[uint64]*interest
	told      coverage.Part
	toldAt    time.Duration
	looked    uint64 // Changes of the node at the last look
}

type interest struct {
	app    fleet.App
	told   claims
	synced bool
}

func (s *gatewayWatch) request(req *regionv1.WatchRequest) {
	delete(s.interests, req.GetRemove())
	if add := req.GetAdd(); add != nil {
		s.interests[add.GetId()] = &interest{app: fleet.App(add.GetApp())}
		s.looked = 0
	}
}

// look sends the gateway's status if it is due, and the changes of all interests.
func (s *gatewayWatch) look() {
	w := s.world
	if s.session.Broken() {
		return
	}
	s.read()
	var out []*regionv1.WatchResponse
	if p := s.part(); p != s.told || w.Now() >= s.toldAt+statusEvery {
		s.told, s.toldAt = p, w.Now()
		out = append(out, &regionv1.WatchResponse{Event: &regionv1.WatchResponse_Status{Status: &regionv1.WatchStatus{Coverage: p.Proto()}}})
	}
	if s.looked != s.seen && w.Now() < w.end() {
		s.looked = s.seen
		for _, id := range slices.Sorted(maps.Keys(s.interests)) {
			out = append(out, s.changes(id)...)
		}
	}
	s.session.Send(true, func() { s.deliver(out) })
	w.After(lookEvery, nil, s.look)
}

// changes returns the messages that bring an interest up to date.
func (s *gatewayWatch) changes(id uint64) (out []*regionv1.WatchResponse) {
	it := s.interests[id]
	now := s.claims[it.app]
	if it.synced && maps.Equal(now, it.told) {
		return nil
	}
	if !it.synced {
		out = append(out, &regionv1.WatchResponse{Event: &regionv1.WatchResponse_Snapshot{Snapshot: &regionv1.WatchSnapshot{}}})
	}
	out = append(out, s.difference(it.told, now)...)
	if !it.synced {
		out = append(out, &regionv1.WatchResponse{Event: &regionv1.WatchResponse_Synced{Synced: &regionv1.WatchSynced{}}})
	}
	it.told, it.synced = now, true
	for _, msg := range out {
		msg.Interest = id
	}
	return out
}

// difference returns the messages that turn the claims that a client has into the present ones.
func (g *gateway) difference(had, now claims) (out []*regionv1.WatchResponse) {
	for _, key := range slices.Sorted(maps.Keys(now)) {
		if m := now[key]; had[key] == nil || had[key].encoded != m.encoded {
			event := &regionv1.WatchResponse_Machine{Machine: m.Machine}
			out = append(out, &regionv1.WatchResponse{Event: event, WorkerPosition: g.positions[fleet.Worker(m.GetWorker())].Proto()})
		}
	}
	for _, key := range slices.Sorted(maps.Keys(had)) {
		if m := had[key]; now[key] == nil {
			event := &regionv1.WatchResponse_Gone{Gone: &regionv1.MachineGone{Worker: m.GetWorker(), Id: m.GetId(), Ended: g.hasEnded(m)}}
			out = append(out, &regionv1.WatchResponse{Event: event, WorkerPosition: g.positions[fleet.Worker(m.GetWorker())].Proto()})
		}
	}
	return out
}

// hasEnded reports whether the owner of a claim has ended it. Otherwise its row has vanished.
func (g *gateway) hasEnded(c *shown) bool {
	return slices.ContainsFunc(g.all, func(m table.Machine) bool {
		return string(m.ID) == c.GetId() && string(m.Worker) == c.GetWorker()
	})
}

func keysOfBoth[K cmp.Ordered, A, B any](a map[K]A, b map[K]B) []K {
	keys := slices.AppendSeq(slices.Collect(maps.Keys(a)), maps.Keys(b))
	slices.Sort(keys)
	return slices.Compact(keys)
}
