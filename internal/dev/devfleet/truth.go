package devfleet

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/router/catalog"
)

// Place is a worker of a region.
type Place struct {
	Region fleet.Region
	Worker fleet.Worker
}

// String gives region/worker.
func (p Place) String() string { return string(p.Region) + "/" + string(p.Worker) }

// Compare orders places by region and then worker: the order of placement.
func (p Place) Compare(o Place) int {
	return cmp.Or(cmp.Compare(p.Region, o.Region), cmp.Compare(p.Worker, o.Worker))
}

// Machine is one live machine.
type Machine struct {
	Place
	ID      fleet.MachineID
	App     fleet.App
	Failing bool // its checks fail; it runs, but no edge may choose it
}

// MachineOf returns the machine of an endpoint in a catalog.
func MachineOf(e catalog.Endpoint) Machine {
	at := Place{Region: fleet.Region(e.Region), Worker: fleet.Worker(e.Worker)}
	return Machine{Place: at, ID: fleet.MachineID(e.Machine), App: fleet.App(e.App)}
}

// String gives region/worker/id (app).
func (m Machine) String() string { return fmt.Sprintf("%v/%s (%s)", m.Place, m.ID, m.App) }

// Compare orders machines by place and then id.
func (m Machine) Compare(o Machine) int {
	return cmp.Or(m.Place.Compare(o.Place), cmp.Compare(m.ID, o.ID))
}

type key struct {
	Place
	id fleet.MachineID
}

type edge struct {
	app    fleet.App
	region fleet.Region
}

// Truth is what a world should show: the machines that the daemons of all workers run, and the
// rows that nodes have acknowledged to users. Each tier is compared with it. Safe for concurrent use.
type Truth struct {
	mu      sync.Mutex
	live    map[key]fleet.App
	failing map[key]bool // of those that are live
	ended   map[key]bool // ran before; Adopt must not take such a machine
	edges   map[edge]int // number of live machines; never zero
	rows    map[fleet.Region]map[Row]*history
}

// NewTruth returns one without machines.
func NewTruth() *Truth {
	return &Truth{
		live: map[key]fleet.App{}, failing: map[key]bool{}, ended: map[key]bool{}, edges: map[edge]int{},
		rows: map[fleet.Region]map[Row]*history{},
	}
}

// Put notes that a machine runs. It reports whether the machine is new, and whether it is
// the first of its app in its region.
func (t *Truth) Put(at Machine) (isNew, first bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	k, e := key{at.Place, at.ID}, edge{at.App, at.Region}
	app, there := t.live[k]
	first = t.edges[e] == 0
	if there {
		t.drop(edge{app, at.Region})
	}
	t.live[k] = at.App
	delete(t.ended, k)
	t.edges[e]++
	return !there, first
}

// End notes that a machine has ended. It returns the machine's app, and whether this was the
// app's last machine in the region. App is empty if there is no such machine.
func (t *Truth) End(p Place, id fleet.MachineID) (app fleet.App, last bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	k := key{p, id}
	app, ok := t.live[k]
	if !ok {
		return "", false
	}
	delete(t.live, k)
	delete(t.failing, k)
	t.ended[k] = true
	return app, t.drop(edge{app, p.Region})
}

// SetFailing says whether a machine's checks fail. It reports whether there is
// such a machine.
func (t *Truth) SetFailing(p Place, id fleet.MachineID, failing bool) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	k := key{p, id}
	if _, live := t.live[k]; !live {
		return false
	}
	delete(t.failing, k)
	if failing {
		t.failing[k] = true
	}
	return true
}

func (t *Truth) drop(e edge) (last bool) {
	t.edges[e]--
	if t.edges[e] > 0 {
		return false
	}
	delete(t.edges, e)
	return true
}

