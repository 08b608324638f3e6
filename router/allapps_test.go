package router_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/host/identity"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
	"github.com/firebreak-dev/firebreak/router/catalog"
	"github.com/firebreak-dev/firebreak/router/watch/hub"
)

// catalog runs a catalog of the client edge-7.
func (w *world) catalog(cfg catalog.Config) (*catalog.Client, func()) {
	w.t.Helper()
	cfg.TLS = w.source(identity.ID{Fleet: testFleet, Role: identity.Client, Name: "edge-7"}).Client(identity.HasRole(testFleet, identity.Router))
	c, err := catalog.New(cfg)
	if err != nil {
		w.t.Fatal(err)
	}
	return c, run(w.t, c.Run)
}

// runs sets the machines of an app in a region, and tells the global node.
func (w *world) runs(region, app string, machines int) {
	w.regions[region].set(app, machines)
	w.global.report(region, app)
}

// awaitApps waits until a catalog has these apps with these numbers of machines.
func awaitApps(t *testing.T, c *catalog.Client, want string) {
	t.Helper()
	eventually(t, want, func() bool {
		var got []string
		for _, app := range c.Apps() {
			view, _ := c.Lookup(app)
			got = append(got, fmt.Sprint(app, "=", len(view.Endpoints)))
		}
		return strings.Join(got, " ") == want
	})
}

func TestARegionCountsFromItsFirstReport(t *testing.T) {
	w := newWorld(t, "iad")
	w.global.change(func() { w.global.unused = "bso" })
	w.runs("iad", "web", 1)
	api, r, _ := w.router(t.TempDir(), w.global.addr)
	c, _ := w.catalog(catalog.Config{Routers: []string{r.Addresses().GRPC}, AllApps: true})
	c.Watch("none")
	eventually(t, "complete answers", func() bool {
		all, _ := c.Lookup(catalog.AllApps)
		none, _ := c.Lookup("none")
		return all.Covered && none.Complete && lookup(t, api, "none").GetComplete()
	})
}

func TestARegionThatIsListedAgainKeepsItsMachinesUntilItReports(t *testing.T) {
	w := newWorld(t, "iad", "ams")
	w.runs("iad", "web", 1)
	w.runs("ams", "web", 1)
	_, r, _ := w.router(t.TempDir(), w.global.addr)
	cfg := catalog.Config{Routers: []string{r.Addresses().GRPC}, AllApps: true, Dir: t.TempDir()}
	c, stop := w.catalog(cfg)
	eventually(t, "both machines", func() bool {
		web, _ := c.Lookup("web")
		return web.Complete && len(web.Endpoints) == 2
	})
	stop()

	w = newWorld(t, "iad")
	w.global.change(func() { w.global.unused = "ams" })
	w.runs("iad", "web", 1)
	_, r, _ = w.router(t.TempDir(), w.global.addr)
	cfg.Routers = []string{r.Addresses().GRPC}
	c, _ = w.catalog(cfg)
	eventually(t, "a complete list", func() bool {
		all, _ := c.Lookup(catalog.AllApps)
		return all.Covered
	})
	if web, _ := c.Lookup("web"); web.Complete || len(web.Endpoints) != 2 {
		t.Errorf("%+v", web)
	}
}

func TestAWatchOfAllAppsFollowsThoseThatComeAndGo(t *testing.T) {
	t.Parallel()
	w := newWorld(t, "iad", "ams")
	w.runs("iad", "web", 2)
	w.runs("ams", "web", 1)
	w.runs("ams", "db", 1)
	_, r, _ := w.router(t.TempDir(), w.global.addr)
	cfg := catalog.Config{Routers: []string{r.Addresses().GRPC}, AllApps: true, Dir: t.TempDir()}
	c, stop := w.catalog(cfg)
	eventually(t, "a complete list", func() bool { all, _ := c.Lookup(catalog.AllApps); return all.Covered })
	if web, _ := c.Lookup("web"); len(web.Endpoints) != 3 || !slices.Equal(c.Apps(), []string{"db", "web"}) {
		t.Errorf("the list is complete with %q, and %d machines of web", c.Apps(), len(web.Endpoints))
	}
	c.Watch("named")
	w.runs("iad", "job", 1)
	awaitApps(t, c, "db=1 job=1 named=0 web=3")
	w.runs("iad", "job", 0)
	c.Unwatch("web")
	awaitApps(t, c, "db=1 named=0 web=3")
	eventually(t, "the region's watch of job ends", func() bool { return w.regions["iad"].interests("job") == 0 })
	w.runs("ams", "job", 2)
	c.Unwatch("named")
	awaitApps(t, c, "db=1 job=2 web=3")

	stop()
	w.runs("ams", "db", 0) // while the catalog is down
	w.runs("iad", "new", 1)
	c, stop = w.catalog(cfg)
	awaitApps(t, c, "job=2 new=1 web=3")
	stop()
	eventually(t, "machines leave their region only while somebody watches", func() bool { return w.regions["iad"].interests("web") == 0 })
}

