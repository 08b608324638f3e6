package core_test

import (
	"bytes"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/endpoint"
	"github.com/firebreak-dev/firebreak/internal/fleet/route"
	clusterv1 "github.com/firebreak-dev/firebreak/proto/firebreak/cluster/v1"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
	"github.com/firebreak-dev/firebreak/router/catalog/core"
)

func keepingRoutes() *catalog {
	c := &catalog{Core: core.New("")}
	c.KeepRoutes = true
	c.Place.Home = "iad"
	c.Connected()
	return c
}

// startedWithRoutes returns a core in iad to which all regions have answered.
func startedWithRoutes() *catalog {
	c := keepingRoutes()
	list := in("", announced(true, nil))
	list.App = fleet.AllApps
	c.feed(in("ams", live), in("iad", live), in("", announced(true, map[string]clusterv1.CoverageState{"ams": live, "iad": live})), list)
	return c
}

// labelled returns the machine mN, with a weight and a label.
func labelled(region string, n int, label string, changes ...func(*regionv1.Machine)) *routerv1.WatchResponse {
	m := machine(fmt.Sprint("m", n), fmt.Sprint("10.0.1.", n), traits(fmt.Sprintf(`"weight": 2, "routes": ["not valid", %q]`, label)))
	m.Services = []*regionv1.Service{{Name: "http", Port: 80}}
	for _, change := range changes {
		change(m)
	}
	return in(region, m)
}

// wantPool checks the machines to which a host name leads at some time.
func (c *catalog) wantPool(t *testing.T, at time.Time, host, want string) {
	t.Helper()
	got := "no route"
	if r, found := c.Routes.Table(at).Match(host, "/"); found {
		candidates := c.app.Candidates
		if candidates == nil {
			candidates = c.app.Endpoints
		}
		got = r.Protocol
		for _, target := range endpoint.Select(candidates, route.SelectorOf(r), "") {
			got += " " + target.Machine
		}
	}
	if got != want {
		t.Errorf("%s: got %q, want %q", host, got, want)
	}
}

func TestAForeignLabelMakesNoMachineOfTheHomePublic(t *testing.T) {
	c := startedWithRoutes()
	c.feed(labelled("iad", 1, "shop.x"), labelled("ams", 2, "staging.x"))
	c.wantPool(t, now, "shop.x", "http m1")
	c.wantPool(t, now, "staging.x", "http m2")
	c.feed(labelled("iad", 1, ""), labelled("ams", 2, "shop.x"))
	c.wantPool(t, now, "shop.x", "http m2")
	c.wantPool(t, now, "staging.x", "http")
}

func TestAMachineThatTheEdgeMayNotUseClaimsNoRoute(t *testing.T) {
	c := startedWithRoutes()
	c.feed(
		labelled("ams", 1, "", traits(`"home_only": true, "routes": ["shop.x"]`)),
		labelled("iad", 2, "shop.x", func(m *regionv1.Machine) { m.Current = false }),
	)
	c.wantPool(t, now, "shop.x", "no route")
}

func TestARouteTakesTheProtocolOfTheMachinesThatServe(t *testing.T) {
	c := startedWithRoutes()
	c.feed(labelled("iad", 1, "shop.x"))
	before := c.Routes.Table(now)
	c.feed(labelled("iad", 2, "shop.x", func(m *regionv1.Machine) { m.Services[0].Protocol = "h2c" }))
	c.wantPool(t, now, "shop.x", "http m1")
	if c.Routes.Table(now) != before {
		t.Error("a further machine has changed the table")
	}
	c.feed(labelled("iad", 1, "shop.x", func(m *regionv1.Machine) { m.Routable = false }))
	c.wantPool(t, now, "shop.x", "h2c m2")
}

func TestAVacantRouteExpiresWithoutAMessage(t *testing.T) {
	c := startedWithRoutes()
	c.feed(labelled("iad", 1, "shop.x"))
	c.wantPool(t, now, "shop.x", "http m1")
	c.feed(in("iad", &regionv1.MachineGone{Worker: "w1", Id: "m1"}))
	c.wantPool(t, now, "shop.x", "http")
	c.wantPool(t, now.Add(route.KeepFor-time.Second), "shop.x", "http")
	c.wantPool(t, now.Add(route.KeepFor), "shop.x", "no route")
}

func TestTheRoutesOfAHomeOnlyRegionLeaveAtOnce(t *testing.T) {
	c := startedWithRoutes()
	c.feed(labelled("ams", 1, "pr.x"))
	c.wantPool(t, now, "pr.x", "http m1")
	c.feed(in("ams", &regionv1.MachineGone{Worker: "w1", Id: "m1"}))
	c.wantPool(t, now, "pr.x", "http")
	c.Regions([]*routerv1.RegionInfo{{Region: "ams", HomeOnly: true}})
	c.feed()
	c.wantPool(t, now, "pr.x", "no route")
}

func TestTheOrderOfTheFirstListDecidesNoRoute(t *testing.T) {
	c := keepingRoutes()
	for n, app := range []string{"zoo", "api"} {
		m := labelled("iad", n+1, "shop.x")
		m.App = app
		c.feed(m)
		c.Routes.Table(now)
	}
	list := in("", announced(true, nil))
	list.App = fleet.AllApps
	c.feed(list)
	if r, _ := c.Routes.Table(now).Match("shop.x", "/"); r.App != "api" {
		t.Errorf("got %#v", r)
	}
}

