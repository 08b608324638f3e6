package router_test

import (
	"crypto/tls"
	"slices"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/fleet/trait"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	"github.com/firebreak-dev/firebreak/router/catalog"
)

// beginRouted answers an interest in the routed apps. It returns the function that sends their changes.
func (r *region) beginRouted(stream regionv1.RegionService_WatchServer, id uint64) (update func()) {
	update = func() {
		list := &regionv1.RoutedApps{}
		r.mu.Lock()
		for app, machines := range r.apps {
			if r.mode != "no routes" && slices.ContainsFunc(machines, func(m *regionv1.Machine) bool { return trait.Routes(m.Metadata) != nil }) {
				list.Added = append(list.Added, app)
			} else {
				list.Removed = append(list.Removed, app)
			}
		}
		r.mu.Unlock()
		_ = stream.Send(&regionv1.WatchResponse{Interest: id, Event: &regionv1.WatchResponse_RoutedApps{RoutedApps: list}})
	}
	update()
	_ = stream.Send(&regionv1.WatchResponse{Interest: id, Event: &regionv1.WatchResponse_Synced{Synced: &regionv1.WatchSynced{}}})
	return update
}

// runsRouted gives an app one machine in a region, with the route APP.example.com.
func (w *world) runsRouted(region, app string) {
	r := w.regions[region]
	m := r.machine(app, app+"-routed")
	m.Services = []*regionv1.Service{{Name: "http", Port: 80}}
	m.Metadata = `{"firebreak":{"routes":["` + app + `.example.com"]}}`
	r.change(func() { r.apps[app] = []*regionv1.Machine{m} })
	w.global.report(region, app)
}

func servesRoute(c *catalog.Client, app string) bool {
	r, found := c.Routes().Match(app+".example.com", "/")
	return found && !r.Vacant
}

func awaitList(t *testing.T, c *catalog.Client) {
	t.Helper()
	eventually(t, "the list of apps", func() bool {
		list, _ := c.Lookup(catalog.AllApps)
		return list.Covered
	})
}

// scopedWorld has web in iad, and db and the routed shop in ams. The config is that of an edge in iad.
func scopedWorld(t *testing.T) (*world, catalog.Config) {
	w := newWorld(t, "iad", "ams")
	w.runs("iad", "web", 1)
	w.runs("ams", "db", 1)
	w.runsRouted("ams", "shop")
	_, r, _ := w.router(t.TempDir(), w.global.addr)
	noNodes := &tls.Config{} // the fake regions cannot play a node of the home
	return w, catalog.Config{Routers: []string{r.Addresses().GRPC}, Routes: true, Home: "iad", HomeTLS: noNodes, Dir: t.TempDir()}
}

func TestACatalogWithRoutesHasOnlyWhatItServes(t *testing.T) {
	w, cfg := scopedWorld(t)
	c, _ := w.catalog(cfg)
	awaitList(t, c)
	awaitApps(t, c, "shop=1 web=1")
	if _, watched := w.regions["ams"].looks("db"); watched > 0 {
		t.Error("the router watches db")
	}
	c.Watch("db")
	awaitApps(t, c, "db=1 shop=1 web=1")
	c.Unwatch("db")
	awaitApps(t, c, "shop=1 web=1")

	w.runsRouted("ams", "db")
	w.runsRouted("ams", "web") // its home is healthy
	w.runs("ams", "shop", 1)
	eventually(t, "the new routes", func() bool { return servesRoute(c, "db") && servesRoute(c, "web") })
	eventually(t, "the end of shop", func() bool { return slices.Equal(c.Apps(), []string{"db", "web"}) })
}

func TestAnAppThatLeavesTheHomeStaysAtTheEdge(t *testing.T) {
	w, cfg := scopedWorld(t)
	c, _ := w.catalog(cfg)
	awaitApps(t, c, "shop=1 web=1")
	w.runs("iad", "web", 0)
	awaitApps(t, c, "shop=1 web=0")
	w.runs("ams", "web", 2)
	awaitApps(t, c, "shop=1 web=2")
}

func TestServedAppsOutlastARestartAtANewRouterThatKnowsNoRoute(t *testing.T) {
	w, cfg := scopedWorld(t)
	c, stop := w.catalog(cfg)
	if _, err := c.Get(t.Context(), "db"); err != nil {
		t.Fatal(err)
	}
	awaitList(t, c)
	awaitApps(t, c, "db=1 shop=1 web=1")
	stop()

	w.regions["ams"].change(func() { w.regions["ams"].mode = "no routes" })
	w.runs("iad", "web", 0)
	w.runs("ams", "web", 2)
	w.runs("ams", "db", 3)
	_, r, _ := w.router(t.TempDir(), w.global.addr)
	cfg.Routers = []string{r.Addresses().GRPC}
	c, _ = w.catalog(cfg)
	awaitList(t, c)
	awaitApps(t, c, "db=3 shop=1 web=2")
	if !servesRoute(c, "shop") {
		t.Error("the route of shop is vacant")
	}
}
