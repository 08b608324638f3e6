package fleetbench

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/lab"
	"github.com/firebreak-dev/firebreak/internal/lab/bench"
	"github.com/firebreak-dev/firebreak/internal/lab/real"
	"github.com/firebreak-dev/firebreak/internal/lab/worker"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
	"github.com/firebreak-dev/firebreak/router/catalog"
)

// All edges watch one app. They share the other apps in groups: if each edge watched all of them,
// 1,000 updates a second would need more than two cores, with canaries or without.
const (
	audienceEdges = 30 // at most 32, the bits of flight.missing
	audienceApps  = 1000
	sharedApp     = audienceApps // the number of the app that all edges watch
	edgeGroups    = 5
)

func watches(edge, app int) bool { return app == sharedApp || app%edgeGroups == edge%edgeGroups }

// audience is a fleet of one worker, whose router many edges watch. The edges are catalogs in
// this process, each with a certificate of its own. Every app has one machine.
type audience struct {
	processes
	canaries bool

	stop    context.CancelFunc
	running errgroup.Group
	updates atomic.Int64
	flights sync.Map // *flight by the address that an update gave its machine
}

// flight is an update that some edges do not show yet.
type flight struct {
	missing atomic.Uint32  // a bit for each of these edges
	arrived chan time.Time // of size 1: when the last edge showed it
}

func openAudience(ctx context.Context, r *bench.Run, canaries bool) (*audience, error) {
	spec := lab.Spec{Regions: []fleet.Region{"iad"}, Workers: 1, Globals: 1, Routers: 1}
	f, err := open(ctx, r, real.Config{Spec: spec, NoCanary: !canaries})
	return &audience{processes: f, canaries: canaries, stop: func() {}}, err
}

func (a *audience) close() error {
	a.stop()
	return errors.Join(a.running.Wait(), a.Close())
}

func (a *audience) router() lab.Node { return a.Plan().Of(lab.Router)[0] }

// start starts the fleet and the edges, and returns once the edges show all machines.
func (a *audience) start(ctx context.Context) error {
	ctx, a.stop = context.WithCancel(ctx)
	if err := a.StartAll(ctx); err != nil {
		return err
	}
	for i := range audienceEdges {
		if err := a.startEdge(ctx, i); err != nil {
			return err
		}
	}
	if _, err := a.update(ctx, 0, audienceApps); err != nil {
		return err
	}
	if _, err := a.update(ctx, sharedApp, 1); err != nil {
		return err
	}
	list, err := a.Router(a.router()).ListCanaries(ctx, &routerv1.ListCanariesRequest{})
	if err == nil && (list.GetOff() == a.canaries || a.canaries && len(list.GetCanaries()) != audienceEdges) {
		err = fmt.Errorf("the router lists %d canaries, and off is %t", len(list.GetCanaries()), list.GetOff())
	}
	return err
}

// startEdge starts a catalog whose check is one HTTP request to a port of its own.
func (a *audience) startEdge(ctx context.Context, i int) error {
	name := fmt.Sprint("edge-", i+1)
	tls, err := a.ProxyTLS(name)
	if err != nil {
		return err
	}
	lis, err := new(net.ListenConfig).Listen(ctx, "tcp", "127.0.0.1:0")
	if err != nil {
		return err
	}
	a.running.Go(func() error {
		return worker.Serve(ctx, &http.Server{Handler: http.HandlerFunc(func(http.ResponseWriter, *http.Request) {})}, lis)
	})
	self := &http.Transport{}
	c, err := catalog.New(catalog.Config{Routers: []string{a.router().GRPC}, TLS: tls, Client: name, Alive: func(ctx context.Context) error {
		req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+lis.Addr().String(), nil)
		if err != nil {
			return err
		}
		resp, err := self.RoundTrip(req)
		if err != nil {
			return err
		}
		return resp.Body.Close()
	}})
	if err != nil {
		return err
	}
	for app := range sharedApp + 1 {
		if watches(i, app) {
			c.Watch(appName(app))
		}
	}
	a.running.Go(func() error { return c.Run(ctx) })
	a.running.Go(func() error { a.follow(ctx, c, 1<<i); return nil })
	return nil
}

// follow clears a catalog's bit in the updates that it shows.
func (a *audience) follow(ctx context.Context, c *catalog.Client, bit uint32) {
	for cursor := catalog.Cursor(0); ctx.Err() == nil; {
		changed := c.Changed()
		apps, all, next := c.ChangedApps(cursor)
		if cursor = next; all {
			apps = c.Apps()
		}
		for _, app := range apps {
			view, _ := c.Lookup(app)
			for _, e := range view.Endpoints {
				a.show(e.Addresses[0], bit)
			}
		}
		select {
		case <-changed:
		case <-ctx.Done():
		}
	}
}

func (a *audience) show(address string, bit uint32) {
	if v, ok := a.flights.Load(address); ok {
		if f := v.(*flight); f.missing.And(^bit) == bit {
			a.flights.Delete(address)
			f.arrived <- time.Now()
		}
	}
}

// update gives the machines of some consecutive apps new addresses, in one write. It returns when
// the last edge showed the last of them.
func (a *audience) update(ctx context.Context, first, apps int) (last time.Time, err error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	var machines []*regionv1.Machine
	var flights []*flight
	for app := first; app < first+apps; app++ {
		m, f := machineOf(appName(app), fmt.Sprint("m", app), a.updates.Add(1)), &flight{arrived: make(chan time.Time, 1)}
		for edge := range audienceEdges {
			if watches(edge, app) {
				f.missing.Or(1 << edge)
			}
		}
		a.flights.Store(m.Addresses[0], f)
		machines, flights = append(machines, m), append(flights, f)
	}
	if err := publish(ctx, a.Daemon(a.Plan().In("iad")[0]), machines...); err != nil {
		return last, err
	}
	for _, f := range flights {
		select {
		case at := <-f.arrived:
			if at.After(last) {
				last = at
			}
		case <-ctx.Done():
			return last, fmt.Errorf("an update did not reach all edges: %w", ctx.Err())
		}
	}
	return last, nil
}

// falls returns how often a canary was late, failed or was gone.
func (a *audience) falls(ctx context.Context) (float64, error) {
	const name = "firebreak_router_canary_falls_total"
	metrics, err := a.Metrics(ctx, a.router())
	n, ok := metrics[name]
	if err == nil && !ok {
		err = errors.New("the router has no metric " + name)
	}
	return n, err
}
