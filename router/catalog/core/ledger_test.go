package core_test

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/testkit/seeded"
	clusterv1 "github.com/firebreak-dev/firebreak/proto/firebreak/cluster/v1"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
	"github.com/firebreak-dev/firebreak/router/catalog/core"
	"github.com/firebreak-dev/firebreak/router/catalog/internal/probe"
)

// twins are two catalogs that get the same random changes. The second builds its app anew each time.
type twins struct {
	*rand.Rand
	cores   [2]*core.Core
	apps    [2]*core.App
	now     time.Time
	failing int  // percentage of the machines in iad
	repeats bool // many machines have the address and port of another
	updates int  // how often the first has worked less than the second
}

const twinIDs = 300

var twinRegions = []string{"iad", "iad", "ams", "nrt"}

func newTwins(seed uint64) *twins {
	w := &twins{Rand: rand.New(rand.NewPCG(seed, 0)), now: now, failing: []int{2, 45, 90}[seed%3], repeats: seed/3%2 == 0}
	for i := range w.cores {
		c := core.New("")
		c.Place.Home = []string{"iad", "iad", "iad", ""}[seed%4]
		c.KeepRoutes = seed%5 != 0
		c.Probes.Start(func() []string { return []string{"192.0.2.1:1"} }, func(netip.Addr) bool { return false }, now)
		c.Connected()
		w.cores[i] = c
	}
	for _, region := range twinRegions {
		w.step(in(region, live))
	}
	for id := range twinIDs {
		w.step(in(twinRegions[id%4], w.machine(id)))
	}
	list := in("", announced(true, nil))
	list.App = fleet.AllApps
	w.step(in("", announced(true, map[string]clusterv1.CoverageState{"ams": live, "iad": live, "nrt": live})), list)
	return w
}

func (w *twins) step(messages ...*routerv1.WatchResponse) {
	for _, m := range messages {
		w.cores[0].Step(m, w.now)
		w.cores[1].Step(m, w.now)
	}
}

func (w *twins) rarely() bool { return w.IntN(20) == 0 }

func (w *twins) machine(id int) *regionv1.Machine {
	m := machine(fmt.Sprint("m", id), fmt.Sprintf("10.%d.%d.%d", w.IntN(4), w.IntN(250), 1+w.IntN(250)))
	if w.updates > 0 && w.rarely() {
		m.Addresses[0] = fmt.Sprint("10.9.9.", 1+w.IntN(4))
	}
	if w.repeats {
		m.Addresses[0] = fmt.Sprintf("10.0.%d.%d", w.IntN(8), 1+w.IntN(200))
	}
	m.Worker = fmt.Sprint("w", id%7)
	m.State = regionv1.MachineState_MACHINE_STATE_STARTED
	m.Services = []*regionv1.Service{{Name: "http", Port: 80 + w.Uint32N(2)}}
	m.Suspect = w.rarely()
	if twinRegions[id%4] == "iad" && w.IntN(100) < w.failing || w.rarely() {
		failChecks(m)
	}
	var traits []string
	for _, change := range []func(){
		func() { m.Worker = "other" },
		func() { m.Addresses = []string{fmt.Sprintf("127.1.%d.%d", id>>8, id&255)} },
		func() {
			if w.repeats || w.updates > 40 {
				m.Services = nil
			}
		},
		func() { m.Services = []*regionv1.Service{{Name: "http", Protocol: "h2c", Port: 80 * w.Uint32N(2)}} },
		func() { m.Epoch = 2 + w.Uint64N(2) },
		func() { m.Current, m.Routable = false, false },
		func() {
			failChecks(m)
			traits = append(traits, `"unready":true`, `"last_resort":false`)
		},
		func() { traits = append(traits, fmt.Sprint(`"weight":`, w.IntN(4))) },
		func() { traits = append(traits, `"tags":["blue"]`, `"last_resort":false`) },
		func() {
			m.State = regionv1.MachineState_MACHINE_STATE_STOPPING
			m.Routable = false
			traits = append(traits, []string{`"asleep":true`, `"terminating":true`}[w.IntN(2)])
		},
	} {
		if w.rarely() {
			change()
		}
	}
	if host := min(w.IntN(30), w.IntN(30), w.IntN(30)); host > 0 {
		traits = append(traits, fmt.Sprintf(`"routes":["h%d.example.com"]`, max(host-15, host%2)))
	}
	m.Metadata = `{"firebreak":{` + strings.Join(traits, ",") + `}}`
	return m
}

