// Package resolver lets a grpc-go client call an app by its name:
//
//	conn, err := grpc.NewClient("firebreak:///orders", grpc.WithResolvers(resolver.New(c)), credentials)
//
// c is a running catalog. The client gets the catalog's guarantees: it keeps every endpoint
// while routers and regions are down. With catalog.Config.Home, calls stay in that region while it is
// healthy. The package needs neither SQLite nor cgo.
//
// The target firebreak:///APP uses each machine's service "grpc", else its port without a
// name, else its service "http". firebreak:///APP/SERVICE names another one. A port, as in
// firebreak:///APP:8080, is ignored: each machine has its own. firebreak:///APP+TAG and
// firebreak:///APP+TAG/SERVICE use only the machines with a tag.
//
// Calls are spread over the best machines to which a connection is open: healthy ones before
// suspect ones, near ones before far ones. Equally good machines share the calls by their
// weights. The resolver selects this policy by a service config. To use another one, or a
// service config of your own, add grpc.WithDisableServiceConfig; a service config can name the
// policy as Policy.
//
// The exported API of this package stays backward compatible.
package resolver

import (
	"context"
	"fmt"
	"math"
	"net/netip"
	"slices"
	"time"

	"google.golang.org/grpc/attributes"
	"google.golang.org/grpc/resolver"

	"github.com/firebreak-dev/firebreak/internal/fleet/endpoint"
	"github.com/firebreak-dev/firebreak/router/catalog"
	"github.com/firebreak-dev/firebreak/router/edge/backend"
)

// Scheme is the scheme of targets.
const Scheme = "firebreak"

// firstAnswerTimeout is how long calls wait for the first answer about their app. Then they
// fail with the reason, unless they wait for ready.
const firstAnswerTimeout = 5 * time.Second

// New returns a resolver of the apps in a catalog, for grpc.WithResolvers or
// resolver.Register of grpc-go. The caller runs the catalog.
func New(c *catalog.Client) resolver.Builder { return builder{c} }

type builder struct{ catalog *catalog.Client }

func (builder) Scheme() string { return Scheme }

// OverrideAuthority makes the app the authority of calls, without the tag and the service.
func (builder) OverrideAuthority(t resolver.Target) string {
	app, _, _ := backend.SplitName(t.Endpoint())
	return app
}

func (b builder) Build(t resolver.Target, conn resolver.ClientConn, _ resolver.BuildOptions) (resolver.Resolver, error) {
	if t.URL.Host != "" {
		return nil, fmt.Errorf("target %s: want three slashes, as in %s:///%s", t.URL.String(), Scheme, t.URL.Host)
	}
	app, tag, service := backend.SplitName(t.Endpoint())
	release, err := b.catalog.Hold(app)
	if err != nil {
		return nil, fmt.Errorf("target %s: %w", t.URL.String(), err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	r := &appResolver{
		catalog: b.catalog, conn: conn, app: app, service: endpoint.Named(service, endpoint.GRPC).Tagged(tag),
		stop: cancel, ended: make(chan struct{}),
	}
	go func() {
		defer close(r.ended)
		defer release()
		r.run(ctx)
	}()
	return r, nil
}

// appResolver follows one app for one client.
type appResolver struct {
	// Set by Build, then constant.
	catalog *catalog.Client
	conn    resolver.ClientConn
	app     string
	service endpoint.Selector
	stop    context.CancelFunc
	ended   chan struct{}

	// Owned by run.
	told []resolver.Endpoint // by the last update
}

// ResolveNow does nothing: every change is sent at once.
func (*appResolver) ResolveNow(resolver.ResolveNowOptions) {}

func (r *appResolver) Close() {
	r.stop()
	<-r.ended
}

func (r *appResolver) run(ctx context.Context) {
	late := time.NewTimer(firstAnswerTimeout)
	defer late.Stop()
	var cursor catalog.Cursor
	for started := false; ; {
		changed := r.catalog.Changed()
		apps, all, next := r.catalog.ChangedApps(cursor)
		cursor = next
		if view, _ := r.catalog.Lookup(r.app); view.Whole && (!started || all || slices.Contains(apps, r.app)) {
			started = true
			late.Stop()
			r.tell(view)
		}
		select {
		case <-changed:
		case <-late.C:
			if err := backend.Ready(r.catalog, false, r.app); err != nil {
				r.conn.ReportError(err)
			}
		case <-ctx.Done():
			return
		}
	}
}

// tell gives the client the endpoints of an answer, or the reason why there are none. An update costs
// grpc-go work for each of its connections, so tell skips one that changes nothing.
func (r *appResolver) tell(view catalog.View) {
	endpoints := endpointsOf(endpoint.Select(view.Candidates, r.service, r.catalog.Locality()))
	if len(endpoints) > 0 && slices.EqualFunc(endpoints, r.told, sameEndpoint) {
		return
	}
	r.told = endpoints
	state := resolver.State{
		Endpoints: endpoints, Addresses: make([]resolver.Address, 0, len(endpoints)),
		ServiceConfig: r.conn.ParseServiceConfig(`{"loadBalancingConfig": [{"` + Policy + `": {}}]}`),
	}
	for _, e := range endpoints {
		state.Addresses = append(state.Addresses, e.Addresses...)
	}
	_ = r.conn.UpdateState(state) // an error asks for a new answer, and the catalog has no other
	if len(endpoints) == 0 {
		r.conn.ReportError(fmt.Errorf("app %s: %s", r.app, r.whyNone(view)))
	}
}

// endpointsOf returns a pool as grpc-go takes it. Neighbours with equal shares have the same attributes.
func endpointsOf(pool []endpoint.Target) []resolver.Endpoint {
	pool = endpoint.Scale(pool, 1, math.MaxUint16)
	out := make([]resolver.Endpoint, len(pool))
	for i := range pool {
		t := &pool[i]
		if i > 0 && t.Rank == pool[i-1].Rank && t.Share == pool[i-1].Share {
			out[i].Attributes = out[i-1].Attributes
		} else {
			out[i].Attributes = attributes.New(shareKey{}, share{rank: t.Rank, weight: int(t.Share)})
		}
		for addr := range endpoint.Addresses(t.Endpoint) {
			out[i].Addresses = append(out[i].Addresses, resolver.Address{Addr: netip.AddrPortFrom(addr, t.Addr.Port()).String()})
		}
	}
	return out
}

func sameEndpoint(a, b resolver.Endpoint) bool {
	return a.Attributes.Value(shareKey{}) == b.Attributes.Value(shareKey{}) &&
		slices.EqualFunc(a.Addresses, b.Addresses, func(a, b resolver.Address) bool { return a.Addr == b.Addr })
}

func (r *appResolver) whyNone(view catalog.View) string {
	switch {
	case len(view.Endpoints) > 0 && r.service.Tag != "":
		return fmt.Sprintf("no machine has the tag %q and the service %q", r.service.Tag, r.service.Names[0])
	case len(view.Endpoints) > 0:
		return fmt.Sprintf("no machine has an address and the service %q", r.service.Names[0])
	case len(view.Asleep) > 0:
		return fmt.Sprintf("no machine has started, and %d are asleep", len(view.Asleep))
	case view.Idle > 0:
		return fmt.Sprintf("all %d machines are starting or stopping, have no address, or have weight 0", view.Idle)
	case !view.Complete:
		return "no machine is known, and a region that may have one does not answer"
	}
	return catalog.ErrNoMachine.Error()
}
