package canarysim

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/instant"
	"github.com/firebreak-dev/firebreak/internal/lab/sim/kernel"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	"github.com/firebreak-dev/firebreak/router/directory"
	"github.com/firebreak-dev/firebreak/router/watch/canary"
)

const ms = time.Millisecond

// mutant is a rule that the world leaves out.
type mutant string

const (
	noCanary        mutant = "every proxy gets each change at once"
	answersEarly    mutant = "a proxy answers on receipt"
	noWait          mutant = "a row goes on after two proxies"
	savesTrials     mutant = "the last-good file has rows on trial"
	trustsFirstList mutant = "a router that starts counts its first lists as survived"
	uncheckedCounts mutant = "a proxy without a check is a canary"
	dropsHeld       mutant = "a list without a held machine removes it"
	ignoresHomes    mutant = "a router does not know the homes"
)

// world is regions, routers and proxies.
type world struct {
	*kernel.Scheduler
	mutant  mutant
	regions []*region
	routers []*router
	proxies []*proxy

	apps     []fleet.App                          // in the directory
	onlyIn   map[fleet.App]fleet.Region           // the directory has all other apps in every region
	settings map[fleet.Region]directory.AppStatus // of the regions; only routers know them
	metadata string                               // of the machines that are written
	served   canary.Topic                         // see checkServed
	outrun   bool                                 // see noteOutrun
	starved  bool                                 // everything stops for 200 ms and runs for 4 ms, in turns

	outside outside

	values   []*value // by the port of their machine, which counts from 1
	newest   map[canary.Row]*value
	writes   map[canary.Row][]time.Duration
	spells   []*spell
	passedAt map[canary.Topic]time.Duration // when a trial may last have ended
	failedAt map[canary.Topic]time.Duration // when a check with its rows last failed
	liars    bool                           // a proxy may say that it has survived a bad row
	reached  map[string]int                 // states that make a run evidence
}

// value is what a worker has written into a row.
type value struct {
	row     canary.Row
	machine *regionv1.Machine
	number  int           // of the write among those of its row, from 1
	born    time.Duration // since when the machine has existed
	denied  bool          // by an operator
	spell   *spell        // nil unless it is bad

	// Only if it is bad.
	droppedAt map[*proxy]time.Duration // when each proxy last removed it
	excused   bool                     // see excuseReplaced
}

// spell is bad values of one row that follow each other.
type spell struct {
	row     canary.Row
	endedAt time.Duration
	tries   map[*routerLife][]try
	excused bool // no canary could try it, or an operator let it through

	excusedAtHome bool // no canary in its region could try it
}

// isExcusedAt reports whether a bad value may reach a proxy without a trial.
func (v *value) isExcusedAt(p *proxy) bool {
	return v.excused || v.spell.excused || v.spell.excusedAtHome && p.home == string(v.row.Region)
}

// try is one time that a router sent a bad row.
type try struct {
	at     time.Duration
	proxy  string
	atHome bool
}

// orNil returns the machine of a value, or nil if there is no value.
func (v *value) orNil() *regionv1.Machine {
	if v == nil {
		return nil
	}
	return v.machine
}

func (v *value) String() string {
	if v == nil {
		return "nothing"
	}
	return fmt.Sprint(map[bool]string{true: "bad "}[v.spell != nil], "value ", v.machine.GetServices()[0].GetPort())
}

func newWorld(seed uint64, regions, routers int, apps []string, m mutant) *world {
	w := &world{
		Scheduler: kernel.NewScheduler(seed), mutant: m, newest: map[canary.Row]*value{}, writes: map[canary.Row][]time.Duration{},
		passedAt: map[canary.Topic]time.Duration{}, failedAt: map[canary.Topic]time.Duration{}, reached: map[string]int{},
	}
	for _, app := range apps {
		w.apps = append(w.apps, fleet.App(app))
	}
	for i := range regions {
		w.regions = append(w.regions, &region{world: w, name: fleet.Region(fmt.Sprint("r", i)), delay: time.Duration(1+20*i) * ms})
	}
	for range routers {
		r := &router{world: w}
		w.routers = append(w.routers, r)
		r.start()
	}
	return w
}

func (w *world) instant() instant.Instant {
	return instant.Instant{UnixNano: int64(1_700_000_000*time.Second + w.Now()), Mono: time.Hour + w.Now()}
}

// After is the scheduler's, on a host that may be starved.
func (w *world) After(d time.Duration, l *kernel.Life, do func()) {
	at := w.Now() + d
	if phase := at % (204 * ms); w.starved && phase < 200*ms {
		at += 200*ms - phase
	}
	w.At(at, l, do)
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

// newValue returns a routable machine with a port of its own.
func (w *world) newValue(row canary.Row) *value {
	v := &value{row: row, number: len(w.writes[row]) + 1, born: w.Now(), machine: &regionv1.Machine{
		Worker: string(row.Worker), Id: string(row.ID), App: string(row.App), Addresses: []string{"127.0.0.1"},
		Services: []*regionv1.Service{{Name: "http", Protocol: "tcp", Port: uint32(len(w.values) + 1)}},
		State:    regionv1.MachineState_MACHINE_STATE_STARTED, Epoch: 1, Current: true, Routable: true, Metadata: w.metadata,
	}}
	w.values = append(w.values, v)
	return v
}

// write gives a row a new value. A bad one hurts each proxy that installs it.
func (w *world) write(row canary.Row, bad bool) {
	v := w.newValue(row)
	before := w.newest[row]
	if before != nil {
		v.born = before.born
	}
	if bad {
		v.droppedAt = map[*proxy]time.Duration{}
	}
	if bad && before != nil && before.spell != nil {
		v.spell = before.spell
	} else if bad {
		v.spell = &spell{row: row, tries: map[*routerLife][]try{}}
		w.spells = append(w.spells, v.spell)
	}
	w.set(row, v)
}

// failChecks makes the health checks of a machine fail. It keeps its port, and so its value.
func (w *world) failChecks(row canary.Row) {
	v := *w.newest[row]
	v.born = w.Now() // proxies may drop it
	w.setEdited(v, failing)
}

// set makes v the newest value of a row; nil ends the machine.
func (w *world) set(row canary.Row, v *value) {
	w.tracef("%v becomes %v", row, v)
	before := w.newest[row]
	if before != nil && before.spell != nil && (v == nil || v.spell == nil) {
		before.spell.endedAt = w.Now()
	}
	w.writes[row] = append(w.writes[row], w.Now())
	if w.newest[row] = v; v == nil {
		delete(w.newest, row)
	}
	for _, r := range w.regions {
		if r.name == row.Region {
			r.log = append(r.log, change{row, before.orNil(), v.orNil(), w.Now()})
			for _, p := range w.proxies {
				if p.node != nil && p.home == string(r.name) {
					p.tellFromNode(len(r.log) - 1)
				}
			}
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
	return w.values[m.GetServices()[0].GetPort()-1]
}

func sortedRows[V any](m map[canary.Row]V) []canary.Row {
	return slices.SortedFunc(maps.Keys(m), func(a, b canary.Row) int { return cmp.Compare(a.ID, b.ID) }) // ids are unique
}
