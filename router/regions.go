package router

import (
	"context"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/zeebo/xxh3"
	"golang.org/x/sync/errgroup"
	"google.golang.org/grpc"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/claim"
	"github.com/firebreak-dev/firebreak/internal/fleet/instant"
	"github.com/firebreak-dev/firebreak/internal/fleet/presence"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	"github.com/firebreak-dev/firebreak/router/watch"
	"github.com/firebreak-dev/firebreak/router/watch/hub"
	"github.com/firebreak-dev/firebreak/router/watch/packed"
	"github.com/firebreak-dev/firebreak/router/watch/transit"
)

// denialCheckEvery is how often connections are compared with the control file.
const denialCheckEvery = time.Second

// regions holds the client and the watch of each region. Safe for concurrent use.
type regions struct {
	// Set by New, then constant.
	self    fleet.Worker
	dial    func(addr string, region fleet.Region) (*grpc.ClientConn, error)
	record  func(fleet.Region) presence.Region
	denied  func(record.Node) bool // reports whether the control file denies a gateway
	now     func() instant.Instant
	hub     *hub.Hub
	log     *slog.Logger
	metrics *metrics
	started chan *regionWatch // watches for run to start; unbuffered, as run receives at once
	stopped chan struct{}     // closed when run ends

	transit transit.Meter

	mu        sync.Mutex // guards the fields below; held only briefly
	clients   map[fleet.Region]*regionClient
	watches   map[fleet.Region]*regionWatch
	lastKnown map[fleet.Region][]watch.LastKnown // last known machines from the previous run, of regions whose watch has not started yet
}

// newRegions initializes r, whose constant fields are set.
func newRegions(r *regions) *regions {
	r.started, r.stopped = make(chan *regionWatch), make(chan struct{})
	if r.lastKnown == nil {
		r.lastKnown = map[fleet.Region][]watch.LastKnown{}
	}
	r.clients, r.watches = map[fleet.Region]*regionClient{}, map[fleet.Region]*regionWatch{}
	return r
}

// run runs the regions' watches as they are started, until ctx ends.
func (r *regions) run(ctx context.Context) error {
	defer r.closeAll()
	g, ctx := errgroup.WithContext(ctx)
	defer close(r.stopped)
	t := time.NewTicker(denialCheckEvery)
	defer t.Stop()
	for {
		select {
		case <-t.C:
			r.closeDenied()
		case h := <-r.started:
			g.Go(func() error { return h.run(ctx) })
		case <-ctx.Done():
			return g.Wait()
		}
	}
}

// allowed returns a region's record without the denied gateways.
func (r *regions) allowed(rec presence.Region) presence.Region {
	rec.Gateways = slices.DeleteFunc(slices.Clone(rec.Gateways), func(g presence.Gateway) bool { return r.denied(record.Node(g.Node)) })
	return rec
}

// closeDenied closes connections to gateways that have been denied since. Their requests
// and watches move to other gateways.
func (r *regions) closeDenied() {
	r.mu.Lock()
	clients := slices.Collect(maps.Values(r.clients))
	r.mu.Unlock()
	for _, c := range clients {
		if all := r.record(c.name).Gateways; len(r.allowed(presence.Region{Gateways: all}).Gateways) < len(all) {
			c.closeOthers(c.record().Gateways)
		}
	}
}

// client returns the client of a region.
func (r *regions) client(name fleet.Region) *regionClient {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.clientLocked(name)
}

func (r *regions) clientLocked(name fleet.Region) *regionClient {
	c := r.clients[name]
	if c == nil {
		c = newRegionClient(&regionClient{
			name: name, self: string(r.self), now: r.now, log: r.log, metrics: r.metrics,
			dial:   func(addr string) (*grpc.ClientConn, error) { return r.dial(addr, name) },
			record: func() presence.Region { return r.allowed(r.record(name)) },
		})
		r.clients[name] = c
	}
	return c
}

// watch returns the watch of a region and starts it if it is new.
func (r *regions) watch(name fleet.Region) *regionWatch {
	r.mu.Lock()
	h, ok := r.watches[name]
	if !ok {
		h = newRegionWatch(name, r.clientLocked(name), r.hub, r.lastKnown[name], &r.transit)
		delete(r.lastKnown, name)
		r.watches[name] = h
	}
	r.mu.Unlock()
	if !ok {
		select {
		case r.started <- h:
		case <-r.stopped:
		}
	}
	return h
}

// allLastKnown returns the last known machines of every region, to be saved for the next
// start.
func (r *regions) allLastKnown() map[fleet.Region][]watch.LastKnown {
	r.mu.Lock()
	out := maps.Clone(r.lastKnown)
	watches := slices.Collect(maps.Values(r.watches))
	r.mu.Unlock()
	for _, h := range watches {
		out[h.name] = h.lastKnown()
	}
	return out
}

// runningTwice returns the current and started machines of the watched apps, by region, whose id
// may occur more than once. Regions whose watch is not live have none. It decodes no other machine.
func (r *regions) runningTwice() map[fleet.Region][]*regionv1.Machine {
	r.mu.Lock()
	watches := slices.Collect(maps.Values(r.watches))
	r.mu.Unlock()
	if len(watches) < 2 {
		return nil
	}
	twice := repeatedIDs(watches)
	if len(twice) == 0 {
		return nil
	}
	out := map[fleet.Region][]*regionv1.Machine{}
	for _, h := range watches {
		h.eachLiveMachine(func(p packed.Machine) {
			if !twice[hashID(p)] {
				return
			}
			if m := p.Unpack(); m.GetCurrent() && claim.StateOf(m) == claim.Started {
				out[h.name] = append(out[h.name], m)
			}
		})
	}
	return out
}

// repeatedIDs returns the hashes of the ids that several machines have.
func repeatedIDs(watches []*regionWatch) map[uint64]bool {
	var all []uint64
	for _, h := range watches {
		h.eachLiveMachine(func(m packed.Machine) { all = append(all, hashID(m)) })
	}
	slices.Sort(all)
	twice := map[uint64]bool{}
	for i := 1; i < len(all); i++ {
		if all[i] == all[i-1] {
			twice[all[i]] = true
		}
	}
	return twice
}

func hashID(m packed.Machine) uint64 {
	_, id := m.Name()
	return xxh3.HashString(string(id))
}

func (r *regions) closeAll() {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, c := range r.clients {
		c.close()
	}
}
