package hub_test

import (
	"errors"
	"fmt"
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
)

// router is a hub with one region, iad. It is also the hub's directory, which has the app web
// there and cannot rule out any other. Package internal/lab/sim/canarysim tests whole histories.
type router struct {
	*hub.Hub
	t      *testing.T
	now    instant.Instant
	feed   *hub.Feed
	denied []string
	empty  bool // the directory proves that the region has no app

	draining, homeOnly bool

	ams *hub.Feed // if set, a second region, in which the directory has all apps whose names begin with app-
}

func newRouter(t *testing.T) *router {
	r := &router{t: t, now: instant.Of(time.Unix(1_700_000_000, 0), time.Hour)}
	r.Hub = hub.New(hub.Config{
		Directory: r, Now: func() instant.Instant { return r.now }, Reschedule: func() {},
		Feed: r.feedOf, DeniedApps: func() []string { return r.denied },
	})
	r.feed = r.NewFeed("iad", nil, func() {})
	return r
}

func (r *router) feedOf(region fleet.Region) *hub.Feed {
	if region == "ams" && r.ams != nil {
		return r.ams
	}
	return r.feed
}

func (r *router) Regions() []fleet.Region {
	if r.ams != nil {
		return []fleet.Region{"ams", "iad"}
	}
	return []fleet.Region{"iad"}
}

func (*router) Apps(fleet.Region) []fleet.App { return []fleet.App{"web"} }
func (*router) AppCount(fleet.Region) int     { return 1 }
func (*router) ListAge() time.Duration        { return 0 }

func (r *router) AppStatus(region fleet.Region, app fleet.App) (directory.AppStatus, bool) {
	status := directory.AppStatus{Region: region, Part: coverage.Part{Region: region, State: coverage.PrunedStale}}
	status.Draining = r.draining
	status.HomeOnly = r.homeOnly
	if region == "ams" && r.ams != nil && strings.HasPrefix(string(app), "app-") {
		status.Class = 1
	} else if r.empty {
		status.Part.State = coverage.Pruned
	} else if app == "web" {
		status.Class = 1
	}
	return status, true
}

// join connects a client that watches some apps.
func (r *router) join(name string, hello *routerv1.WatchHello, apps ...string) *hub.Client {
	c := r.Join(hub.Connection{Hello: hello, Name: name, Wake: func() {}})
	for _, app := range apps {
		if err := c.Handle(&routerv1.WatchRequest{Part: &routerv1.WatchRequest_AddApp{AddApp: app}}); err != nil {
			r.t.Fatal(err)
		}
	}
	return c
}

// watched returns how many apps are watched in the region.
func (r *router) watched() (n int) {
	r.feed.Read(func(core *watch.Region) { n = core.AppCount() })
	return n
}

// receive passes messages of the gateway to the feed.
func (r *router) receive(messages ...*regionv1.WatchResponse) {
	r.feed.Update(func(core *watch.Region) {
		for _, m := range messages {
			if err := core.Handle(m, r.now); err != nil {
				r.t.Fatal(err)
			}
		}
	})
}

// connect begins the stream of a ready gateway, which lists the machines of the first app.
func (r *router) connect(machines ...*regionv1.Machine) {
	r.feed.Update(func(core *watch.Region) { core.Connected(1, r.now) })
	live := &regionv1.WatchStatus{Coverage: &clusterv1.Coverage{State: clusterv1.CoverageState_COVERAGE_STATE_LIVE}}
	r.receive(&regionv1.WatchResponse{Event: &regionv1.WatchResponse_Status{Status: live}})
	r.list(1, machines...)
}

// list passes the gateway's first list for an interest.
func (r *router) list(interest uint64, machines ...*regionv1.Machine) {
	r.receive(&regionv1.WatchResponse{Interest: interest, Event: &regionv1.WatchResponse_Snapshot{Snapshot: &regionv1.WatchSnapshot{}}})
	for _, m := range machines {
		r.receive(&regionv1.WatchResponse{Interest: interest, Event: &regionv1.WatchResponse_Machine{Machine: m}})
	}
	r.receive(&regionv1.WatchResponse{Interest: interest, Event: &regionv1.WatchResponse_Synced{Synced: &regionv1.WatchSynced{}}})
}

var m1 = &regionv1.Machine{
	Worker: "w1", Id: "m1", App: "web", Current: true, Routable: true, State: regionv1.MachineState_MACHINE_STATE_STARTED,
}

// step returns the machines that a client gets now, and the function that answers its batch.
func step(c *hub.Client) (machines string, answer func()) {
	messages, _ := c.Step()
	var batch uint64
	for _, m := range messages {
		machines += m.GetMachine().GetId()
		batch = max(batch, m.GetBatchEnd().GetBatch())
	}
	part := &routerv1.WatchRequest_Answer{Answer: &routerv1.BatchAnswer{Batch: batch}}
	return machines, func() { _ = c.Handle(&routerv1.WatchRequest{Part: part}) }
}

