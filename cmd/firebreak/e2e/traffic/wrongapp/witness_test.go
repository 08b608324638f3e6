//go:build integration

package wrongapp

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"sync"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/testkit/harness"
	"github.com/firebreak-dev/firebreak/router/catalog"
)

// home is the only region.
const home = "iad"

// route is an endpoint of an app, as a proxy sees it.
type route struct {
	app, machine string
	socket       netip.AddrPort
}

func routeOf(e catalog.Endpoint) route {
	return route{e.App, e.Machine, netip.AddrPortFrom(netip.MustParseAddr(e.Addresses[0]), uint16(e.Services[0].Port))}
}

func (r route) String() string { return fmt.Sprintf("%s (%s at %v)", r.app, r.machine, r.socket) }

// witness is a proxy's catalog with promises about it. It checks them after each change of the
// catalog, so it also sees a route that is wrong for a moment. Backups and last resorts count.
type witness struct {
	t       *testing.T
	name    string
	catalog *catalog.Client
	apps    []string

	mu       sync.Mutex
	promises map[route]bool // true: the route must stay; false: it must not come back
	everHad  map[route]bool
}

func newWitness(t *testing.T, cfg catalog.Config, apps ...string) *witness {
	t.Helper()
	c, err := catalog.New(cfg)
	harness.Check(t, err)
	w := &witness{t: t, name: fmt.Sprintf("the catalog with the home %q", cfg.Home), catalog: c, apps: apps, promises: map[route]bool{}, everHad: map[route]bool{}}
	for _, app := range apps {
		c.Watch(app)
	}
	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	running.Go(func() { _ = c.Run(t.Context()) }) // it returns nil when the context ends
	running.Go(func() { w.watch(t.Context()) })
	return w
}

func (w *witness) watch(ctx context.Context) {
	for ctx.Err() == nil {
		changed := w.catalog.Changed()
		w.checkPromises()
		select {
		case <-changed:
		case <-ctx.Done():
		}
	}
}

func (w *witness) checkPromises() {
	w.mu.Lock()
	defer w.mu.Unlock()
	routes := w.routes()
	maps.Copy(w.everHad, routes)
	for r, stays := range w.promises {
		switch {
		case routes[r] == stays:
			continue
		case stays:
			w.t.Errorf("%s lost %v, which runs", w.name, r)
		default:
			w.t.Errorf("%s has %v again, which does not run there", w.name, r)
		}
		delete(w.promises, r)
	}
}

func (w *witness) routes() map[route]bool {
	out := map[route]bool{}
	for _, app := range w.apps {
		view, _ := w.catalog.Lookup(app)
		for _, e := range view.Candidates {
			if !e.Gone {
				out[routeOf(e)] = true
			}
		}
	}
	return out
}

// keeps waits until the catalog has the routes. From then on they must stay.
func (w *witness) keeps(routes ...route) {
	w.t.Helper()
	w.promise(true, w.name+" has ", routes)
}

// drops waits until the catalog lacks the routes. From then on they must not come back.
func (w *witness) drops(routes ...route) {
	w.t.Helper()
	w.promise(false, w.name+" has dropped ", routes)
}

func (w *witness) promise(stays bool, what string, routes []route) {
	w.t.Helper()
	w.release(routes...)
	for _, r := range routes {
		until(w.t, what+r.String(), func() error {
			w.mu.Lock()
			defer w.mu.Unlock()
			if all := w.routes(); all[r] != stays {
				return fmt.Errorf("it has %v", all)
			}
			w.promises[r] = stays
			return nil
		})
	}
}

// everHadAt returns the routes to a socket that the catalog has had.
func (w *witness) everHadAt(socket netip.AddrPort) []route {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.DeleteFunc(slices.Collect(maps.Keys(w.everHad)), func(r route) bool { return r.socket != socket })
}

// findsUnreachable waits until the host of a route has not answered the catalog's probes for long enough.
func (w *witness) findsUnreachable(r route) {
	w.t.Helper()
	until(w.t, w.name+" cannot reach "+r.String(), func() error {
		view, _ := w.catalog.Lookup(r.app)
		if slices.ContainsFunc(view.Candidates, func(e catalog.Endpoint) bool { return routeOf(e) == r && !e.Unreachable }) {
			return errors.New("it has not found that")
		}
		return nil
	})
}

// witnesses hold several catalogs to the same promises.
type witnesses []*witness

func (all witnesses) keeps(r route)   { all.each((*witness).keeps, r) }
func (all witnesses) drops(r route)   { all.each((*witness).drops, r) }
func (all witnesses) release(r route) { all.each((*witness).release, r) }

func (all witnesses) each(do func(*witness, ...route), r route) {
	for _, w := range all {
		do(w, r)
	}
}

// release ends the promises about routes.
func (w *witness) release(routes ...route) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, r := range routes {
		delete(w.promises, r)
	}
}
