package sim

import (
	"cmp"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/firebreak-dev/firebreak/internal/dev/devfleet"
	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/replication"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/claim"
	"github.com/firebreak-dev/firebreak/internal/lab/memstore"
	"github.com/firebreak-dev/firebreak/internal/lab/sim/kernel"
	"github.com/firebreak-dev/firebreak/region/table"
)

// Options of a run. Equal options give equal runs.
type Options struct {
	Seed     uint64
	Regions  int             // zero means 1 or 2, by the seed
	Nodes    int             // of a region; zero means 2 to 5, by the seed
	Globals  int             // zero means 2 if there are two regions; negative means none
	Machines int             // of each region, which move between its nodes; zero means 4 in every fourth seed; negative means none
	Reseeds  int             // number of times that a region is restored from a copy, or back; zero means 1 to 3 in every fifth seed; negative means none
	Actions  int             // of the script; zero means 40 to 160, by the seed
	Spread   time.Duration   // virtual time over which the actions are spread; zero means 100 ms for each
	SQLite   bool            // stores are real databases, on disk; then no clock jumps and no row is damaged
	Mutant   memstore.Mutant // one of Mutants, a rule that is broken; empty means none
	Script   kernel.Script   // nil means that of the seed

	unchecked bool           // no property is checked after events
	hosts     bool           // workers run machines; always true if Machines is set
	names     []fleet.Region // of the regions; nil means r0, r1 and so on
}

func (o Options) withDefaults() Options {
	r := kernel.NewScheduler(o.Seed).Stream("options")
	o.Regions = cmp.Or(o.Regions, 1+max(0, r.IntN(4)-2))
	o.Nodes = cmp.Or(o.Nodes, 2+r.IntN(4))
	o.Actions = cmp.Or(o.Actions, 40+r.IntN(120))
	if o.Globals == 0 && o.Regions > 1 {
		o.Globals = 2
	}
	if o.Machines == 0 && o.Seed%4 == 0 {
		o.Machines = 4
	}
	if o.Reseeds == 0 && o.Seed%5 == 2 {
		o.Reseeds = 1 + int(o.Seed/5%3)
	}
	o.Globals, o.Machines, o.Reseeds = max(o.Globals, 0), max(o.Machines, 0), max(o.Reseeds, 0)
	o.hosts = o.hosts || o.Machines > 0
	o.Spread = cmp.Or(o.Spread, time.Duration(o.Actions)*100*time.Millisecond)
	return o
}

// String returns the flags of "lab sim" that repeat the run.
func (o Options) String() string {
	s := fmt.Sprintf("-seed %d -regions %d -nodes %d -globals %d -machines %d -reseeds %d -actions %d -spread %v -sqlite=%v", o.Seed, o.Regions, o.Nodes, cmp.Or(o.Globals, -1), cmp.Or(o.Machines, -1), cmp.Or(o.Reseeds, -1), o.Actions, o.Spread, o.SQLite)
	if o.Mutant != "" {
		s += fmt.Sprintf(" -mutant %q", o.Mutant)
	}
	return s
}

// Mutants lists the rules that a run can break, to show that a property notices.
func Mutants() []memstore.Mutant {
	return append(memstore.Mutants[:], kernel.AsksNobody, kernel.WaitsNot, kernel.RepairsNot, kernel.RepairsBelow, kernel.MixesGenerations, stopsUnasked, backToAnything, pageByPage)
}

// fleetName is the name of every simulated fleet.
const fleetName = "sim"

// simulation is the state of one run.
type simulation struct {
	opts        Options
	plan        devfleet.Plan
	world       *kernel.World
	named       map[string]*process
	all         []*process // in the order they were added
	globals     []*process // the global nodes
	router      *router
	stage       *Stage                   // nil unless another package directs the run
	destroyed   map[fleet.MachineID]bool // by a command of a platform
	generations map[string]generation    // of regions that were reseeded
	properties  []Property
	files       string // folder of real databases; empty if stores are in memory
	disks       int
	hits        Counts // states that were reached, and checks
	faults      Counts // actions performed, by kind
	script      kernel.Script
	compared    *error                  // how the stores differ; nil if a store may have changed since
	played      map[string]kernel.Trace // by replica, at the end of the script
	healed      bool                    // faults are over
	damage      bool                    // stores may lose rows silently
	bug         bool                    // the program fails on poisoned machines, see World.Break in the tests
}

// process is a node of a region, which has one shard, or a global node, which has a shard for
// each region.
type process struct {
	*kernel.Process
	fleet    *simulation
	shards   []*replica
	full     bool      // its disk refuses every write
	refused  int       // writes that the full disk has refused
	restarts int       // in its crash loop
	host     *host     // of a region's node, if machines are handed over
	reporter *reporter // of this start of a region's node, if the report path is played
}

