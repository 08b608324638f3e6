package contain

import (
	"fmt"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/claim"
	"github.com/firebreak-dev/firebreak/internal/lab/sim/kernel"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	"github.com/firebreak-dev/firebreak/router/watch"
	"github.com/firebreak-dev/firebreak/router/watch/hub"
	"github.com/firebreak-dev/firebreak/router/watch/packed"
)

// unreadyPatience is how long a router stays with a gateway that is not ready.
const unreadyPatience = 5 * time.Second

// feed is a router's watch of one region.
//
// Both ends of the stream send a packet every lookEvery, even an empty one. So the random delays
// of the network do not depend on the content, and a message about one app moves no other.
type feed struct {
	*hub.Feed
	router *router
	region fleet.Region

	stream   *gatewayWatch // nil while there is none
	life     *kernel.Life  // of the stream
	liveAt   time.Duration // when the stream began, or its gateway was last ready
	attempts int

	unsent []*regionv1.WatchRequest // for the next packet
	apps   map[uint64]fleet.App     // by the id of their interest
}

// gatewayOf returns one of the gateways that the directory has of a region, or nil. Each attempt
// gets the next one.
func (w *world) gatewayOf(region fleet.Region, attempt int) *gateway {
	all := w.Directory(region).Record().Gateways
	if len(all) == 0 {
		return nil
	}
	return w.gateways[all[attempt%len(all)].Node]
}

// tick keeps the stream open, and lets the clients' watches look at the directory.
func (f *feed) tick() {
	w := f.router.world
	f.Update(func(core *watch.Region) {
		if core.Live() {
			f.liveAt = w.Now()
		}
		if f.stream != nil && (f.stream.session.Broken() || w.Now() > f.liveAt+unreadyPatience) {
			f.life.End()
			f.stream = nil
			f.router.streamLost(f.region)
			core.Lost("its watch was lost", w.Instant())
		} else if f.stream == nil {
			f.connect(core)
		}
		core.Tick(w.Instant())
	})
	f.router.hub.DirectoryChanged(f.region, "")
}

func (f *feed) connect(core *watch.Region) {
	w := f.router.world
	f.attempts++
	g := w.gatewayOf(f.region, f.attempts)
	if g == nil || !g.Up() {
		core.Lost("no gateway answers", w.Instant())
		return
	}
	life := &kernel.Life{}
	s := &gatewayWatch{gateway: g, interests: map[uint64]*interest{}, session: w.Net.Session(f.router.name, string(g.Name), life, g.Life, "watch")}
	s.deliver = func(messages []*regionv1.WatchResponse) {
		cost := len(messages)
		if f.router.forEdges {
			cost = 1 // the number of messages may differ
		}
		w.serve(f.router.name, f.region, cost, func() {
			if f.stream == s {
				f.receive(messages)
			}
		})
	}
	f.stream, f.life, f.liveAt = s, life, w.Now()
	core.Connected()
	s.session.Send(false, s.look)
	f.unsent = nil
	f.sendPacket()
}

// receive passes messages of the gateway to the core.
func (f *feed) receive(messages []*regionv1.WatchResponse) {
	w := f.router.world
	for _, msg := range messages {
		if f.region == faulted {
			f.measure(msg)
		} else {
			f.recordResponse(msg)
		}
		f.Update(func(core *watch.Region) { w.Fail(core.Handle(f.mutate(msg), packed.None, w.Instant())) })
	}
}

func (f *feed) measure(msg *regionv1.WatchResponse) {
	w := f.router.world
	switch e := msg.GetEvent().(type) {
	case *regionv1.WatchResponse_Machine:
		w.count(routerRows, 1)
		w.touch(atRouters, f.router.name, encode(e.Machine))
	case *regionv1.WatchResponse_Gone:
		if !e.Gone.GetEnded() {
			w.count(routerGone, 1)
		}
		w.touch(atRouters, f.router.name, encode(e.Gone))
	case *regionv1.WatchResponse_Status:
		w.touch(atRouters, f.router.name, encode(e.Status))
	}
}

// mutate returns a message as a mutant reads it.
func (f *feed) mutate(msg *regionv1.WatchResponse) *regionv1.WatchResponse {
	switch w := f.router.world; {
	case w.mutant == sharedSequence && msg.GetWorkerPosition() != nil:
		f.router.sequence++
		msg = proto.CloneOf(msg)
		msg.WorkerPosition = claim.Position{Boot: 1, Sequence: f.router.sequence}.Proto()
	case w.mutant == foreignClaimHides && msg.GetMachine() != nil: // as if every row named the foreign worker
		msg = proto.CloneOf(msg)
		msg.GetMachine().MovedTo = claim.Location{Region: faulted, Worker: fleet.Worker(w.Nodes(faulted)[0].Name)}.String()
	}
	return msg
}

// takeRequests queues the core's requests for the next packet.
func (f *feed) takeRequests() {
	if f.stream == nil {
		return
	}
	f.Read(func(core *watch.Region) {
		for _, req := range core.TakeRequests() {
			f.unsent = append(f.unsent, req)
			if f.region == observed {
				f.recordRequest(req)
			}
		}
	})
}

// sendPacket sends the queued requests, now and until the stream ends.
func (f *feed) sendPacket() {
	s := f.stream
	requests := f.unsent
	f.unsent = nil
	s.session.Send(false, func() {
		for _, req := range requests {
			s.request(req)
		}
	})
	s.world.After(lookEvery, f.life, f.sendPacket)
}

// recordRequest records a request of the router. It leaves out the id of the interest,
// because all apps share that sequence.
func (f *feed) recordRequest(req *regionv1.WatchRequest) {
	if f.router.forEdges && req.GetAdd() == nil {
		return // see "What crosses regions"
	}
	app := f.apps[req.GetRemove()]
	what := "ends its watch of"
	add := proto.CloneOf(req.GetAdd())
	if add != nil {
		app = fleet.App(add.GetApp())
		what = "watches"
		f.apps[add.GetId()] = app
		add.Id = 0
	}
	f.record(atGateways, app, what, add)
}

// recordResponse is recordRequest for a message of the gateway.
func (f *feed) recordResponse(msg *regionv1.WatchResponse) {
	app := f.apps[msg.GetInterest()]
	msg = proto.CloneOf(msg)
	msg.Interest = 0
	f.record(atRouters, app, "receives for", msg)
}

// record leaves out the apps that only the faulted region has. For a proxy that watches all apps, a router asks
// every region about a new one, unless that region has confirmed its own list, and about one that has ended.
func (f *feed) record(s stream, app fleet.App, what string, m proto.Message) {
	if f.router.forEdges && app != "" && (app == "only-r0" || !slices.Contains(apps, app)) {
		return
	}
	f.router.world.noteMessage(s, observed, f.router.name, fmt.Sprintf("%s %q at %s", what, app, f.stream.Name), m)
}
