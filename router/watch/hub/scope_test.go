package hub_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/coverage"
	"github.com/firebreak-dev/firebreak/internal/fleet/instant"
	clusterv1 "github.com/firebreak-dev/firebreak/proto/firebreak/cluster/v1"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
	"github.com/firebreak-dev/firebreak/router/directory"
	"github.com/firebreak-dev/firebreak/router/watch"
	"github.com/firebreak-dev/firebreak/router/watch/hub"
	"github.com/firebreak-dev/firebreak/router/watch/packed"
)

// abroad is a router whose region iad runs db and shop, for edges whose home is ams. It also plays the gateway.
type abroad struct {
	*router
	count      int // of the apps in the directory
	globalDown bool
	ids        map[string]uint64 // of the interests by app; the list of routed apps has the empty name
}

func newAbroad(t *testing.T, known ...watch.LastKnown) *abroad {
	r := &abroad{router: newRouter(t), count: 2, ids: map[string]uint64{}}
	r.Hub = hub.New(hub.Config{
		Directory: r, Now: func() instant.Instant { return r.now }, Feed: func(fleet.Region) *hub.Feed { return r.feed },
	})
	r.feed = r.NewFeed("iad", watch.Saved{Apps: known}, func() {})
	return r
}

func (*abroad) Apps(fleet.Region) []fleet.App { return []fleet.App{"db", "shop"} }
func (r *abroad) AppCount(fleet.Region) int   { return r.count }

func (r *abroad) AppStatus(region fleet.Region, app fleet.App) (directory.AppStatus, bool) {
	status := directory.AppStatus{Region: region, HomeOnly: r.homeOnly, Part: coverage.Part{Region: region, State: coverage.Pruned}}
	if slices.Contains(r.Apps(region), app) {
		status.Class = 1
	} else if r.globalDown {
		status.Part.State = coverage.PrunedStale
	}
	return status, true
}

func (r *abroad) edge() *hub.Client {
	return r.join("edge", &routerv1.WatchHello{AllApps: true, ServedOnly: true, Home: "ams"})
}

// open begins the stream of a gateway.
func (r *abroad) open(state clusterv1.CoverageState) {
	r.feed.Update(func(core *watch.Region) { core.Connected() })
	r.status(state)
	r.answer()
}

// answer lists no machine for each requested app.
func (r *abroad) answer() {
	var requests []*regionv1.WatchRequest
	r.feed.Read(func(core *watch.Region) { requests = core.TakeRequests() })
	for _, req := range requests {
		if add := req.GetAdd(); add != nil {
			r.ids[add.GetApp()] = add.GetId()
		}
		if app := req.GetAdd().GetApp(); app != "" {
			r.receive(&regionv1.WatchResponse{Interest: r.ids[app], Event: &regionv1.WatchResponse_Snapshot{Snapshot: &regionv1.WatchSnapshot{}}})
			r.synced(app)
		}
	}
}

func (r *abroad) synced(app string) {
	r.receive(&regionv1.WatchResponse{Interest: r.ids[app], Event: &regionv1.WatchResponse_Synced{Synced: &regionv1.WatchSynced{}}})
}

func (r *abroad) list(apps ...string) {
	r.receive(&regionv1.WatchResponse{Interest: r.ids[""], Event: &regionv1.WatchResponse_RoutedApps{RoutedApps: &regionv1.RoutedApps{Added: apps}}})
	r.synced("")
}

// expect checks which apps come and go for a client. "*" is the complete list of apps, and "?" an incomplete one.
func (r *abroad) expect(c *hub.Client, want string) {
	r.t.Helper()
	c.Tick()
	first, _ := responses(c)
	r.answer()
	second, _ := responses(c)
	var got []string
	for _, m := range slices.Concat(first, second) {
		switch {
		case m.GetLeft() != nil:
			got = append(got, "-"+m.GetApp())
		case m.GetAppSynced() == nil:
		case m.GetApp() == fleet.AllApps && !m.GetAppSynced().GetComplete():
			got = append(got, "?")
		default:
			got = append(got, m.GetApp())
		}
	}
	if strings.Join(got, " ") != want {
		r.t.Errorf("got %q, want %q", got, want)
	}
}

const (
	ready   = clusterv1.CoverageState_COVERAGE_STATE_LIVE
	unready = clusterv1.CoverageState_COVERAGE_STATE_STALE
)

// servingEdge returns an edge that has got shop.
func (r *abroad) servingEdge() *hub.Client {
	r.t.Helper()
	c := r.edge()
	r.open(ready)
	r.expect(c, "")
	r.list("shop")
	r.expect(c, "shop *")
	return c
}

