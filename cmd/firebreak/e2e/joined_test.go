package e2e

import (
	"context"
	"errors"
	"fmt"
	"net/http/httptest"
	"net/http/httputil"
	"os"
	"sync"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/dev/verify/judge"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/testkit/harness"
	"github.com/firebreak-dev/firebreak/router/catalog"
)

// site is a region of a joined fleet: workers that publish service files, and a proxy whose home it is.
type site struct {
	region  fleet.Region
	workers []*harness.Host
	catalog *catalog.Client
	proxy   string // its address
}

func addSite(t *testing.T, f *harness.Fleet, region fleet.Region, workers int) *site {
	s := &site{region: region}
	token := f.Operator.Token(t, "--region", string(region))
	for i := range workers {
		h := f.AddHost(fmt.Sprint(region, "-", i+1))
		h.Join(t, token, "--files")
		s.workers = append(s.workers, h)
	}
	f.AwaitSeen(t, s.workers...)
	edge := f.AddHost("edge-" + string(region))
	edge.Prepare(t, f.Operator.Token(t, "--role", "edge", "--region", string(region)))
	s.startProxy(t, f.Operator, edge)
	return s
}

// startProxy runs a Go proxy with the certificate of an edge. It chooses the app by the routes.
func (s *site) startProxy(t *testing.T, router, edge *harness.Host) {
	files := edge.Files("edge")
	var err error
	s.catalog, err = catalog.New(catalog.Config{
		Routers: []string{router.IP + ":7601"}, Home: string(s.region), AllApps: true, Routes: true,
		Cert: files.Cert, Key: files.Key, CA: files.CA,
	})
	harness.Check(t, err)
	var running sync.WaitGroup
	running.Go(func() {
		if err := s.catalog.Run(t.Context()); err != nil {
			t.Error(err)
		}
	})
	t.Cleanup(running.Wait)
	server := httptest.NewServer(&httputil.ReverseProxy{
		Rewrite:      func(r *httputil.ProxyRequest) { r.Out.URL.Scheme = "http" },
		Transport:    s.catalog.RouteTransport(),
		ErrorHandler: catalog.Refuse,
	})
	t.Cleanup(server.Close)
	s.proxy = server.Listener.Addr().String()
}

// deployed is a machine that a service file publishes.
type deployed struct {
	harness.Machine
	judge judge.Machine
	file  string
}

func (s *site) deploy(t *testing.T, worker int, app fleet.App, name, route string) deployed {
	h := s.workers[worker]
	identity := judge.Machine{App: app, Region: s.region, Worker: fleet.Worker(h.Name), ID: fleet.MachineID(name)}
	m := h.Serve(t, identity, 0)
	text := fmt.Sprintf("app = %q\nport = %d\ncheck = 'http:/'\nroute = %q\n", app, m.Port, route)
	return deployed{m, identity, h.Write(t, "services/"+name+".toml", text)}
}

// route returns the traffic for an app at the site's proxy.
func (s *site) route(app fleet.App, path string) judge.Route {
	get := judge.Request{Host: "shop.example.com", Path: path}
	post := judge.Request{Host: "shop.example.com", Path: path, Body: "an order"}
	return judge.Route{
		Proxy: string(s.region), Region: s.region, App: app,
		Send: judge.HTTP(s.proxy, get, post), Every: 20 * time.Millisecond, Serial: true,
	}
}

// awaitOnly waits until all of many requests on a route reach these machines, and each gets some.
func awaitOnly(t *testing.T, route judge.Route, machines ...deployed) {
	t.Helper()
	harness.Await(t, fmt.Sprintf("%s at %s reaches %d machines", route.App, route.Proxy, len(machines)), func() error {
		return reachesOnly(t.Context(), route, machines)
	})
}

func reachesOnly(ctx context.Context, route judge.Route, machines []deployed) error {
	requests := map[judge.Machine]int{}
	for range 30 * len(machines) {
		r := route.Try(ctx)
		if err := r.Check(); err != nil {
			return err
		}
		requests[r.Machine]++
	}
	for _, m := range machines {
		if requests[m.judge] == 0 || len(requests) != len(machines) {
			return fmt.Errorf("the requests reach %v", requests)
		}
	}
	return nil
}

// judged runs steps under steady traffic. Each route must be served at home from before the first
// step until after the last.
func judged(t *testing.T, steps func(), routes ...judge.Route) {
	t.Helper()
	var log judge.Log
	stop := judge.Start(log.Record, routes...)
	defer stop()
	steps()
	enough := len(log.Results()) + 20*len(routes)
	harness.Await(t, "more requests", func() error {
		if len(log.Results()) < enough {
			return errors.New("the traffic has stopped")
		}
		return nil
	})
	stop()
	counts := log.Results().Count()
	t.Log(counts)
	if err := log.Results().Check(); err != nil || counts.LeftRegion > 0 {
		t.Errorf("%v: %v", counts, err)
	}
}

// The steps share one fleet, and run in order.
func TestAJoinedFleetServesThroughDeploysAndOutages(t *testing.T) {
	t.Parallel()
	f := harness.New(t)
	f.AddHost("first").Init(t)
	iad := addSite(t, f, "iad", 2)
	fra := addSite(t, f, "fra", 1)
	old := iad.deploy(t, 0, "shop", "old", "shop.example.com")
	second := iad.deploy(t, 1, "shop", "second", "shop.example.com")
	api := iad.deploy(t, 1, "api", "api", "shop.example.com/api")
	abroad := fra.deploy(t, 0, "shop", "abroad", "shop.example.com")
	shopAtIAD := iad.route("shop", "/apiary")
	apiAtIAD := iad.route("api", "/api/cart")
	shopAtFRA := fra.route("shop", "/")

	t.Log("each proxy prefers its home, and the longest route wins")
	awaitOnly(t, shopAtIAD, old, second)
	awaitOnly(t, apiAtIAD, api)
	awaitOnly(t, shopAtFRA, abroad)

	t.Log("a deploy fails no request")
	var next deployed
	judged(t, func() {
		next = iad.deploy(t, 0, "shop", "next", "shop.example.com")
		awaitOnly(t, shopAtIAD, old, second, next)
		harness.Check(t, os.Remove(old.file))
		awaitOnly(t, shopAtIAD, second, next)
		harness.Check(t, old.Shutdown(t.Context()))
	}, shopAtIAD, apiAtIAD, shopAtFRA)

	t.Log("a region without a healthy machine fails over, and the other one notices nothing")
	judged(t, func() {
		harness.Check(t, abroad.Close())
		awaitOnly(t, shopAtFRA, second, next)
		abroad = fra.deploy(t, 0, "shop", "abroad", "shop.example.com")
		awaitOnly(t, shopAtFRA, abroad)
	}, shopAtIAD, apiAtIAD)

	t.Log("a region serves and deploys with everything outside it down")
	judged(t, func() {
		f.Operator.KillAll()
		fra.workers[0].KillAll()
		late := iad.deploy(t, 1, "shop", "late", "shop.example.com")
		awaitOnly(t, shopAtIAD, second, next, late)
	}, shopAtIAD, apiAtIAD, shopAtFRA)
}
