package canarysim

import (
	"maps"
	"slices"
	"strconv"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/endpoint"
	"github.com/firebreak-dev/firebreak/internal/lab/sim/kernel"
	clusterv1 "github.com/firebreak-dev/firebreak/proto/firebreak/cluster/v1"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	"github.com/firebreak-dev/firebreak/router/watch"
	"github.com/firebreak-dev/firebreak/router/watch/canary"
)

// change is one write of a row. A machine is nil if it does not exist.
type change struct {
	row           canary.Row
	before, after *regionv1.Machine
	at            time.Duration
}

// region is a gateway that answers watches.
type region struct {
	world   *world
	name    fleet.Region
	delay   time.Duration // to and from the routers
	log     []change      // a position is a length
	gateway uint64        // a router that meets another gateway gets snapshots
	streams []*stream
}

// stream is the watch of one router.
type stream struct {
	region *region
	router *routerLife
	life   *kernel.Life
	lane   lane
	apps   map[uint64]fleet.App
	told   map[uint64]int // position of each interest
}

func (r *region) open(l *routerLife) {
	s := &stream{region: r, router: l, life: &kernel.Life{}, apps: map[uint64]fleet.App{}, told: map[uint64]int{}}
	r.streams, l.streams[r.name] = append(r.streams, s), s
	s.heartbeat()
	s.update(func(core *watch.Region) { core.Connected(r.gateway+1, r.world.instant()) })
}

func (s *stream) update(fn func(*watch.Region)) {
	s.router.checkProtection()
	s.router.feeds[s.region.name].Update(fn)
}

func (s *stream) close() {
	s.life.End()
	s.region.streams = slices.DeleteFunc(s.region.streams, func(o *stream) bool { return o == s })
	delete(s.router.streams, s.region.name)
}

// reconnect ends all streams for some time. They come back at another gateway.
func (r *region) reconnect(after time.Duration) {
	r.gateway++
	for _, s := range slices.Clone(r.streams) {
		s.close()
		s.update(func(core *watch.Region) { core.Lost("the gateway is gone", r.world.instant()) })
		r.world.After(after, s.router.life, func() { r.open(s.router) })
	}
}

func (s *stream) heartbeat() {
	live := &clusterv1.Coverage{State: clusterv1.CoverageState_COVERAGE_STATE_LIVE}
	s.send(&regionv1.WatchResponse{Event: &regionv1.WatchResponse_Status{Status: &regionv1.WatchStatus{Coverage: live}}})
	s.region.world.After(time.Second, s.life, s.heartbeat)
}

func (s *stream) send(msg *regionv1.WatchResponse) {
	w := s.region.world
	if w.outside.cutOffHome {
		return
	}
	s.lane.send(w, s.region.delay, s.life, func() {
		s.update(func(core *watch.Region) { w.Fail(core.Handle(msg, w.instant())) })
	})
}

func (s *stream) request(req *regionv1.WatchRequest) {
	delete(s.apps, req.GetRemove())
	add := req.GetAdd()
	if add == nil {
		return
	}
	s.apps[add.GetId()] = fleet.App(add.GetApp())
	from, err := strconv.Atoi(string(add.GetPosition()))
	if err != nil {
		s.send(&regionv1.WatchResponse{Interest: add.GetId(), Event: &regionv1.WatchResponse_Snapshot{Snapshot: &regionv1.WatchSnapshot{}}})
	}
	s.told[add.GetId()] = from
	s.tell(add.GetId(), true)
}

func (s *stream) tellAll() {
	for _, id := range slices.Sorted(maps.Keys(s.apps)) {
		s.tell(id, false)
	}
}

// tell sends the changes of an interest's app.
func (s *stream) tell(id uint64, synced bool) {
	at, app := len(s.region.log), s.apps[id]
	was, is := map[canary.Row]*regionv1.Machine{}, map[canary.Row]*regionv1.Machine{}
	for _, c := range s.region.log[s.told[id]:] {
		if c.row.App != app {
			continue
		}
		if _, again := was[c.row]; !again {
			was[c.row] = c.before
		}
		is[c.row] = c.after
	}
	var out []*regionv1.WatchResponse
	for _, row := range sortedRows(is) {
		switch {
		case is[row] == was[row]:
		case is[row] == nil:
			gone := &regionv1.MachineGone{Worker: string(row.Worker), Id: string(row.ID), Ended: true}
			out = append(out, &regionv1.WatchResponse{Event: &regionv1.WatchResponse_Gone{Gone: gone}})
		default:
			out = append(out, &regionv1.WatchResponse{Event: &regionv1.WatchResponse_Machine{Machine: is[row]}})
		}
	}
	endpoint.ServingFirst(out, func(e *regionv1.WatchResponse) bool { return endpoint.Serves(e.GetMachine()) })
	if synced {
		out = append(out, &regionv1.WatchResponse{Event: &regionv1.WatchResponse_Synced{Synced: &regionv1.WatchSynced{}}})
	}
	s.told[id] = at
	for i, msg := range out {
		msg.WorkerPosition = positionAt(at).Proto()
		if msg.Interest = id; i == len(out)-1 {
			msg.Position = []byte(strconv.Itoa(at))
		}
		s.send(msg)
	}
}
