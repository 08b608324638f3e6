package hub_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/coverage"
	"github.com/firebreak-dev/firebreak/internal/fleet/instant"
	clusterv1 "github.com/firebreak-dev/firebreak/proto/firebreak/cluster/v1"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
	"github.com/firebreak-dev/firebreak/router/directory"
	"github.com/firebreak-dev/firebreak/router/watch"
	"github.com/firebreak-dev/firebreak/router/watch/hub"
)

// homeRouter is a hub with the regions fra and iad, for proxies whose home is iad. It is also the
// directory, which has only the app web in both, and it plays their gateways.
type homeRouter struct {
	*hub.Hub
	t         *testing.T
	now       instant.Instant
	feeds     map[fleet.Region]*hub.Feed
	interests map[string]uint64 // that the gateways serve, by "region/app"
	denied    []string
}

func newHomeRouter(t *testing.T) *homeRouter {
	r := &homeRouter{t: t, now: instant.Of(time.Unix(1_700_000_000, 0), time.Hour), feeds: map[fleet.Region]*hub.Feed{}, interests: map[string]uint64{}}
	r.Hub = hub.New(hub.Config{
		Directory: r, Now: func() instant.Instant { return r.now }, Reschedule: func() {},
		Feed: func(region fleet.Region) *hub.Feed { return r.feeds[region] }, DeniedApps: func() []string { return r.denied },
	})
	for _, region := range r.Regions() {
		r.feeds[region] = r.NewFeed(region, nil, func() {})
		r.feeds[region].Update(func(core *watch.Region) { core.Connected(1, r.now) })
		live := &regionv1.WatchStatus{Coverage: &clusterv1.Coverage{State: clusterv1.CoverageState_COVERAGE_STATE_LIVE}}
		r.receive(region, &regionv1.WatchResponse{Event: &regionv1.WatchResponse_Status{Status: live}})
	}
	return r
}

func (*homeRouter) Regions() []fleet.Region       { return []fleet.Region{"fra", "iad"} }
func (*homeRouter) Apps(fleet.Region) []fleet.App { return []fleet.App{"web"} }
func (*homeRouter) AppCount(fleet.Region) int     { return 1 }
func (*homeRouter) ListAge() time.Duration        { return 0 }

func (r *homeRouter) AppStatus(region fleet.Region, app fleet.App) (directory.AppStatus, bool) {
	status := directory.AppStatus{Region: region, Part: coverage.Part{Region: region, State: coverage.Pruned}}
	if app == "web" {
		status.Class = 1
	}
	return status, r.feeds[region] != nil
}

func (r *homeRouter) check(err error) {
	r.t.Helper()
	if err != nil {
		r.t.Fatal(err)
	}
}

func (r *homeRouter) receive(region fleet.Region, msg *regionv1.WatchResponse) {
	r.feeds[region].Update(func(core *watch.Region) { r.check(core.Handle(msg, r.now)) })
}

// serve lets the gateways list each new app as empty.
func (r *homeRouter) serve() {
	for _, region := range r.Regions() {
		var requests []*regionv1.WatchRequest
		r.feeds[region].Read(func(core *watch.Region) { requests = core.TakeRequests() })
		for _, req := range requests {
			if add := req.GetAdd(); add != nil {
				r.interests[string(region)+"/"+add.GetApp()] = add.GetId()
				r.receive(region, &regionv1.WatchResponse{Interest: add.GetId(), Event: &regionv1.WatchResponse_Snapshot{Snapshot: &regionv1.WatchSnapshot{}}})
				r.receive(region, &regionv1.WatchResponse{Interest: add.GetId(), Event: &regionv1.WatchResponse_Synced{Synced: &regionv1.WatchSynced{}}})
			}
		}
	}
}

// start starts a machine, at position 7 of its worker.
func (r *homeRouter) start(region fleet.Region, app, id string) {
	m := &regionv1.Machine{Worker: "w1", Id: id, App: app, Current: true, Routable: true, State: regionv1.MachineState_MACHINE_STATE_STARTED}
	r.receive(region, &regionv1.WatchResponse{
		Interest: r.interests[string(region)+"/"+app], Event: &regionv1.WatchResponse_Machine{Machine: m},
		WorkerPosition: &clusterv1.Point{Boot: 1, Version: 7},
	})
}

