package fleetbench

import (
	"context"
	"errors"
	"fmt"

	"github.com/firebreak-dev/firebreak/internal/dev/devfleet"
	"github.com/firebreak-dev/firebreak/internal/dev/load/openloop"
	"github.com/firebreak-dev/firebreak/internal/dev/real"
	"github.com/firebreak-dev/firebreak/internal/lab/bench"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
	"github.com/firebreak-dev/firebreak/router/catalog"
)

// tiers are the places that an update comes to, in this order.
var tiers = [...]string{"worker", "region", "router", "edge"}

func path(ctx context.Context, r *bench.Run) error {
	f, err := start(ctx, r, real.Config{Spec: oneRegion(3)})
	if err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	nodes, router := f.Plan().In("iad"), f.Plan().Of(devfleet.Router)[0]
	u := &updater{worker: f.Daemon(nodes[2]), apps: 1, places: make([]arrivals, len(tiers))}
	for i, n := range []devfleet.Node{nodes[2], nodes[0]} { // the worker's own node, and a gateway
		stream, err := watchApps(ctx, f.Region(n), 1)
		if err != nil {
			return err
		}
		go follow(&u.places[i], stream.Recv)
	}
	stream, err := f.Router(router).Watch(ctx)
	if err != nil {
		return err
	}
	hello := &routerv1.WatchRequest{Part: &routerv1.WatchRequest_Hello{
		Hello: &routerv1.WatchHello{Client: "bench", Newest: true},
	}}
	app := &routerv1.WatchRequest{Part: &routerv1.WatchRequest_AddApp{AddApp: appName(0)}}
	if err := errors.Join(stream.Send(hello), stream.Send(app)); err != nil {
		return err
	}
	go follow(&u.places[2], stream.Recv)
	edge, err := catalog.New(catalog.Config{Routers: []string{router.GRPC}, TLS: f.EdgeTLS(), Client: "bench"})
	if err != nil {
		return err
	}
	go edge.Run(ctx)
	go u.places[3].followCatalog(ctx, edge)
	if _, err := edge.Wait(ctx, appName(0)); err != nil {
		return err
	}
	if _, err := u.update(ctx); err != nil {
		return err
	}
	for _, c := range []struct {
		name string
		rate float64
	}{{"idle", 10}, {"100 updates/s", 100}} {
		all, err := u.latencies(ctx, c.rate)
		if err != nil {
			return fmt.Errorf("%s: %w", c.name, err)
		}
		r.Latency(c.name, all[len(tiers)-1], bench.AtMost(2), bench.AtMost(15))
		before, detail := 0.0, ""
		for i, name := range tiers {
			at := max(before, openloop.Quantile(all[i], 0.5))
			detail += fmt.Sprintf(", %s %.2f ms", name, at-before)
			before = at
		}
		r.Note("%s, each tier's share of the median: %s", c.name, detail[2:])
	}
	return nil
}

// followCatalog reports the machines of a catalog.
func (a *arrivals) followCatalog(ctx context.Context, c *catalog.Client) {
	for ctx.Err() == nil {
		changed := c.Changed()
		view, _ := c.Lookup(appName(0))
		for _, e := range view.Endpoints {
			a.show(e.Addresses)
		}
		select {
		case <-changed:
		case <-ctx.Done():
		}
	}
}
