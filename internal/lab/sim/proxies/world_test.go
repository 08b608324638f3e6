package proxies

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/lab/sim/kernel"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	"github.com/firebreak-dev/firebreak/router/canary"
	"github.com/firebreak-dev/firebreak/router/directory"
)

const ms = time.Millisecond

// mutant is a rule that the world leaves out.
type mutant string

const (
	noCanary        mutant = "every proxy gets each change at once"
	answersEarly    mutant = "a proxy answers on receipt"
	noHold          mutant = "a row goes on after two falls"
	savesTrials     mutant = "the last-good file has rows on trial"
	trustsFirstList mutant = "a router that starts counts its first lists as survived"
	observerCounts  mutant = "a watcher that does not answer counts as a survivor"
	crashIsGoodbye  mutant = "a connection that ends counts as a goodbye"
	dropsHeld       mutant = "a list without a held machine removes it"
)

// world is regions, routers and proxies.
type world struct {
	*kernel.Scheduler
	mutant  mutant
	regions []*region
	routers []*router
	proxies []*proxy

	values  map[string]*value // by the address of their machine
	newest  map[canary.Row]*value
	liars   bool           // a proxy may say that it has survived a bad row
	reached map[string]int // states that make a run evidence
}

// value is what a worker has written into a row.
type value struct {
	row     canary.Row
	machine *regionv1.Machine
	born    time.Duration // since when the machine has existed
	spell   *spell        // nil unless it is bad
}

// spell is bad values of one row that follow each other.
type spell struct {
	victims map[*routerLife][]string
	excused bool // proxies got it while no canary could try it, or an operator let it through
}

func newWorld(seed uint64, regions, routers int, m mutant) *world {
	w := &world{Scheduler: kernel.NewScheduler(seed), mutant: m, values: map[string]*value{}, newest: map[canary.Row]*value{}, reached: map[string]int{}}
	for i := range regions {
		w.regions = append(w.regions, &region{world: w, name: fleet.Region(fmt.Sprint("r", i)), delay: time.Duration(1+20*i) * ms, log: []machines{{}}})
	}
	for range routers {
		r := &router{world: w}
		w.routers = append(w.routers, r)
		r.start()
	}
	return w
}

func (w *world) instant() directory.Instant {
	return directory.Instant{Wall: int64(1_700_000_000*time.Second + w.Now()), Mono: time.Hour + w.Now()}
}

func (w *world) wait(d time.Duration) error { return w.Run(w.Now() + d) }

func (w *world) tracef(format string, args ...any) {
	if *trace {
		fmt.Printf("%-14v %s\n", w.Now(), fmt.Sprintf(format, args...))
	}
}

func (w *world) failf(format string, args ...any) { w.Fail(fmt.Errorf(format, args...)) }

func rowOf(region int, worker, app, id string) canary.Row {
	return canary.Row{Topic: canary.Topic{Region: fleet.Region(fmt.Sprint("r", region)), App: fleet.App(app)}, Worker: fleet.Worker(worker), ID: fleet.MachineID(id)}
}

// write gives a row a new value. A bad one hurts each proxy that installs it.
func (w *world) write(row canary.Row, bad bool) {
	address := fmt.Sprint("value-", len(w.values))
	v := &value{row: row, born: w.Now(), machine: &regionv1.Machine{
		Worker: string(row.Worker), Id: string(row.ID), App: string(row.App), Addresses: []string{address},
		State: regionv1.MachineState_MACHINE_STATE_STARTED, Epoch: 1, Current: true, Routable: true,
	}}
	before := w.newest[row]
	if before != nil {
		v.born = before.born
	}
	if bad && before != nil && before.spell != nil {
		v.spell = before.spell
	} else if bad {
		v.spell = &spell{victims: map[*routerLife][]string{}}
	}
	w.values[address] = v
	w.set(row, v)
}

// set makes v the newest value of a row; nil ends the machine.
func (w *world) set(row canary.Row, v *value) {
	w.tracef("%v becomes %v", row, v)
	if w.newest[row] = v; v == nil {
		delete(w.newest, row)
	}
	for _, r := range w.regions {
		if r.name == row.Region {
			next := maps.Clone(r.log[len(r.log)-1])
			if delete(next, row); v != nil {
				next[row] = v.machine
			}
			r.log = append(r.log, next)
			for _, s := range r.streams {
				s.tellAll()
			}
		}
	}
}

func (w *world) valueOf(m *regionv1.Machine) *value {
	if m == nil {
		return nil
	}
	return w.values[m.GetAddresses()[0]]
}

func sortedRows[V any](m map[canary.Row]V) []canary.Row {
	return slices.SortedFunc(maps.Keys(m), func(a, b canary.Row) int { return cmp.Compare(a.ID, b.ID) }) // ids are unique
}
