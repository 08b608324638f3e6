package contain

import (
	"fmt"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/claim"
	"github.com/firebreak-dev/firebreak/internal/lab/sim/kernel"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	"github.com/firebreak-dev/firebreak/router/hub"
	"github.com/firebreak-dev/firebreak/router/position"
	"github.com/firebreak-dev/firebreak/router/watch"
)

// unreadyPatience is how long a router stays with a gateway that is not ready.
const unreadyPatience = 5 * time.Second

// feed is a router's watch of one region. The streams of a router with canaries are not compared:
// all regions share the canaries, and these decide when the watch of an empty app ends.
type feed struct {
	*hub.Feed
	router *router
	region fleet.Region

	stream   *gatewayWatch // nil while there is none
	life     *kernel.Life  // of the stream
	liveAt   time.Duration // when the stream began, or its gateway was last ready
	attempts int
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
		w.serve(f.router.name, f.region, len(messages), func() {
			if f.stream == s {
				f.receive(messages)
			}
		})
	}
	f.stream, f.life, f.liveAt = s, life, w.Now()
	core.Connected(position.GatewayHash(fleet.Worker(g.Name)), w.Instant())
	s.session.Send(false, s.look)
}

// receive passes messages of the gateway to the core.
func (f *feed) receive(messages []*regionv1.WatchResponse) {
	w := f.router.world
	for _, msg := range messages {
		if f.region == faulted {
			f.measure(msg)
		} else if !f.router.useCanaries {
			w.noteMessage(atRouters, f.region, f.router.name, "receives", msg)
		}
		f.Update(func(core *watch.Region) { w.Fail(core.Handle(f.mutate(msg), w.Instant())) })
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
	case w.mutant == sharedSequence && msg.GetPosition() != nil:
		f.router.sequence++
		msg = proto.CloneOf(msg)
		msg.Position = fmt.Append(nil, f.router.sequence)
	case w.mutant == foreignClaimHides && msg.GetMachine() != nil: // as if every row named the foreign worker
		msg = proto.CloneOf(msg)
		msg.GetMachine().MovedTo = claim.Location{Region: faulted, Worker: fleet.Worker(w.Nodes(faulted)[0].Name)}.String()
	}
	return msg
}

// sendRequests sends the core's requests to the gateway.
func (f *feed) sendRequests() {
	s := f.stream
	if s == nil {
		return
	}
	f.Read(func(core *watch.Region) {
		for _, req := range core.TakeRequests() {
			s.session.Send(false, func() {
				if !f.router.useCanaries {
					s.world.noteMessage(atGateways, s.region, string(s.Name), "is asked by "+f.router.name, req)
				}
				s.request(req)
			})
		}
	})
}