func (r *homeRouter) isWatched(region fleet.Region, app fleet.App) (watched bool) {
	r.feeds[region].Read(func(core *watch.Region) { watched = core.Watches(app) })
	return watched
}

// watchHome begins a WatchHome.
func (r *homeRouter) watchHome(name string, hello *routerv1.WatchHello) *hub.Client {
	hello.Home = "iad"
	return r.Join(hub.Connection{Hello: hello, OnlyHome: true, Name: name, Wake: func() {}})
}

func (r *homeRouter) watch(hello *routerv1.WatchHello) *hub.Client {
	return r.Join(hub.Connection{Hello: hello, Wake: func() {}})
}

// read returns the messages of a client, before and after the gateways have answered.
func (r *homeRouter) read(c *hub.Client) []*routerv1.WatchResponse {
	first, _ := c.Step()
	r.serve()
	second, _ := c.Step()
	return slices.Concat(first, second)
}

// pass lets some time pass in ticks, and returns the messages of a client.
func (r *homeRouter) pass(d time.Duration, c *hub.Client) (messages []*routerv1.WatchResponse) {
	for range d / hub.TickEvery {
		r.now = r.now.Add(hub.TickEvery)
		r.Advance(false)
		r.check(c.Tick())
		messages = append(messages, r.read(c)...)
	}
	return messages
}

// joinCanary begins the WatchHome of a canary of all apps, which answers its first ping.
func (r *homeRouter) joinCanary(name string) *hub.Client {
	c := r.watchHome(name, &routerv1.WatchHello{AllApps: true, Answers: true, Checks: true})
	for _, m := range r.read(c) {
		if end := m.GetBatchEnd(); end != nil {
			r.check(c.Handle(&routerv1.WatchRequest{Part: &routerv1.WatchRequest_Answer{Answer: &routerv1.BatchAnswer{Batch: end.GetBatch()}}}))
		}
	}
	return c
}

func homeApp(app string) *routerv1.WatchRequest {
	return &routerv1.WatchRequest{Part: &routerv1.WatchRequest_HomeApp{HomeApp: app}}
}

func progress(p *routerv1.CheckProgress) *routerv1.WatchRequest {
	return &routerv1.WatchRequest{Part: &routerv1.WatchRequest_Progress{Progress: p}}
}

// machinesIn lists the machines in some messages, sorted, each with its worker's position.
func machinesIn(messages []*routerv1.WatchResponse) string {
	var out []string
	for _, m := range messages {
		if m.GetMachine() != nil {
			out = append(out, fmt.Sprint(m.GetRegion(), "/", m.GetMachine().GetId(), "@", m.GetWorkerPosition().GetVersion()))
		}
	}
	slices.Sort(out)
	return strings.Join(out, " ")
}

func (r *homeRouter) expectVerdicts(when string, messages []*routerv1.WatchResponse, want ...string) {
	r.t.Helper()
	var got []string
	for _, m := range messages {
		if v := m.GetVerdicts(); v != nil {
			got = append(got, fmt.Sprint("wait ", v.GetWaitingApps(), " hold ", v.GetHeldApps(), " deny ", v.GetDeniedApps(), " outdated ", v.GetOutdated()))
		}
	}
	if diff := cmp.Diff(want, got); diff != "" {
		r.t.Errorf("verdicts %s (-want +got):\n%s", when, diff)
	}
}

const (
	noVerdict    = "wait [] hold [] deny [] outdated false"
	waitsForWeb  = "wait [web] hold [] deny [] outdated false"
	holdsWeb     = "wait [] hold [web] deny [] outdated false"
	deniesWeb    = "wait [] hold [] deny [web] outdated false"
	seesNoRegion = "wait [] hold [] deny [] outdated true"
)

