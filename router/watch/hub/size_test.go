package hub_test

import (
	"fmt"
	"runtime"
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

// large is a hub whose regions all run the same apps, with one client that watches them all. It is
// also the hub's directory.
type large struct {
	*hub.Hub
	t       testing.TB
	now     instant.Instant
	regions []fleet.Region
	apps    []fleet.App
	feeds   map[fleet.Region]*hub.Feed
	client  *hub.Client
	pause   time.Duration // before each list that a gateway sends

	machines, announced, partial int  // that the client got
	updates                      int  // of all feeds
	complete                     bool // what it was told of the list of all apps
}

func newLarge(t testing.TB, regions, apps int) *large {
	l := &large{t: t, now: instant.Of(time.Unix(1_700_000_000, 0), time.Hour), feeds: map[fleet.Region]*hub.Feed{}}
	l.Hub = hub.New(hub.Config{
		Directory: l, Now: func() instant.Instant { return l.now },
		Feed: func(region fleet.Region) *hub.Feed { return l.feeds[region] },
	})
	for i := range regions {
		name := fleet.Region(fmt.Sprintf("r%02d", i))
		l.regions, l.feeds[name] = append(l.regions, name), l.NewFeed(name, watch.Saved{}, func() { l.updates++ })
	}
	for i := range apps {
		l.apps = append(l.apps, fleet.App(fmt.Sprintf("app-%05d", i)))
	}
	l.client = l.Join(hub.Connection{Hello: &routerv1.WatchHello{AllApps: true}, Wake: func() {}})
	l.read()
	return l
}

func (l *large) Regions() []fleet.Region       { return l.regions }
func (l *large) Apps(fleet.Region) []fleet.App { return l.apps }
func (l *large) AppCount(fleet.Region) int     { return len(l.apps) }
func (l *large) ListAge() time.Duration        { return 0 }

func (l *large) AppStatus(region fleet.Region, app fleet.App) (directory.AppStatus, bool) {
	if app == "" {
		return directory.AppStatus{Region: region, Part: coverage.Part{Region: region, State: coverage.Pruned}}, true
	}
	return directory.AppStatus{Region: region, Class: 1}, true
}

// read takes all that the client gets.
func (l *large) read() {
	for more := true; more; {
		var messages []*routerv1.WatchResponse
		messages, more = responses(l.client)
		for _, m := range messages {
			switch {
			case m.GetMachine() != nil:
				l.machines++
			case m.GetAppSynced() != nil && m.GetApp() == fleet.AllApps:
				l.complete = m.GetAppSynced().GetComplete()
			case m.GetAppSynced() != nil:
				if l.announced++; !m.GetAppSynced().GetComplete() {
					l.partial++
				}
			}
		}
	}
}

func (l *large) receive(region fleet.Region, messages ...*regionv1.WatchResponse) {
	l.feeds[region].Update(func(core *watch.Region) {
		for _, m := range messages {
			if err := core.Handle(m, packed.None, l.now); err != nil {
				l.t.Fatal(err)
			}
		}
	})
	l.read()
}

// connect begins the stream of a ready gateway in each region.
func (l *large) connect() {
	live := &regionv1.WatchStatus{Coverage: &clusterv1.Coverage{State: clusterv1.CoverageState_COVERAGE_STATE_LIVE}}
	for _, region := range l.regions {
		l.feeds[region].Update(func(core *watch.Region) { core.Connected() })
		l.receive(region, &regionv1.WatchResponse{Event: &regionv1.WatchResponse_Status{Status: live}})
	}
}

// answer sends a snapshot with some machines for each interest that was requested.
func (l *large) answer(machines int) {
	for _, region := range l.regions {
		var requests []*regionv1.WatchRequest
		l.feeds[region].Read(func(core *watch.Region) { requests = core.TakeRequests() })
		for _, req := range requests {
			l.now.Mono += l.pause
			id := req.GetAdd().GetId()
			list := []*regionv1.WatchResponse{{Interest: id, Event: &regionv1.WatchResponse_Snapshot{Snapshot: &regionv1.WatchSnapshot{}}}}
			for i := range machines {
				list = append(list, &regionv1.WatchResponse{Interest: id, Event: &regionv1.WatchResponse_Machine{Machine: &regionv1.Machine{
					Worker: "worker-1", Id: fmt.Sprint(region, "-", id, "-", i), App: req.GetAdd().GetApp(), Epoch: 1, Current: true, Routable: true,
					State: regionv1.MachineState_MACHINE_STATE_STARTED, Addresses: []string{"10.10.10.10"}, Services: []*regionv1.Service{{Name: "http", Port: 8080}},
				}}})
			}
			synced := &regionv1.WatchResponse{Interest: id, Event: &regionv1.WatchResponse_Synced{Synced: &regionv1.WatchSynced{}}}
			l.receive(region, append(list, synced)...)
		}
	}
}

func liveHeap() int {
	var stats runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&stats)
	return int(stats.HeapAlloc)
}

func TestMemoryOfWatchedApps(t *testing.T) {
	for _, tt := range []struct{ regions, apps, machines, bytesEach int }{
		{regions: 1, apps: 400, machines: 25, bytesEach: 250},
		{regions: 32, apps: 200, machines: 1, bytesEach: 1100},
	} {
		before := liveHeap()
		l := newLarge(t, tt.regions, tt.apps)
		l.connect()
		l.answer(tt.machines)
		all := tt.regions * tt.apps * tt.machines
		each := (liveHeap() - before) / all
		t.Logf("%+v: %d bytes for each machine", tt, each)
		if l.machines != all || !l.complete || each > tt.bytesEach {
			t.Errorf("%+v: %d machines, complete %v, %d bytes for each", tt, l.machines, l.complete, each)
		}
	}
}

func TestQuietAppsCostNoAllocation(t *testing.T) {
	l := newLarge(t, 1, 2000)
	if got := testing.AllocsPerRun(5, l.read); got > 10 {
		t.Errorf("%.0f allocations for a step while 2,000 apps wait for their machines", got)
	}
	l.connect()
	l.answer(1)
	tick := func() { l.feeds["r00"].Update(func(core *watch.Region) { core.Tick(l.now) }) }
	if got := testing.AllocsPerRun(5, tick); got > 10 {
		t.Errorf("%.0f allocations for a tick of 2,000 live apps", got)
	}
}

func TestAGatewayIsAskedForAllAppsOfAClientAtOnce(t *testing.T) {
	if l := newLarge(t, 3, 100); l.updates != 3 {
		t.Errorf("%d updates of 3 regions", l.updates)
	}
}

// An edge is ready once its apps are announced.
func TestNoAppIsAnnouncedWithoutItsMachinesWhileTheRegionWorksThroughThem(t *testing.T) {
	l := newLarge(t, 1, 100)
	l.pause = 100 * time.Millisecond
	l.connect()
	l.answer(1)
	if l.announced != 100 || l.partial > 0 {
		t.Errorf("%d apps are announced, %d of them without their region", l.announced, l.partial)
	}
}

// BenchmarkAllApps brings every app to a new client, and reports the memory that stays.
func BenchmarkAllApps(b *testing.B) {
	for _, apps := range []int{1500, 15_625} {
		b.Run(fmt.Sprint("pairs=", 64*apps), func(b *testing.B) {
			for b.Loop() {
				before := liveHeap()
				l := newLarge(b, 64, apps)
				l.connect()
				l.client.Tick()
				l.answer(1)
				b.ReportMetric(float64(liveHeap()-before)/float64(l.machines), "live-B/pair")
				runtime.KeepAlive(l)
			}
		})
	}
}
