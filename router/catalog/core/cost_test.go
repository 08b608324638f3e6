package core_test

import (
	"fmt"
	"runtime"
	"syscall"
	"testing"
	"time"

	clusterv1 "github.com/firebreak-dev/firebreak/proto/firebreak/cluster/v1"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
	"github.com/firebreak-dev/firebreak/router/catalog/core"
)

// shape describes a large app and its catalog. One machine in ten runs in ams, and the others in iad.
type shape struct {
	name   string
	home   bool // it is iad
	node   bool // a node of the home sends each change before the router does
	routes bool // the machines have two host names, and the catalog probes ports
	spills bool // two machines in three fail in iad
	ports  bool // the machines of a worker share its address
	saves  bool // the last-good file is encoded after each change
	repeat bool // one machine has the address and port of another
	mixed  bool // neighbours have different weights

	lists float64 // the most that a change may allocate, in copies of the list
}

var shapes = []shape{
	{name: "no-home", lists: 1.2},
	{name: "no-home+ports", ports: true, lists: 1.2},
	{name: "no-home+repeat", repeat: true, lists: 2.3},
	{name: "home", home: true, lists: 1.2},
	{name: "home+weights", home: true, mixed: true, lists: 1.2},
	{name: "home+node", home: true, node: true, lists: 1.2},
	{name: "home+node+routes", home: true, node: true, routes: true, lists: 1.3},
	{name: "home+spill", home: true, spills: true, lists: 1.7}, // its endpoints have other weights than its candidates
	{name: "home+spill+weights", home: true, spills: true, mixed: true, lists: 2.2},
	{name: "home+save", home: true, saves: true, lists: 1.5},
}

// large is a catalog with an app of some shape.
type large struct {
	*core.Core
	shape
	size int
	app  *core.App
}

func failChecks(m *regionv1.Machine) {
	m.Routable = false
	m.Health = regionv1.HealthStatus_HEALTH_STATUS_FAILING
}

func (l *large) machine(i int) *regionv1.Machine {
	m := machine(fmt.Sprintf("m%013d", i), fmt.Sprintf("10.0.%d.%d", i>>8, i&255))
	m.Worker = fmt.Sprint("worker-", i%199)
	m.State = regionv1.MachineState_MACHINE_STATE_STARTED
	m.Services = []*regionv1.Service{{Name: "http", Port: 80}}
	if l.ports {
		m.Addresses[0] = fmt.Sprint("10.0.0.", i%199)
		m.Services[0].Port = uint32(1024 + i)
	}
	if l.repeat && i == 3 {
		m.Addresses[0] = "10.0.0.2"
	}
	if l.mixed {
		m.Metadata = fmt.Sprintf(`{"firebreak":{"weight":%d}}`, 1+i%4)
	}
	if l.routes {
		m.Metadata = fmt.Sprintf(`{"firebreak":{"routes":["shop%d.example.com"]}}`, min(i%7, 1))
	}
	if l.spills && i%10 != 0 && i%3 != 1 {
		failChecks(m)
	}
	return m
}

func newLarge(s shape, size int) *large {
	l := &large{Core: core.New(""), shape: s, size: size}
	if s.home {
		l.Place.Home = "iad"
	}
	l.KeepRoutes = s.routes
	l.startProbes()
	l.Connected()
	var atHome []*regionv1.Machine
	l.step(in("iad", live), in("iad", &routerv1.RegionReset{}), in("ams", live), in("ams", &routerv1.RegionReset{}))
	for i := range size {
		if i%10 == 0 {
			l.step(in("ams", l.machine(i)))
			continue
		}
		l.step(in("iad", l.machine(i)))
		atHome = append(atHome, l.machine(i))
	}
	regions := announced(true, map[string]clusterv1.CoverageState{"ams": live, "iad": live})
	l.step(in("iad", &routerv1.RegionSynced{}), in("ams", &routerv1.RegionSynced{}), in("", regions))
	if s.node {
		l.Home.StepNode(core.NodeEvent{Kind: core.NodeConnected, Ready: true}, now)
		l.Home.StepNode(nodeEvent(core.NodeList, nil, atHome...), now)
		l.Home.StepNode(core.NodeEvent{Kind: core.NodeSynced, All: true}, now)
	}
	l.install()
	return l
}

func (l *large) step(messages ...*routerv1.WatchResponse) {
	for _, m := range messages {
		l.Step(m, now)
	}
}

