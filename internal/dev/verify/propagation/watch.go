package propagation

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"sync"
	"time"

	globalv1 "github.com/firebreak-dev/firebreak/proto/firebreak/global/v1"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"

	"github.com/zeebo/xxh3"
	"golang.org/x/sync/errgroup"
	"google.golang.org/grpc"

	"github.com/firebreak-dev/firebreak/internal/dev/devfleet"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/host/timing/backoff"
	"github.com/firebreak-dev/firebreak/router/catalog"
)

// client is the name of these watches in the nodes' listings.
const client = "dev"

// Nodes is what the watches need of a fleet.
type Nodes interface {
	Plan() devfleet.Plan
	Region(n devfleet.Node) regionv1.RegionServiceClient
	Global(n devfleet.Node) globalv1.DirectoryServiceClient
	Router(n devfleet.Node) routerv1.RouterServiceClient
}

// WatchConfig names what is watched.
type WatchConfig struct {
	Nodes   Nodes
	Catalog *catalog.Client // run by the caller
	Apps    []fleet.App     // to watch on routers and in the catalog

	// Row is told every row of a daemon's machine that shows at a node of a
	// region. Content differs for every version of a row. Nil for nobody.
	Row func(at devfleet.Place, owner fleet.Worker, id fleet.MachineID, content uint64)
}

// atCatalog is the catalog of this process.
var atCatalog = Observer{Tier: Catalog, Node: client}

// observer is a node as one that sees writes.
func observer(n devfleet.Node) Observer {
	return Observer{Tier: Tier(n.Role), Region: n.Region, Node: n.Name}
}

// Watches watch a fleet as its users do: the table of machines on each region node, the
// directory on each global node, all apps on each router, and a catalog as a proxy embeds
// it. They tell a Tracker what is seen where.
type Watches struct {
	cfg     WatchConfig
	tracker *Tracker

	mu      sync.Mutex
	changed *sync.Cond
	waiting map[Observer]error // watches that have not been complete yet, and why
}

var errNotConnected = errors.New("not connected")

// Watch prepares the watches, and a Tracker for what they see. Run starts them.
func Watch(cfg WatchConfig) (*Watches, *Tracker) {
	w := &Watches{cfg: cfg, waiting: map[Observer]error{atCatalog: errNotConnected}}
	w.changed = sync.NewCond(&w.mu)
	for _, n := range cfg.Nodes.Plan().Nodes {
		w.waiting[observer(n)] = errNotConnected
	}
	w.tracker = New(slices.Collect(maps.Keys(w.waiting)))
	return w, w.tracker
}

// Synced waits until every watch has been complete once.
func (w *Watches) Synced(ctx context.Context) error {
	err := devfleet.WaitFor(ctx, w.changed, func() bool { return len(w.waiting) == 0 })
	if err == nil {
		return nil
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	for o, reason := range w.waiting {
		err = fmt.Errorf("%d watches are not complete, including the watch of %s %s (%w): %w", len(w.waiting), o.Tier, o.Node, reason, err)
		break
	}
	return err
}

// synced notes that a watch is complete, or why it is not.
func (w *Watches) synced(o Observer, err error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if _, ok := w.waiting[o]; ok && err != nil {
		w.waiting[o] = err
		return
	}
	delete(w.waiting, o)
	w.changed.Broadcast()
}

// Run watches until ctx ends. A watch that breaks is made again: a node that does not
// answer is for the self-check to report.
func (w *Watches) Run(ctx context.Context) error {
	g, ctx := errgroup.WithContext(ctx)
	seed := uint64(0)
	keep := func(o Observer, watch func() error) {
		seed++
		pause := backoff.New(backoff.Config{Base: 100 * time.Millisecond, Max: 3 * time.Second}, seed)
		g.Go(func() error {
			for ctx.Err() == nil {
				if err := watch(); err != nil && err != io.EOF {
					w.synced(o, err)
				}
				if backoff.Wait(ctx, pause.Next()) != nil {
					break
				}
			}
			return nil
		})
	}
	for _, n := range w.cfg.Nodes.Plan().Nodes {
		o := observer(n)
		keep(o, func() error {
			switch n.Role {
			case devfleet.Region:
				return w.region(ctx, o, w.cfg.Nodes.Region(n))
			case devfleet.Global:
				return w.global(ctx, o, w.cfg.Nodes.Global(n))
			}
			return w.router(ctx, o, w.cfg.Nodes.Router(n))
		})
	}
	keep(atCatalog, func() error { return w.catalog(ctx, atCatalog) })
	return g.Wait()
}

// follow sends the requests of a watch, and calls each with every event until the watch
// ends.
func follow[Request, Event any](stream grpc.BidiStreamingClient[Request, Event], err error, requests []*Request, each func(*Event)) error {
	for _, req := range requests {
		if err == nil {
			err = stream.Send(req)
		}
	}
	for err == nil {
		var event *Event
		if event, err = stream.Recv(); err == nil {
			each(event)
		}
	}
	return err
}

// region watches the table of machines on one node.
func (w *Watches) region(ctx context.Context, o Observer, c regionv1.RegionServiceClient) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	stream, err := c.Watch(ctx)
	return follow(stream, err, []*regionv1.WatchRequest{
		{Part: &regionv1.WatchRequest_Hello{Hello: &regionv1.WatchHello{Client: client}}},
		{Part: &regionv1.WatchRequest_Add{Add: &regionv1.WatchInterest{Id: 1, What: &regionv1.WatchInterest_Table{Table: "fleet_machines"}}}},
	}, func(ev *regionv1.WatchResponse) {
		if ev.GetSynced() != nil {
			w.synced(o, nil)
		}
		if row := ev.GetRow(); row != nil {
			worker, id, number := parseRow(row)
			if number > 0 && w.cfg.Row != nil {
				w.cfg.Row(devfleet.Place{Region: o.Region, Worker: o.Node}, worker, id, xxh3.HashString(row.Row.String()))
			}
			if number > 0 {
				w.tracker.Seen(o, devfleet.Place{Region: o.Region, Worker: worker}, id, number, time.Now())
			}
		}
	})
}