// replica is one shard of a process, and its disk.
type replica struct {
	*kernel.Shard
	proc  *process
	fleet *simulation
	definition
	database
	image     database         // a copy, which may be put back; its disk is nil if there is none
	aside     database         // its data of an earlier generation, kept for an undo
	directory *regionDirectory // of a global node's shard, if the report path is played
	had       record.Received  // what it had received at the last check; empty after a start
	changes   uint64           // events that may have changed its store

	// Read from the store since its last change, or nil.
	content *view
	claims  map[fleet.MachineID][]claim.Row
}

// invalidate must be called whenever the store may have changed.
func (r *replica) invalidate() { r.content, r.claims, r.fleet.compared = nil, nil, nil }

func newSimulation(o Options) (*simulation, error) {
	f := &simulation{
		opts: o, world: kernel.NewWorld(o.Seed), named: map[string]*process{}, destroyed: map[fleet.MachineID]bool{}, generations: map[string]generation{}, hits: Counts{}, faults: Counts{},
		properties: Properties(),
	}
	r := f.world.Stream("conditions")
	f.world.Page, f.world.Mutant = 1+r.IntN(400), o.Mutant
	if o.inParts() {
		f.world.Whole = 0
	}
	f.world.Full = float64(r.IntN(3)) * 0.3
	f.damage = !o.SQLite && r.IntN(8) == 0
	var err error
	if f.world.Packing, err = replication.NewPacking(table.Dictionaries()...); err != nil {
		return nil, err
	}
	if o.SQLite {
		if f.files, err = os.MkdirTemp("", "sim"); err != nil {
			return nil, fmt.Errorf("make a folder for databases: %w", err)
		}
	}
	for i := len(o.names); i < o.Regions; i++ {
		o.names = append(o.names, fleet.Region(fmt.Sprint("r", i)))
	}
	f.plan = devfleet.NewPlan(devfleet.Spec{Regions: o.names, Workers: o.Nodes, Globals: o.Globals, Routers: min(o.Globals, 1)})
	var shards []*history // of the global nodes
	for _, r := range f.plan.Spec.Regions {
		all := tables()
		if o.hosts {
			all = append(all, table.All()...)
		}
		h := newHistory("region/"+string(r), "", all)
		for _, n := range f.plan.In(r) {
			f.add(string(r), n, h)
		}
		shards = append(shards, newHistory("global", string(r), append(tables(), reportTable)))
	}
	regions := len(f.all)
	for _, n := range f.plan.Of(devfleet.Global) {
		f.add("global", n, shards...)
	}
	f.globals = f.all[regions:]
	return f, nil
}

// close ends all processes that have files, and removes these.
func (f *simulation) close() {
	for _, p := range f.all {
		if f.files != "" {
			p.stop()
		}
	}
	_ = os.RemoveAll(f.files)
}

func (f *simulation) add(cluster string, n devfleet.Node, shards ...*history) {
	p := &process{fleet: f}
	var all []*kernel.Shard
	for _, h := range shards {
		r := &replica{proc: p, fleet: f, database: database{disk: f.newDisk(), history: h}}
		r.Shard = &kernel.Shard{
			Name: h.shard, Peers: cluster != "global", Wrote: func(c record.Changeset) { f.world.Fail(r.history.wrote(f, c)) }, Did: r.did,
			Open: func(*kernel.Shard) kernel.Store {
				s, err := r.disk.open(r)
				must(err)
				return s
			},
		}
		p.shards, all = append(p.shards, r), append(all, r.Shard)
	}
	p.Process = f.world.Add(cluster, record.Node(n.Name), all...)
	f.all, f.named[string(n.Name)] = append(f.all, p), p
}

func (f *simulation) hit(state string) { f.hits[state]++ }

// each calls fn with every replica and its present content.
func (f *simulation) each(fn func(*replica, *view) error) error {
	for _, p := range f.all {
		for _, r := range p.shards {
			if err := fn(r, r.look()); err != nil {
				return err
			}
		}
	}
	return nil
}

// shard returns the shard of a region at a global node.
func (p *process) shard(region string) *replica {
	return p.shards[slices.IndexFunc(p.shards, func(r *replica) bool { return r.Name == region })]
}

// constrained reports whether the node refuses values from poison on.
func (r *replica) constrained() bool { return strings.HasSuffix(string(r.proc.Name), "2") }

// did checks the properties after an event at a replica.
func (r *replica) did(what string) {
	r.invalidate()
	if r.fleet.world.Failed() {
		return
	}
	if r.changes++; r.fleet.stage != nil {
		digest := r.Store.Received().Digest()
		r.fleet.world.Note(what, r.ID(), digest[:])
		r.directory.read()
		return
	}
	if what == "opens" {
		r.had = record.Received{}
	}
	if n := uint64(len(r.fleet.all)); n > 16 && r.fleet.world.Events()%n > 0 {
		return // in a large cluster only some events are checked
	}
	if !r.fleet.opts.unchecked {
		if err := r.fleet.check(r.look()); err != nil {
			r.fleet.world.Fail(fmt.Errorf("%s %s: %w", r.ID(), what, err))
		}
	}
	r.directory.read()
}