// send passes a change in iad to the catalog, from each of its sources.
func (l *large) send(event any) {
	resp := in("iad", event)
	if l.node {
		l.Home.StepNode(nodeEvent(core.NodeChange, resp.GetGone(), resp.GetMachine()), now)
		l.install()
	}
	l.step(resp)
	l.install()
	if l.saves {
		l.Append(nil, "test", now)
	}
}

func (l *large) install() {
	l.probe()
	if app := l.Ready()["web"]; app != nil {
		l.app = app
	}
	l.Routes.Table(now)
}

// healthy returns a healthy machine in iad, and another one for each n.
func (l *large) healthy(n int) *regionv1.Machine { return l.machine((1 + 30*n) % (l.size / 30 * 30)) }

// largeChanges return the nth change of a kind.
var largeChanges = []struct {
	name  string
	event func(l *large, n int) any
}{
	{"health", func(l *large, n int) any {
		m := l.healthy(n / 2)
		if n%2 == 0 {
			failChecks(m)
		}
		return m
	}},
	{"start-and-end", func(l *large, n int) any {
		m := l.machine(l.size/30*30 + 31 + n/2%100*30)
		if n%2 == 1 {
			return &regionv1.MachineGone{Worker: m.Worker, Id: m.Id, Ended: true}
		}
		return m
	}},
	{"address", func(l *large, n int) any {
		m := l.healthy(n)
		m.Addresses[0] = fmt.Sprintf("10.9.%d.%d", n>>8&255, n&255)
		return m
	}},
	{"weight", func(l *large, n int) any {
		m := l.healthy(n)
		m.Metadata = fmt.Sprintf(`{"firebreak":{"weight":%d,"routes":["shop1.example.com"]}}`, 2+n%97)
		return m
	}},
}

// cpuTime includes the time of the garbage collector.
func cpuTime() time.Duration {
	var usage syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &usage) // it fails only with a bad argument
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}

func allocatedBytes() uint64 {
	var stats runtime.MemStats
	runtime.ReadMemStats(&stats)
	return stats.TotalAlloc
}

func heapBytes() uint64 {
	runtime.GC()
	var stats runtime.MemStats
	runtime.ReadMemStats(&stats)
	return stats.HeapAlloc
}

func BenchmarkChangeInLargeApp(b *testing.B) {
	const size = 20_000
	for _, s := range shapes {
		for _, change := range largeChanges {
			b.Run("shape="+s.name+"/change="+change.name, func(b *testing.B) {
				empty := heapBytes()
				l := newLarge(s, size)
				b.ReportAllocs()
				begun := cpuTime()
				for n := 0; b.Loop(); n++ {
					before := l.app
					if l.send(change.event(l, n)); l.app == before {
						b.Fatalf("change %d has had no effect", n)
					}
				}
				b.ReportMetric((cpuTime()-begun).Seconds()*1000/float64(b.N), "cpu-ms/op")
				b.ReportMetric(float64(heapBytes()-empty)/size, "heap-B/machine")
				runtime.KeepAlive(l)
			})
		}
	}
}

func BenchmarkFirstLoad(b *testing.B) {
	const apps, machines = 9000, 240_000
	for _, s := range []shape{{name: "no-home"}, {name: "home+routes", home: true, routes: true}} {
		b.Run("shape="+s.name, func(b *testing.B) {
			l := &large{shape: s}
			var messages []*routerv1.WatchResponse
			for i := range machines {
				region := i / apps % 2
				m := in([]string{"iad", "ams"}[region], l.machine(i%60_000))
				m.GetMachine().Addresses[0] = fmt.Sprintf("10.%d.%d.%d", region, i%60_000>>8, i%60_000&255) // the regions share none
				m.App = fmt.Sprint("app-", i%apps)
				messages = append(messages, m)
			}
			b.ReportAllocs()
			begun := cpuTime()
			for b.Loop() {
				l.Core = newLarge(s, 0).Core
				l.step(messages...)
				l.install()
			}
			b.ReportMetric((cpuTime()-begun).Seconds()*1000/float64(b.N), "cpu-ms/op")
		})
	}
}

func (l *large) startProbes() {
	if l.routes {
		l.Probes.Start(func() []string { return nil }, nil, now)
	}
}

func (l *large) probe() {
	if l.routes {
		l.Probes.Next(now)
	}
}

// nodeEvent returns an event with the end of a machine, or else with some machines.
func nodeEvent(kind core.NodeEventKind, gone *regionv1.MachineGone, machines ...*regionv1.Machine) core.NodeEvent {
	e := core.NodeEvent{Kind: kind, App: "web"}
	for _, m := range machines {
		e.Rows = append(e.Rows, core.NodeRow{Machine: m, Gone: gone})
	}
	return e
}