func TestChangesOfAnUnroutedAppSendAnEdgeNoMessage(t *testing.T) {
	r := newAbroad(t)
	edge := r.servingEdge()
	all := r.join("all", &routerv1.WatchHello{AllApps: true})
	r.expect(all, "shop db *")
	var toEdge, toAll int
	for i := range 200 {
		m := &regionv1.Machine{Worker: "w1", Id: fmt.Sprint("m", i), App: "db"}
		r.receive(&regionv1.WatchResponse{Interest: r.ids["db"], Event: &regionv1.WatchResponse_Machine{Machine: m}})
		r.DirectoryChanged("iad", "db")
		messages, _ := responses(edge)
		toEdge += len(messages)
		messages, _ = responses(all)
		toAll += len(messages)
	}
	if toEdge != 0 || toAll < 200 {
		t.Errorf("the edge got %d messages, and a client of all apps %d", toEdge, toAll)
	}
}

func TestOnlyAReadyGatewayTakesARoutedAppAway(t *testing.T) {
	r := newAbroad(t)
	c := r.servingEdge()
	r.feed.Update(func(core *watch.Region) { core.Lost("cut", r.now) })
	r.expect(c, "?")
	r.open(unready)
	r.list()
	r.expect(c, "")
	r.status(ready)
	r.expect(c, "-shop *")
}

func TestARegionThatRefusesItsRoutedAppsSendsAllApps(t *testing.T) {
	r := newAbroad(t)
	c := r.servingEdge()
	r.open(ready)
	r.receive(&regionv1.WatchResponse{Interest: r.ids[""], Event: &regionv1.WatchResponse_Refused{Refused: &regionv1.WatchRefused{}}})
	r.expect(c, "db")
	r.open(ready)
	r.list("shop")
	r.expect(c, "-db")
}

func TestTheLimitOfAppsHidesNoRoutedApp(t *testing.T) {
	r := newAbroad(t)
	r.count = hub.MaxAppsOfRegion + 1
	r.servingEdge()
	if limit, _ := r.TooManyApps(); limit != 0 {
		t.Errorf("the limit of %d raises an alarm", limit)
	}
	r.expect(r.join("at home", &routerv1.WatchHello{AllApps: true, ServedOnly: true, Home: "iad"}), "shop ?")
}

func TestANewRoutedAppArrivesWhileGlobalIsDown(t *testing.T) {
	r := newAbroad(t)
	c := r.servingEdge()
	r.globalDown = true
	r.expect(c, "?")
	r.list("blog")
	r.expect(c, "blog")
}

func TestARegionThatAnEdgeMayNotUseIsNotWatched(t *testing.T) {
	r := newAbroad(t)
	c := r.servingEdge()
	r.expect(r.join("alone", &routerv1.WatchHello{AllApps: true, ServedOnly: true, Home: "ams", Failover: &routerv1.Regions{}}), "*")
	r.homeOnly = true
	r.expect(c, "-shop")
	r.feed.Read(func(core *watch.Region) {
		if !core.Idle() {
			t.Error("the region is still watched")
		}
	})
}

func TestASilentRegionDelaysTheListOfAppsByTwoSeconds(t *testing.T) {
	r := newAbroad(t)
	c := r.edge()
	r.expect(c, "")
	r.now = r.now.Add(2 * time.Second)
	r.expect(c, "?")
}

func TestARestartedRouterKnowsTheRoutedAppsOfADeadRegion(t *testing.T) {
	m, err := packed.Pack(&regionv1.Machine{Worker: "w1", Id: "m1", App: "shop", Metadata: `{"firebreak":{"routes":["shop.example.com"]}}`})
	if err != nil {
		t.Fatal(err)
	}
	r := newAbroad(t, watch.LastKnown{App: "shop", Machines: []packed.Machine{m}})
	c := r.edge()
	r.feed.Update(func(core *watch.Region) { core.Lost("dead", r.now) })
	if got := (&peer{Client: c}).machines(); got != "m1" {
		t.Errorf("the edge got the machines %q", got)
	}
}

func TestAnUnroutedAppDoesNotWaitForAForeignEdge(t *testing.T) {
	r := newAbroad(t)
	r.join("canary", &routerv1.WatchHello{AllApps: true, ServedOnly: true, Home: "ams", Check: works})
	other := r.join("other", &routerv1.WatchHello{}, "db")
	r.open(ready)
	m := &regionv1.Machine{Worker: "w1", Id: "m1", App: "db"}
	r.receive(&regionv1.WatchResponse{Interest: r.ids["db"], Event: &regionv1.WatchResponse_Machine{Machine: m}})
	if got := (&peer{Client: other}).machines(); got != "m1" {
		t.Errorf("got the machines %q", got)
	}
}
