package hub_test

import (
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
	"github.com/firebreak-dev/firebreak/router/watch/gate"
	"github.com/firebreak-dev/firebreak/router/watch/hub"
	"github.com/firebreak-dev/firebreak/router/watch/packed"
)

// router is a hub with one region, iad. It is also the hub's directory, which has the app web
// there and cannot rule out any other. Package internal/lab/sim/bordersim tests whole histories.
type router struct {
	*hub.Hub
	t        *testing.T
	now      instant.Instant
	feed     *hub.Feed
	switches hub.Switches
	interest uint64 // of the app that connect has listed
	empty    bool   // the directory proves that the region has no app

	draining, homeOnly bool

	ams *hub.Feed // if set, a second region, in which the directory has all apps whose names begin with app-
}

func newRouter(t *testing.T) *router { return startRouter(t, nil, watch.Saved{}) }

// startRouter returns a router with the files of an earlier run.
func startRouter(t *testing.T, holds []gate.Saved, machines watch.Saved) *router {
	r := &router{t: t, now: instant.Of(time.Unix(1_700_000_000, 0), 0)}
	r.Hub = hub.New(hub.Config{
		Directory: r, Now: func() instant.Instant { return r.now },
		Feed: r.feedOf, Switches: func() hub.Switches { return r.switches },
	})
	r.Restore(holds)
	r.feed = r.NewFeed("iad", machines, func() {})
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
			if err := core.Handle(m, packed.None, r.now); err != nil {
				r.t.Fatal(err)
			}
		}
	})
}

// connect begins the stream of a ready gateway, which lists the machines of the first app.
func (r *router) connect(machines ...*regionv1.Machine) {
	r.feed.Update(func(core *watch.Region) {
		core.Connected()
		r.interest = core.TakeRequests()[0].GetAdd().GetId()
	})
	r.status(ready)
	r.receive(&regionv1.WatchResponse{Interest: r.interest, Event: &regionv1.WatchResponse_Snapshot{Snapshot: &regionv1.WatchSnapshot{}}})
	r.publish(machines...)
	r.receive(&regionv1.WatchResponse{Interest: r.interest, Event: &regionv1.WatchResponse_Synced{Synced: &regionv1.WatchSynced{}}})
}

func (r *router) publish(machines ...*regionv1.Machine) {
	for _, m := range machines {
		r.receive(&regionv1.WatchResponse{Interest: r.interest, Event: &regionv1.WatchResponse_Machine{Machine: m}})
	}
}

func (r *router) status(state clusterv1.CoverageState) {
	r.receive(&regionv1.WatchResponse{Event: &regionv1.WatchResponse_Status{Status: &regionv1.WatchStatus{Coverage: &clusterv1.Coverage{State: state}}}})
}

var m1 = &regionv1.Machine{
	Worker: "w1", Id: "m1", App: "web", Current: true, Routable: true, State: regionv1.MachineState_MACHINE_STATE_STARTED,
}

// responses is Step, with the messages as the client gets them.
func responses(c *hub.Client) (out []*routerv1.WatchResponse, more bool) {
	messages, more := c.Step()
	for _, m := range messages {
		out = append(out, m.Response())
	}
	return out, more
}

func names(prefix string, n int) (out []string) {
	for i := range n {
		out = append(out, fmt.Sprint(prefix, "-", i))
	}
	return out
}

func TestUnprovenAppsAreWatchedAtALimitedRate(t *testing.T) {
	r := newRouter(t)
	r.ams = r.NewFeed("ams", watch.Saved{}, func() {})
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
	c.Tick()
	if r.watched()-unlisted != 250 {
		t.Errorf("%d apps after half a second, want 50 more", r.watched())
	}
	r.join("p2", &routerv1.WatchHello{}, "web")
	if got := r.watched() - unlisted; got != 251 {
		t.Errorf("%d apps, want one more: the limit is not for an app that the directory has", got)
	}
}