// parseRow reads what matters of a row of fleet_machines. Number is zero for a
// row that no daemon of ours wrote.
func parseRow(row *regionv1.WatchRow) (worker fleet.Worker, id fleet.MachineID, number uint64) {
	text := func(column string) string {
		i := slices.Index(row.Columns, column)
		if i < 0 || i >= len(row.GetRow().GetValues()) {
			return ""
		}
		return string(row.Row.Values[i].GetText())
	}
	return fleet.Worker(text("worker")), fleet.MachineID(text("id")), Number(text("metadata"))
}

// global watches the directory on one global node.
func (w *Watches) global(ctx context.Context, o Observer, c globalv1.DirectoryServiceClient) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	stream, err := c.Watch(ctx)
	return follow(stream, err, []*globalv1.WatchRequest{{Router: client, Token: 1}}, func(ev *globalv1.WatchResponse) {
		if ev.GetSynced() != nil {
			w.synced(o, nil)
		}
		if e := ev.GetEntry(); e.GetPresence() != nil {
			w.tracker.Listed(o, fleet.Region(e.Region), fleet.App(e.Presence.App), e.Presence.Class > 0, time.Now())
		}
	})
}

// router watches all apps on one router.
func (w *Watches) router(ctx context.Context, o Observer, c routerv1.RouterServiceClient) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	requests := []*routerv1.WatchRequest{{Part: &routerv1.WatchRequest_Hello{Hello: &routerv1.WatchHello{Client: client}}}}
	waiting := map[string]bool{}
	for _, app := range w.cfg.Apps {
		waiting[string(app)] = true
		requests = append(requests, &routerv1.WatchRequest{Part: &routerv1.WatchRequest_AddApp{AddApp: string(app)}})
	}
	if len(waiting) == 0 {
		w.synced(o, nil)
	}
	stream, err := c.Watch(ctx)
	return follow(stream, err, requests, func(ev *routerv1.WatchResponse) {
		if ev.GetAppSynced() != nil && waiting[ev.App] {
			if delete(waiting, ev.App); len(waiting) == 0 {
				w.synced(o, nil)
			}
		}
		if m := ev.GetMachine(); m != nil {
			if number := Number(m.Metadata); number > 0 {
				place := devfleet.Place{Region: fleet.Region(ev.Region), Worker: fleet.Worker(m.Worker)}
				w.tracker.Seen(o, place, fleet.MachineID(m.Id), number, time.Now())
			}
		}
	})
}

// catalog checks at every change of the catalog which awaited machines it shows by now.
func (w *Watches) catalog(ctx context.Context, o Observer) error {
	for _, app := range w.cfg.Apps {
		w.cfg.Catalog.Watch(string(app))
	}
	first := true
	for {
		changed := w.cfg.Catalog.Changed()
		if first && w.catalogComplete() {
			first = false
			w.synced(o, nil)
		}
		w.lookAtCatalog(o)
		select {
		case <-changed:
		case <-ctx.Done():
			return nil
		}
	}
}

func (w *Watches) catalogComplete() bool {
	for _, app := range w.cfg.Apps {
		if _, ok := w.cfg.Catalog.Lookup(string(app)); !ok {
			return false
		}
	}
	return true
}

func (w *Watches) lookAtCatalog(o Observer) {
	now := time.Now()
	for _, write := range w.tracker.Awaited(o) {
		view, _ := w.cfg.Catalog.Lookup(string(write.Machine.App))
		if slices.ContainsFunc(view.Endpoints, func(e catalog.Endpoint) bool { return devfleet.MachineOf(e) == write.Machine }) {
			w.tracker.Seen(o, write.Machine.Place, write.Machine.ID, write.Number, now)
		}
	}
}