func TestEachWatchOfAProxyGetsOnlyItsRegions(t *testing.T) {
	r := newHomeRouter(t)
	clients := map[string]*hub.Client{
		"iad/m1@7":          r.watchHome("", &routerv1.WatchHello{AllApps: true}),
		"fra/m2@7":          r.watch(&routerv1.WatchHello{AllApps: true, Home: "iad", WithoutHome: true}),
		"fra/m2@7 iad/m1@7": r.watch(&routerv1.WatchHello{AllApps: true, Home: "iad"}),
	}
	for _, c := range clients {
		r.read(c)
	}
	r.start("iad", "web", "m1")
	r.start("fra", "web", "m2")
	for want, c := range clients {
		if got := machinesIn(r.read(c)); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
	if got := r.ClientCount(); got != 2 {
		t.Errorf("%d clients, want the two watches of a proxy to count as one", got)
	}
}

func TestOnlyTheFirstMessageSaysThatTheHomeIsLeftOut(t *testing.T) {
	for _, tt := range []struct {
		name  string
		hello *routerv1.WatchHello
		want  []int
	}{
		{"asked for", &routerv1.WatchHello{Home: "iad", WithoutHome: true}, []int{0}},
		{"not asked for", &routerv1.WatchHello{Home: "iad"}, nil},
		{"no home", &routerv1.WatchHello{WithoutHome: true}, nil},
		{"invalid home", &routerv1.WatchHello{Home: "no such/region", WithoutHome: true}, nil},
	} {
		r := newHomeRouter(t)
		tt.hello.AllApps = true
		c := r.watch(tt.hello)
		messages := r.read(c)
		r.start("fra", "web", "m2")
		messages = append(messages, r.pass(time.Second, c)...)
		var flagged []int
		for i, m := range messages {
			if m.GetWithoutHome() {
				flagged = append(flagged, i)
			}
		}
		if !slices.Equal(flagged, tt.want) || machinesIn(messages) == "" {
			t.Errorf("%s: of %d messages, %v have the flag", tt.name, len(messages), flagged)
		}
		r.expectVerdicts("on Watch", messages)
	}
}

func TestAnAppThatAProxyNamesIsWatchedAlthoughTheDirectoryLacksIt(t *testing.T) {
	for _, allApps := range []bool{true, false} {
		r := newHomeRouter(t)
		c := r.watchHome("", &routerv1.WatchHello{AllApps: allApps})
		if !allApps {
			r.check(c.Handle(&routerv1.WatchRequest{Part: &routerv1.WatchRequest_AddApp{AddApp: "new"}}))
		}
		r.read(c)
		if r.isWatched("iad", "new") {
			t.Errorf("all apps %v: the app is watched before it is named", allApps)
		}
		r.check(c.Handle(homeApp("new")))
		r.read(c)
		r.start("iad", "new", "m1")
		if got := machinesIn(r.read(c)); got != "iad/m1@7" || r.isWatched("fra", "new") {
			t.Errorf("all apps %v: got %q; watched abroad: %v", allApps, got, r.isWatched("fra", "new"))
		}
	}
}

func TestTheWatchOfANamedAppEndsIfNothingConfirmsTheApp(t *testing.T) {
	r := newHomeRouter(t)
	c := r.watchHome("", &routerv1.WatchHello{AllApps: true})
	r.check(c.Handle(homeApp("new")))
	r.pass(2*coverage.MaxAge-time.Second, c)
	if !r.isWatched("iad", "new") {
		t.Error("the watch has ended before the directory could have the app")
	}
	hasLeft := func(m *routerv1.WatchResponse) bool { return m.GetLeft() != nil && m.GetApp() == "new" }
	if told := slices.ContainsFunc(r.pass(time.Second, c), hasLeft); !told || r.isWatched("iad", "new") {
		t.Errorf("the proxy hears that the app has left: %v; still watched: %v", told, r.isWatched("iad", "new"))
	}
}

func TestNamingAnAppDoesNotAddItToAWatchOfOtherApps(t *testing.T) {
	r := newHomeRouter(t)
	c := r.watchHome("", &routerv1.WatchHello{})
	r.check(c.Handle(homeApp("new")))
	r.read(c)
	if r.isWatched("iad", "new") {
		t.Error("the app is watched")
	}
}

func TestEmptyVerdictsAreSentOnce(t *testing.T) {
	r := newHomeRouter(t)
	c := r.watchHome("", &routerv1.WatchHello{AllApps: true})
	r.expectVerdicts("at the start", r.read(c), noVerdict)
	r.expectVerdicts("later", r.pass(3*time.Second, c))
}

func TestAWaitLastsOnlyWhileTheCanaryReportsProgress(t *testing.T) {
	r := newHomeRouter(t)
	canary := r.joinCanary("p1")
	other := r.watchHome("", &routerv1.WatchHello{AllApps: true})
	r.read(other)
	r.start("iad", "web", "m1")
	r.read(canary)
	r.expectVerdicts("while the canary is silent", r.read(other))
	r.check(canary.Handle(progress(&routerv1.CheckProgress{ElapsedMs: 100})))
	r.expectVerdicts("after its report", r.read(other), waitsForWeb)
	r.expectVerdicts("after the last report", r.pass(2*time.Second, other), noVerdict)
}

// holdWeb makes two canaries hang with a machine. It returns a further proxy at home, which has heard of the hold.
func (r *homeRouter) holdWeb() *hub.Client {
	canaries := []*hub.Client{r.joinCanary("p1"), r.joinCanary("p2")}
	other := r.watchHome("", &routerv1.WatchHello{AllApps: true})
	r.start("iad", "web", "m1")
	for _, c := range canaries {
		r.check(c.Handle(progress(&routerv1.CheckProgress{Hung: true, Apps: []string{"no such/app", "web"}})))
	}
	r.pass(2*time.Second, other)
	return other
}

func TestAHoldIsRenewedAtEachTick(t *testing.T) {
	r := newHomeRouter(t)
	other := r.holdWeb()
	r.expectVerdicts("in a second", r.pass(time.Second, other), holdsWeb, holdsWeb)
	r.expectVerdicts("for a new proxy", r.read(r.watchHome("", &routerv1.WatchHello{})), holdsWeb)
}

func TestARouterThatHasLostTheHomeCallsItsVerdictsOutdated(t *testing.T) {
	r := newHomeRouter(t)
	other := r.holdWeb()
	r.feeds["fra"].Update(func(core *watch.Region) { core.Lost("cut", r.now) })
	r.expectVerdicts("without another region", r.pass(hub.TickEvery, other), holdsWeb)
	r.feeds["iad"].Update(func(core *watch.Region) { core.Lost("cut", r.now) })
	r.expectVerdicts("without the home", r.pass(time.Second, other), seesNoRegion, seesNoRegion)
}

func TestADeniedAppIsNamedAtEachTickUntilItIsAllowed(t *testing.T) {
	r := newHomeRouter(t)
	c := r.watchHome("", &routerv1.WatchHello{})
	r.read(c)
	r.denied = []string{"web"}
	r.expectVerdicts("while it is denied", r.pass(time.Second, c), deniesWeb, deniesWeb)
	r.denied = nil
	r.expectVerdicts("afterwards", r.pass(2*time.Second, c), noVerdict)
}

func TestBadRequestsForAHomeAppAreRefused(t *testing.T) {
	r := newHomeRouter(t)
	atHome := r.watchHome("", &routerv1.WatchHello{AllApps: true})
	for _, app := range []string{"", fleet.AllApps, "no such/app", strings.Repeat("a", 10_000)} {
		if atHome.Handle(homeApp(app)) == nil {
			t.Errorf("the app %.20q is accepted", app)
		}
	}
	for _, withoutHome := range []bool{true, false} {
		c := r.watch(&routerv1.WatchHello{AllApps: true, Home: "iad", WithoutHome: withoutHome})
		if err := c.Handle(homeApp("new")); err == nil || !strings.Contains(err.Error(), "only in WatchHome") {
			t.Errorf("on Watch, without_home %v: got %v", withoutHome, err)
		}
	}
}

func TestAHomeThatTheFleetLacksHasNoApps(t *testing.T) {
	r := newHomeRouter(t)
	c := r.Join(hub.Connection{Hello: &routerv1.WatchHello{AllApps: true, Home: "ams"}, OnlyHome: true, Wake: func() {}})
	r.check(c.Handle(homeApp("new")))
	r.expectVerdicts("for that home", r.pass(time.Second, c), noVerdict) // a feed of ams would be nil
}

func TestOnlyACanaryCanReportAHungCheck(t *testing.T) {
	r := newHomeRouter(t)
	canary := r.joinCanary("p1")
	noCanary := r.watchHome("p2", &routerv1.WatchHello{AllApps: true, Answers: true})
	r.start("iad", "web", "m1")
	r.read(canary)
	r.read(noCanary)
	r.check(noCanary.Handle(progress(&routerv1.CheckProgress{Hung: true, Apps: []string{"web"}})))
	r.expectVerdicts("after its report", r.pass(2*time.Second, noCanary))
}