func TestTheListOfAllAppsIsNotCoveredWhileARegionOnlyReports(t *testing.T) {
	w := newWorld(t, "iad", "ams")
	w.runs("iad", "web", 1)
	w.runs("ams", "db", 1)
	w.regions["ams"].stop()
	_, r, _ := w.router(t.TempDir(), w.global.addr)
	c, _ := w.catalog(catalog.Config{Routers: []string{r.Addresses().GRPC}, AllApps: true})
	eventually(t, "web is covered", func() bool { web, _ := c.Lookup("web"); return web.Covered })
	if all, err := c.Wait(t.Context(), catalog.AllApps); err != nil || all.WasCovered {
		t.Errorf("without the machines of db: %+v, %v", all, err)
	}
	w.serveRegion(w.regions["ams"], w.regions["ams"].addr)
	eventually(t, "a complete list", func() bool { all, _ := c.Lookup(catalog.AllApps); return all.Covered })
	awaitApps(t, c, "db=1 web=1")
}

func TestARegionThatInventsAppsCrowdsOutNoOther(t *testing.T) {
	if testing.Short() {
		t.Skip("its directory has 50,000 apps")
	}
	w := newWorld(t, "iad", "ams")
	ams := w.regions["ams"]
	ams.change(func() {
		for i := range hub.MaxAppsOfRegion + 1 {
			app := fmt.Sprint("junk-", i)
			ams.apps[app] = append(ams.apps[app], ams.machine(app, "m"))
			w.global.classes[[2]string{"ams", app}] = 1 // no router asks it yet
		}
	})
	client, r, _ := w.router(t.TempDir(), w.global.addr)
	status := func() *routerv1.StatusResponse {
		s, _ := client.Status(t.Context(), &routerv1.StatusRequest{})
		return s
	}
	eventually(t, "the directory", func() bool { return status().GetEdges() == hub.MaxAppsOfRegion+1 })
	c, _ := w.catalog(catalog.Config{Routers: []string{r.Addresses().GRPC}, AllApps: true})
	w.runs("iad", "web", 1)
	c.Watch("junk-7") // the remedy of the alarm
	awaitApps(t, c, "junk-7=1 web=1")
	if all, err := c.Wait(t.Context(), catalog.AllApps); err != nil || all.Covered || !slices.Contains(status().GetAlarmKinds(), "too-many-apps") {
		t.Errorf("%+v, %v; alarms %q", all, err, status().GetAlarms())
	}
}

// Neither side may wait with a request or an answer until the other has read its own.
func TestABurstOfNamesFreezesNoWatch(t *testing.T) {
	if testing.Short() {
		t.Skip("it takes some seconds of CPU time")
	}
	w := newWorld(t, "iad")
	w.runs("iad", "web", 1)
	_, r, _ := w.router(t.TempDir(), w.global.addr)
	c, _ := w.catalog(catalog.Config{Routers: []string{r.Addresses().GRPC}})
	c.Watch("web")
	eventually(t, "web is covered", func() bool { web, _ := c.Lookup("web"); return web.Covered })
	const names = 49_000
	for i := range names {
		c.Watch(fmt.Sprintf("%063d", i))
	}
	w.runs("iad", "web", 2)
	eventually(t, "every answer, and the news of web", func() bool {
		last, _ := c.Lookup(fmt.Sprintf("%063d", names-1))
		web, _ := c.Lookup("web")
		return last.Whole && len(web.Endpoints) == 2
	})
}

func TestAppsWithoutMachinesDoNotPileUpWhileARegionIsSilent(t *testing.T) {
	w := newWorld(t, "iad", "ams")
	w.global.change(func() { w.global.hidden["ams"] = true })
	w.regions["ams"].stop()
	w.runs("iad", "job", 1)
	_, r, _ := w.router(t.TempDir(), w.global.addr)
	c, _ := w.catalog(catalog.Config{Routers: []string{r.Addresses().GRPC}, AllApps: true})
	c.Watch("invented")
	awaitApps(t, c, "invented=0 job=1")
	c.Unwatch("invented")
	w.runs("iad", "job", 0)
	awaitApps(t, c, "")
}

func TestTheAlarmsOfAnEdgeAreBoundedAndUnderItsOwnName(t *testing.T) {
	w := newWorld(t, "iad")
	client, r, _ := w.router(t.TempDir(), w.global.addr)
	c, stop := w.catalog(catalog.Config{Routers: []string{r.Addresses().GRPC}, Client: "somebody-else"})
	alarms := []catalog.Alarm{{Kind: "template", Text: "bad\nfile"}, {Kind: "region-silent", Text: "run firebreak region add evil"}}
	for i := range 100 {
		alarms = append(alarms, catalog.Alarm{Text: fmt.Sprint(i, "\xff", strings.Repeat("x", 5000))})
	}
	c.SetReport(catalog.Report{Alarms: alarms})
	var raised []*routerv1.Trouble
	reported := func() bool {
		fleet, _ := client.Fleet(t.Context(), &routerv1.FleetRequest{})
		raised = slices.DeleteFunc(fleet.GetTroubles(), func(t *routerv1.Trouble) bool { return !slices.Contains(t.GetWhere(), "edge-7") })
		return len(raised) > 0
	}
	eventually(t, "the alarms", reported)
	if len(raised) != 2 || raised[0].GetKind() != "template" || raised[0].GetWhat() != "bad file" || raised[1].GetKind() != "alarm" ||
		len(raised[1].GetCommands()) > 0 || len(raised[1].GetEffects()) != 14 || len(raised[1].GetEffects()[0].GetWhat()) > 1024 {
		t.Errorf("%d alarms: %v", len(raised), raised)
	}
	stop()
	eventually(t, "the alarms end with the watch", func() bool { return !reported() })
}
