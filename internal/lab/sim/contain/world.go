package contain

import (
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/claim"
	"github.com/firebreak-dev/firebreak/internal/lab/sim"
	"github.com/firebreak-dev/firebreak/region/table"
)

// The event is in one region, and the other one must not notice.
const (
	faulted  fleet.Region = "r0"
	observed fleet.Region = "r1"
)

var regions = []fleet.Region{faulted, observed}

const ms = time.Millisecond

// The course of a run.
const (
	readersBegin  = 1 * time.Second
	prepareAt     = 4 * time.Second // every node of the faulted region may write by then
	faultsBegin   = 6 * time.Second // in the background
	faultsLast    = 10 * time.Second
	earliestEvent = 7 * time.Second
	latestEvent   = 10 * time.Second
	usualEnd      = 27 * time.Second
	quietFor      = time.Second // after the end gateways send no rows, so that the trials come to rest
)

// apps are watched by all proxies. Package sim hands the machines of "app" over between nodes.
// The app "job" has at most one machine in a region, so it comes and goes.
var apps = []fleet.App{"app", "web", "job", "only-r0", "only-r1"}

// world is one run.
type world struct {
	*sim.Stage
	*log
	kind     kind
	mutant   Mutant
	gateways map[fleet.Worker]*gateway
	proxies  []*proxy
	everHad  map[fleet.MachineID]bool // rows that the faulted region has had
	queues   map[string]time.Duration // when each server is free again
}

// newWorld sets up one run. Everything but the event itself is the same with and without it.
func newWorld(k kind, seed uint64, m Mutant, event bool) (*world, error) {
	w := &world{kind: k, mutant: m, gateways: map[fleet.Worker]*gateway{}, everHad: map[fleet.MachineID]bool{}, queues: map[string]time.Duration{}}
	var err error
	if w.Stage, err = sim.NewStage(seed, faultsLast, w.receiveReport); err != nil {
		return nil, err
	}
	w.log = newLog(w.Now)
	w.Listen = w.listen
	for _, region := range regions {
		for _, n := range w.Nodes(region) {
			w.gateways[fleet.Worker(n.Name)] = &gateway{Node: n, world: w, region: region, endedAt: map[fleet.App]time.Duration{}}
		}
		w.every(250*ms, func() { w.work(region) })
	}
	w.At(0, nil, func() { w.eachFaulted((*sim.Node).Boot) }) // in some seeds a node would wait for the script
	w.At(readersBegin, nil, w.startReaders)
	w.At(faultsBegin, nil, func() { w.Background(observed) })
	if k.prepare != nil {
		w.At(prepareAt, nil, func() { k.prepare(w) })
	}
	if chance := w.Stream("event"); event {
		w.At(between(chance, earliestEvent, latestEvent), nil, func() { k.event(w, chance) })
	}
	w.every(time.Second, w.probe)
	return w, nil
}

// startReaders starts two routers, their proxies, and a client that asks questions.
func (w *world) startReaders() {
	add := func(r *router, region, home fleet.Region) {
		w.proxies = append(w.proxies, newProxy(r, fmt.Sprint("proxy-", len(w.proxies)+1), region, home))
	}
	plain := newRouter(w, "router-1", false)
	for _, region := range []fleet.Region{faulted, observed, observed} {
		add(plain, region, "")
	}
	w.After(7*ms, nil, func() { // two routers that act at the same instant have no order to compare
		forEdges := newRouter(w, "router-2", true)
		for _, region := range []fleet.Region{faulted, faulted, observed, observed} {
			add(forEdges, region, region)
		}
		add(forEdges, observed, "") // it shows when rows leave their region
	})
	w.every(250*ms, newClient(w).ask)
}

func (w *world) end() time.Duration { return usualEnd + w.kind.longer }

// every calls fn again and again, for the first time after d.
func (w *world) every(d time.Duration, fn func()) {
	w.After(d, nil, func() {
		fn()
		w.every(d, fn)
	})
}

// until calls fn now, and then every 250 ms until it reports true.
func (w *world) until(fn func() bool) {
	if !fn() {
		w.After(250*ms, nil, func() { w.until(fn) })
	}
}

func between(chance *rand.Rand, from, to time.Duration) time.Duration {
	return from + time.Duration(chance.Int64N(int64(to-from)))
}

func pick[T any](chance *rand.Rand, all []T) T { return all[chance.IntN(len(all))] }

func (w *world) eachFaulted(fn func(*sim.Node)) {
	for _, n := range w.Nodes(faulted) {
		fn(n)
	}
}

// work starts, changes or ends one machine of a region.
func (w *world) work(region fleet.Region) {
	chance := w.Stream("work in " + string(region))
	n, slot, app := pick(chance, w.Nodes(region)), chance.IntN(2), pick(chance, []fleet.App{"web", "web", "job", "only-" + fleet.App(region)})
	if app == "job" {
		n, slot = w.Nodes(region)[0], 0
	}
	m := w.machine(app, "%s-%s-%d", n.Name, app, slot)
	if chance.IntN(4) == 0 || app == "job" && w.Now()/(9*time.Second)%2 == 1 {
		m.State, m.Why = claim.Ended, claim.Withdrawn
	}
	n.Put(m)
}

// machine returns a new version of a started machine.
func (w *world) machine(app fleet.App, id string, args ...any) table.Machine {
	return table.Machine{ID: fleet.MachineID(fmt.Sprintf(id, args...)), App: app, State: claim.Started, Epoch: 1, Image: fmt.Sprint("built at ", w.Now())}
}

// serve calls done when a server has worked through some records. Each region has a queue of its
// own at each server, and a stream of chance for the service times.
func (w *world) serve(server string, region fleet.Region, records int, done func()) {
	queue := server + " " + string(region)
	chance := w.Stream("service at " + queue)
	if w.mutant == sharedChance {
		chance = w.Stream("service at " + server)
	}
	if w.mutant.sharesQueueOf(server) {
		queue = server
	}
	w.queues[queue] = max(w.queues[queue], w.Now()) + time.Duration(max(records, 1))*between(chance, ms/2, ms)
	w.At(w.queues[queue], nil, done)
}