// Adopt adds machines that a person has published. It ignores machines that are known, also
// those that have ended.
func (t *Truth) Adopt(machines []Machine) {
	for _, at := range machines {
		t.mu.Lock()
		k := key{at.Place, at.ID}
		_, live := t.live[k]
		known := live || t.ended[k]
		t.mu.Unlock()
		if !known {
			t.Put(at)
		}
	}
}

// Snapshot returns the truth as it is now.
func (t *Truth) Snapshot() Snapshot {
	t.mu.Lock()
	out := make(Snapshot, 0, len(t.live))
	for k, app := range t.live {
		out = append(out, Machine{Place: k.Place, ID: k.id, App: app, Failing: t.failing[k]})
	}
	t.mu.Unlock()
	slices.SortFunc(out, Machine.Compare)
	return out
}

// Snapshot is the truth at one moment, by place and id.
type Snapshot []Machine

// Apps returns how many machines each app has.
func (s Snapshot) Apps() map[fleet.App]int {
	out := map[fleet.App]int{}
	for _, m := range s {
		out[m.App]++
	}
	return out
}

// Edges returns the regions of each app, with their number of machines.
func (s Snapshot) Edges() map[fleet.App]map[fleet.Region]int {
	out := map[fleet.App]map[fleet.Region]int{}
	for _, m := range s {
		if out[m.App] == nil {
			out[m.App] = map[fleet.Region]int{}
		}
		out[m.App][m.Region]++
	}
	return out
}

// Routable returns the machines that an edge may choose.
func (s Snapshot) Routable() Snapshot {
	return slices.DeleteFunc(slices.Clone(s), func(m Machine) bool { return m.Failing })
}

// In returns the machines of one region.
func (s Snapshot) In(r fleet.Region) Snapshot {
	return slices.DeleteFunc(slices.Clone(s), func(m Machine) bool { return m.Region != r })
}

// Of returns the machines of one worker.
func (s Snapshot) Of(p Place) Snapshot {
	return slices.DeleteFunc(slices.Clone(s), func(m Machine) bool { return m.Place != p })
}

// maxDifferences bounds how many differences are told.
const maxDifferences = 5

// Diff says how got differs from s, nothing if it does not: which machines are
// missing, extra, or under another app, the first few by name.
func (s Snapshot) Diff(got []Machine) string {
	want := make(map[key]fleet.App, len(s))
	for _, m := range s {
		want[key{m.Place, m.ID}] = m.App
	}
	var lines []string
	for _, m := range slices.SortedFunc(slices.Values(got), Machine.Compare) {
		k := key{m.Place, m.ID}
		app, ok := want[k]
		switch {
		case !ok:
			lines = append(lines, fmt.Sprintf("unexpected %v", m))
		case app != m.App:
			lines = append(lines, fmt.Sprintf("%v should belong to app %s", m, app))
		}
		delete(want, k) // a second one of the same key is extra
	}
	for _, k := range slices.SortedFunc(maps.Keys(want), func(a, b key) int {
		return cmp.Or(a.Place.Compare(b.Place), cmp.Compare(a.id, b.id))
	}) {
		lines = append(lines, fmt.Sprintf("missing %v", Machine{Place: k.Place, ID: k.id, App: want[k]}))
	}
	return list(lines)
}

// list joins the first few lines and says how many there are.
func list(lines []string) string {
	out := strings.Join(lines[:min(len(lines), maxDifferences)], "; ")
	if more := len(lines) - maxDifferences; more > 0 {
		out += fmt.Sprintf(" and %d more", more)
	}
	return out
}

// DiffCounts says how got differs from want, nothing if it does not. What
// names the keys.
func DiffCounts[K ~string](what string, want, got map[K]int) string {
	var lines []string
	keys := slices.AppendSeq(slices.Collect(maps.Keys(want)), maps.Keys(got))
	slices.Sort(keys)
	for _, k := range slices.Compact(keys) {
		if want[k] != got[k] {
			lines = append(lines, fmt.Sprintf("%s %s: %d, want %d", what, string(k), got[k], want[k]))
		}
	}
	return list(lines)
}
