package workload

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"sort"

	"github.com/firebreak-dev/firebreak/internal/dev/devfleet"
	"github.com/firebreak-dev/firebreak/internal/fleet"
)

// The shape of an invented fleet.
const (
	perWorker = 25  // machines that a worker tends to run, all workers together
	maxApps   = 100 // some of them jobs
)

// steady are apps with many machines that are always there.
var steady = [...]fleet.App{"web", "api", "worker", "cache", "search", "mail", "queue", "db"}

// Apps lists every app that a Model ever uses.
func Apps() []fleet.App {
	out := append([]fleet.App(nil), steady[:]...)
	for i := range maxApps - len(steady) {
		out = append(out, job(i))
	}
	return out
}

// job apps have a machine or two for a while, so that they come to regions and
// leave them.
func job(i int) fleet.App { return fleet.App(fmt.Sprintf("job-%d", i)) }

// Model invents the changes of a fleet. It deploys apps, in place or blue/green, scales them,
// runs jobs, and has machines that crash or whose checks flap. Each of these is a story: a few
// changes with time in between. Stories overlap, and a machine is in one story at a time.
// Equal seeds give equal changes. Not safe for
// concurrent use.
type Model struct {
	rnd    *rand.Rand
	prefix string
	step   int       // changes made: the model's clock
	made   int       // machines ever
	plan   []planned // by step

	machines []*machine
	loads    []int // machines of each worker
}

type machine struct {
	id     fleet.MachineID
	app    fleet.App
	worker int
	busy   bool // in a story
}

// NewModel makes a model for n workers. The ids of its machines begin with prefix. Two runs in
// one directory need different prefixes.
func NewModel(seed uint64, n int, prefix string) *Model {
	return &Model{rnd: rand.New(rand.NewPCG(seed, 0x74726166666963)), prefix: prefix, loads: make([]int, n)}
}

// Next returns the next change and its worker.
func (m *Model) Next() (worker int, c devfleet.Change) {
	for len(m.plan) == 0 || m.plan[0].step > m.step {
		m.begin()
	}
	next := m.plan[0]
	m.plan = m.plan[1:]
	m.step++
	return next.act()
}

// planned is one change to come.
type planned struct {
	step int // not before
	act  func() (worker int, c devfleet.Change)
}

// in plans a change that comes after this number of other changes.
func (m *Model) in(steps int, act func() (int, devfleet.Change)) {
	step := m.step + steps
	i := sort.Search(len(m.plan), func(i int) bool { return m.plan[i].step > step })
	m.plan = slices.Insert(m.plan, i, planned{step, act})
}

// start makes a machine on the less loaded of two random workers, and returns the change that
// starts it.
func (m *Model) start(app fleet.App) (*machine, devfleet.Change) {
	a, b := m.rnd.IntN(len(m.loads)), m.rnd.IntN(len(m.loads))
	if m.loads[b] < m.loads[a] {
		a = b
	}
	m.made++
	x := &machine{id: fleet.MachineID(fmt.Sprintf("%s-%d", m.prefix, m.made)), app: app, worker: a, busy: true}
	m.machines = append(m.machines, x)
	m.loads[a]++
	return x, x.publish()
}

// end removes a machine, and returns the change that ends it.
func (m *Model) end(x *machine) devfleet.Change {
	m.machines = slices.DeleteFunc(m.machines, func(y *machine) bool { return x == y })
	m.loads[x.worker]--
	return devfleet.Change{ID: x.id, Gone: true, Destroyed: m.rnd.IntN(4) == 0}
}

func (x *machine) publish() devfleet.Change { return devfleet.Change{ID: x.id, App: x.app} }

// free returns the machines of an app that are in no story, in a random order. An empty app
// stands for all apps.
func (m *Model) free(app fleet.App) []*machine {
	var out []*machine
	for _, x := range m.machines {
		if !x.busy && (app == "" || x.app == app) {
			out = append(out, x)
		}
	}
	m.rnd.Shuffle(len(out), func(i, j int) { out[i], out[j] = out[j], out[i] })
	return out
}

// steadyApp picks an app; the first ones are large.
func (m *Model) steadyApp() fleet.App {
	return steady[min(m.rnd.IntN(len(steady)), m.rnd.IntN(len(steady)))]
}