func TestTheHomeWinsARouteThatTheFileGivesToAnotherRegion(t *testing.T) {
	const file = `{"fleet":"test","home":"iad","routes":[{"host":"shop.x","app":"typo","service":"http","protocol":"http",` +
		`"region":"ams","since":"2026-01-01T00:00:00Z","skips_home":true,"provisional":true}],"decisions":null,"home_apps":null}`
	c := startedWithRoutes()
	if err := c.Routes.Load([]byte(file), "test"); err != nil {
		t.Fatal(err)
	}
	c.feed(labelled("iad", 1, "shop.x"))
	c.wantPool(t, now, "shop.x", "http m1")
}

// withVacantRoute returns a core with the route shop.x, and the vacant route old.x.
func withVacantRoute() *catalog {
	c := startedWithRoutes()
	for _, label := range []string{"old.x", "shop.x"} {
		c.feed(labelled("iad", 1, label))
		c.Routes.Table(now)
	}
	return c
}

func TestRoutesSurviveTheFiles(t *testing.T) {
	c := withVacantRoute()
	loaded := keepingRoutes()
	_, err := loaded.Load(c.Append(nil, "test", now), "test", now)
	if err := errors.Join(err, loaded.Routes.Load(c.Routes.Encode("test"), "test")); err != nil {
		t.Fatal(err)
	}
	loaded.feed()
	later := now.Add(2 * route.KeepFor) // nothing expires before the regions have answered
	loaded.wantPool(t, later, "shop.x", "http m1")
	loaded.wantPool(t, later, "old.x", "http")
}

func TestAFileWithoutLabelsGivesNoAnswerAboutRoutes(t *testing.T) {
	routed := withVacantRoute()
	unrouted := startedWithRoutes()
	for name, tc := range map[string]struct {
		machines, history *catalog
		answers           bool
	}{
		"a restart":                     {routed, routed, true},
		"a restart without routes":      {unrouted, unrouted, true},
		"a lost history":                {routed, nil, true},
		"the first start with routes":   {unrouted, nil, false},
		"machines saved without labels": {unrouted, routed, false},
	} {
		c := keepingRoutes()
		if tc.history != nil {
			if err := c.Routes.Load(tc.history.Routes.Encode("test"), "test"); err != nil {
				t.Fatal(err)
			}
		}
		if _, err := c.Load(tc.machines.Append(nil, "test", now), "test", now); err != nil {
			t.Fatal(err)
		}
		if ready := c.Ready(); (ready[fleet.AllApps] != nil) != tc.answers || ready["web"] == nil {
			t.Errorf("%s: got the apps %v; want the list of apps among them: %v", name, ready, tc.answers)
		}
	}
}

func TestAProxyForgetsOnlyTheRoutesOfRowsThatItWithholds(t *testing.T) {
	h := coldChecking(t)
	h.KeepRoutes = true
	h.warm()
	for n, label := range []string{"good.x", "bad.x"} {
		h.survive()
		h.change(labelled("iad", n, label).GetMachine())
		if _, found := h.Routes.Table(h.now).Match(label, "/"); !found {
			t.Fatalf("%s has no route in its trial", label)
		}
	}
	h.crash()
	h.end("m0")
	if all := h.Routes.Table(h.now).All(); len(all) != 1 || all[0].Pattern.String() != "good.x" || !all[0].Vacant() {
		t.Errorf("the routes are %+v, want only the vacant good.x", all)
	}
}

func TestAnEditedFileOfRoutesIsRefused(t *testing.T) {
	file := withVacantRoute().Routes.Encode("test")
	for old, edited := range map[string]string{"old.x": "shop.x", "shop.x": "a;b", `"web"`: `"a b"`, `"test"`: `"other"`, "{": ""} {
		if err := keepingRoutes().Routes.Load(bytes.Replace(file, []byte(old), []byte(edited), 1), "test"); !errors.Is(err, core.ErrFile) {
			t.Errorf("%s in place of %s: %v", edited, old, err)
		}
	}
}

func FuzzLoadRoutes(f *testing.F) {
	f.Add(withVacantRoute().body(), withVacantRoute().Routes.Encode("test"))
	f.Fuzz(func(_ *testing.T, machines, routes []byte) {
		c := keepingRoutes()
		_, _ = c.Load(core.Seal(machines), "test", now)
		_ = c.Routes.Load(routes, "test")
		c.Ready()
		c.Routes.Table(now)
	})
}

// An edge keeps routes and serves all apps when an old template runs beside its routes.
func TestAnAppWithALabelIsNotCountedAsUnrouted(t *testing.T) {
	for _, keep := range []bool{false, true} {
		for metadata, want := range map[string]uint32{`"weight": 2`: 1, `"routes": ["shop.x"]`: 0} {
			c := startedWithRoutes()
			c.KeepRoutes = keep
			c.feed(labelled("iad", 1, "", traits(metadata)))
			if _, got := c.Routes.Unrouted(1); got != want {
				t.Errorf("KeepRoutes %v, %s: %d unrouted apps, want %d", keep, metadata, got, want)
			}
		}
	}
}