func TestAChangeReachesTheOthersAfterTheCanaryHasAnswered(t *testing.T) {
	r := newRouter(t)
	first := r.join("p1", &routerv1.WatchHello{Answers: true, Checks: true}, "web")
	other := r.join("p2", &routerv1.WatchHello{}, "web")
	r.connect()
	_, answerPing := step(first)
	answerPing()
	step(other)

	r.receive(&regionv1.WatchResponse{Interest: 1, Event: &regionv1.WatchResponse_Machine{Machine: m1}})
	tried, answer := step(first)
	early, _ := step(other)
	answer()
	if late, _ := step(other); tried != "m1" || early != "" || late != "m1" {
		t.Errorf("the canary got %q; the other got %q before its answer and %q after it", tried, early, late)
	}
}

// newInRegion returns a router at which the first machine of web in iad has arrived. So far only
// other, which is no canary, has subscribed there.
func newInRegion(t *testing.T, allApps bool, apps ...string) (r *router, canary, other *hub.Client) {
	r = newRouter(t)
	r.empty = true
	canary = r.join("p1", &routerv1.WatchHello{Answers: true, Checks: true, AllApps: allApps}, apps...)
	other = r.join("p2", &routerv1.WatchHello{}, "web")
	asked := uint64(r.watched()) // the region has none of these apps yet
	r.connect()
	for interest := uint64(2); interest <= asked; interest++ {
		r.list(interest)
	}
	_, answerPing := step(canary)
	answerPing()
	step(other)
	r.empty = false
	r.DirectoryChanged("iad", "web")
	step(other)
	r.list(asked+1, m1)
	return r, canary, other
}

func TestAnAppThatIsNewInARegionWaitsUntilItsCanaryHasSubscribed(t *testing.T) {
	for allApps, apps := range map[bool][]string{false: {"web"}, true: nil} {
		_, canary, other := newInRegion(t, allApps, apps...)
		early, _ := step(other)
		tried, answer := step(canary)
		answer()
		if late, _ := step(other); tried != "m1" || early != "" || late != "m1" {
			t.Errorf("all apps %v: the canary got %q; the other got %q before its answer and %q after it", allApps, tried, early, late)
		}
	}
}

func TestANewAppWaitsTwoSecondsForACanaryThatDoesNotSubscribe(t *testing.T) {
	r, _, other := newInRegion(t, false, "web")
	for _, want := range []string{"", "m1"} {
		r.now = r.now.Add(time.Second)
		r.Advance(false)
		if got, _ := step(other); got != want {
			t.Errorf("the other got %q, want %q", got, want)
		}
	}
}

func TestANewAppDoesNotWaitForACanaryOfOtherApps(t *testing.T) {
	_, _, other := newInRegion(t, false, "api")
	if got, _ := step(other); got != "m1" {
		t.Errorf("the other got %q, want m1", got)
	}
}

func names(prefix string, n int) (out []string) {
	for i := range n {
		out = append(out, fmt.Sprint(prefix, "-", i))
	}
	return out
}

func TestUnprovenAppsAreWatchedAtALimitedRate(t *testing.T) {
	r := newRouter(t)
	r.ams = r.NewFeed("ams", nil, func() {})
	for _, scanner := range []string{"s1", "s2", "s3"} {
		r.join(scanner, &routerv1.WatchHello{}, names(scanner, 500)...)
	}
	unlisted := r.watched()
	if unlisted != 200 {
		t.Errorf("%d names are watched that the directory has nowhere, want the burst of 200", unlisted)
	}
	c := r.join("p1", &routerv1.WatchHello{}, names("app", 500)...)
	if got := r.watched() - unlisted; got != 200 {
		t.Errorf("%d apps of ams are watched at once, want their own burst of 200", got)
	}
	r.now = r.now.Add(hub.TickEvery)
	if err := c.Tick(); err != nil || r.watched()-unlisted != 250 {
		t.Errorf("%d apps after half a second, want 50 more: %v", r.watched(), err)
	}
	r.join("p2", &routerv1.WatchHello{}, "web")
	if got := r.watched() - unlisted; got != 251 {
		t.Errorf("%d apps, want one more: the limit is not for an app that the directory has", got)
	}
}

func TestAWatchEndsWhenItsDeniedAppIsAllowedAgain(t *testing.T) {
	r := newRouter(t)
	r.denied = []string{"web"}
	c := r.join("p1", &routerv1.WatchHello{}, "web")
	if err := c.Tick(); err != nil || r.watched() != 0 {
		t.Errorf("while it is denied: %d apps are watched, %v", r.watched(), err)
	}
	r.denied = nil
	if err := c.Tick(); !errors.Is(err, hub.ErrWatchAgain) {
		t.Errorf("got %v, want %v", err, hub.ErrWatchAgain)
	}
}