// change usually changes one machine.
func (w *twins) change() {
	id := w.IntN(twinIDs)
	region := twinRegions[id%4]
	if w.IntN(5) == 0 { // its id may then be in two regions
		region = twinRegions[w.IntN(4)]
	}
	switch n := w.IntN(200); {
	case n == 0:
		w.step(in(region, stale))
	case n < 4:
		w.step(in(region, live))
	case n == 4:
		w.step(in("nrt", pruned))
	case n == 5:
		list := &routerv1.RegionList{Regions: []*routerv1.RegionInfo{{Region: region, Draining: w.IntN(2) == 0, HomeOnly: w.IntN(3) == 0}}}
		w.step(&routerv1.WatchResponse{Event: &routerv1.WatchResponse_RegionList{RegionList: list}})
	case n == 6:
		w.step(in("nrt", &routerv1.RegionReset{}), in("nrt", w.machine(id)), in("nrt", live), in("nrt", &routerv1.RegionSynced{}))
	case n < 40:
		w.step(in(region, &regionv1.MachineGone{Worker: fmt.Sprint("w", id%7), Id: fmt.Sprint("m", id), Ended: true}))
	default:
		w.step(in(region, w.machine(id)))
	}
}

// install does what a catalog does after a change. The outcome of a probe depends on the address.
func (w *twins) install() {
	w.now = w.now.Add(300 * time.Millisecond)
	w.cores[1].DropLedgers()
	for i, c := range w.cores {
		attempts, _ := c.Probes.Next(w.now)
		if app, changed := c.Ready()["web"]; changed {
			w.apps[i] = app
		}
		for _, a := range attempts {
			c.Probes.Done(a, []probe.Outcome{probe.Open, probe.Refused, probe.NoAnswer}[len(a.Address)%3], w.now)
		}
	}
	if w.cores[0].Work() < w.cores[1].Work() {
		w.updates++
	}
}

// snapshotOf returns a deep copy of the parts of an app that an update could modify by mistake.
func snapshotOf(app *core.App) core.App {
	out := *app
	for _, list := range []*[]core.Endpoint{&out.Endpoints, &out.Unhealthy, &out.Candidates, &out.Asleep} {
		*list = append([]core.Endpoint(nil), *list...)
		for i, e := range *list {
			if e.HostNames != nil {
				(*list)[i].HostNames = new(*e.HostNames)
			}
		}
	}
	return out
}

// difference returns in what the twins differ, or "" if in nothing.
func (w *twins) difference() string {
	var reports [2]routerv1.EdgeReport
	w.cores[0].Describe(&reports[0])
	w.cores[1].Describe(&reports[1])
	switch updated, anew := w.cores[0], w.cores[1]; {
	case !reflect.DeepEqual(snapshotOf(w.apps[0]), snapshotOf(w.apps[1])):
		return "the app"
	case !proto.Equal(&reports[0], &reports[1]):
		return "the report"
	case !slices.Equal(updated.Routes.Table(w.now).All(), anew.Routes.Table(w.now).All()), !slices.Equal(updated.Routes.Table(w.now).Refusals(), anew.Routes.Table(w.now).Refusals()):
		return "the routes"
	case !bytes.Equal(updated.Append(nil, "test", now), anew.Append(nil, "test", now)):
		return "the file"
	}
	return ""
}

func TestAnUpdatedAppEqualsOneThatIsBuiltAnew(t *testing.T) {
	const steps = 60
	for seed := range seeded.Range(t, 12) {
		w := newTwins(seed)
		w.install()
		for step := range steps {
			shown := w.apps[0]
			before := snapshotOf(shown)
			for range 1 + w.IntN(3) {
				w.change()
			}
			w.install()
			if what := w.difference(); what != "" {
				t.Fatalf("seed %d, step %d: the catalogs differ in %s", seed, step, what)
			}
			if !reflect.DeepEqual(snapshotOf(shown), before) {
				t.Fatalf("seed %d, step %d: an earlier result was modified", seed, step)
			}
		}
		if w.updates < steps/2 {
			t.Errorf("seed %d: only %d of %d steps were updates", seed, w.updates, steps)
		}
	}
}

func TestAChangeInALargeAppCopiesItsListOnce(t *testing.T) {
	const size, changes = 3000, 10
	for _, s := range shapes {
		l := newLarge(s, size)
		for _, change := range largeChanges {
			before := allocatedBytes()
			for n := range changes {
				if l.send(change.event(l, n)); l.Work() > size/4 {
					t.Errorf("%s, %s: the work is %d", s.name, change.name, l.Work())
				}
			}
			lists := float64(allocatedBytes()-before) / changes / float64(size*reflect.TypeFor[core.Endpoint]().Size())
			if lists > s.lists {
				t.Errorf("%s, %s: a change allocates %.2f times the list, want at most %.2f", s.name, change.name, lists, s.lists)
			}
		}
	}
}

func TestAChangeOfAnIdleMachineKeepsTheLists(t *testing.T) {
	l := newLarge(shape{home: true}, 300)
	before := l.app
	m := l.machine(1001)
	m.State = regionv1.MachineState_MACHINE_STATE_STARTING
	m.Routable = false
	if l.send(m); l.app.Idle != before.Idle+1 || &l.app.Endpoints[0] != &before.Endpoints[0] {
		t.Errorf("%d idle machines after %d, or the endpoints were copied", l.app.Idle, before.Idle)
	}
}
