package sim

import (
	"cmp"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/claim"
	"github.com/firebreak-dev/firebreak/internal/lab/memstore"
	"github.com/firebreak-dev/firebreak/internal/lab/sim/kernel"
	"github.com/firebreak-dev/firebreak/region/handover"
	"github.com/firebreak-dev/firebreak/region/table"
)

// Times of hand-overs.
const (
	handEvery    = 500 * time.Millisecond // how often a node and its daemon look at them
	stopTime     = time.Second            // from the order to stop until a copy ends
	bootTime     = 3 * time.Second
	handedWithin = 90 * time.Second // after all faults
)

// stopsUnasked breaks a rule of the hand-over, to show that the simulation notices. The tests
// of package claim break all of them.
const stopsUnasked memstore.Mutant = "a copy stops before the other says that it runs"

// The commands of a platform.
const (
	takeOver = "take-over"
	withdraw = "withdraw"
	destroy  = "destroy"
)

var commands = strings.Fields(strings.Repeat(takeOver+" ", 40) + strings.Repeat(withdraw+" ", 15) + destroy)

// host is a worker and its daemon. Its machines run on while its node is down. It also runs
// the hand-over core of the node's present start.
type host struct {
	proc   *process
	runs   map[fleet.MachineID]*machineCopy
	apps   map[fleet.MachineID]fleet.App // of a World; the machines of a seed's platforms are all of one app
	life   *kernel.Life                  // the start of the node that core belongs to
	core   *handover.Core
	listed bool
}

// machineCopy is one copy of a machine.
type machineCopy struct {
	boots, stops bool
	until        time.Duration // when booting or stopping is over
	vouched      time.Duration // until then, another node may stop its copy because this one runs
}

// startHosts starts the machines of each region, spread over its nodes.
func (f *simulation) startHosts() {
	for i, p := range f.all[:len(f.all)-len(f.globals)] {
		if !f.opts.hosts {
			return
		}
		p.host = &host{proc: p, runs: map[fleet.MachineID]*machineCopy{}, apps: map[fleet.MachineID]fleet.App{}}
		for n := i % f.opts.Nodes; n < f.opts.Machines; n += f.opts.Nodes {
			p.host.runs[machineID(p.Cluster, n)] = &machineCopy{}
		}
		f.world.At(time.Duration(i)*37*time.Millisecond, nil, p.host.tick)
	}
}

func machineID(region string, n int) fleet.MachineID {
	return fleet.MachineID(region + "-m" + strconv.Itoa(n))
}

func (h *host) place() claim.Location {
	return claim.Location{Region: fleet.Region(h.proc.Cluster), Worker: fleet.Worker(h.proc.Name)}
}

// ready reports whether the node may write and its hand-over core has seen its rows.
func (h *host) ready() bool { return h.proc.shards[0].Begun() && h.life == h.proc.Life }

// rows returns the rows that the node shows, by machine. Callers must not modify them.
func (h *host) rows() map[fleet.MachineID][]claim.Row {
	r := h.proc.shards[0]
	if r.claims == nil {
		r.claims = map[fleet.MachineID][]claim.Row{}
		r.scan(table.Machines, func(row store.Row, _ record.Position) {
			c, err := table.ClaimOf(fleet.Region(h.proc.Cluster), row)
			must(err)
			r.claims[c.ID] = append(r.claims[c.ID], c)
		})
	}
	return r.claims
}

// own returns this worker's row of a machine, or an ended one if there is none.
func (h *host) own(rows []claim.Row) claim.Row {
	if i := slices.IndexFunc(rows, func(r claim.Row) bool { return r.Location == h.place() }); i >= 0 {
		return rows[i]
	}
	return claim.Row{State: claim.Ended}
}

func (h *host) write(id fleet.MachineID, s claim.State, why claim.EndReason, epoch uint64) {
	m := table.Machine{Worker: fleet.Worker(h.proc.Name), ID: id, App: cmp.Or(h.apps[id], "app"), State: s, Why: why, Epoch: max(epoch, 1)}
	if h.proc.fleet.stage != nil {
		m.Addresses = addressesOf(m)
	}
	h.proc.shards[0].put(table.Machines, m.Row()...)
}

func (h *host) tick() {
	w := h.proc.World
	if r := h.proc.shards[0]; r.Begun() {
		if h.life != h.proc.Life {
			h.life, h.core, h.listed = h.proc.Life, handover.New(h.place()), false
		}
		orders, rows := h.core.ToStop(), h.rows()
		h.node(rows)
		h.daemon(rows)
		for _, by := range orders { // published at its next tick
			if c := h.runs[by.ID]; c != nil && !c.stops {
				c.stops, c.boots, c.until = true, false, w.Now()+stopTime
			}
		}
	}
	w.At(w.Now()+handEvery, nil, h.tick)
}

// node drives the hand-over core as package driver does.
func (h *host) node(rows map[fleet.MachineID][]claim.Row) {
	now := h.proc.World.Now()
	h.core.SetDaemon(h.listed, true)
	for _, id := range slices.Concat(h.core.Machines(), slices.Sorted(maps.Keys(rows))) {
		h.core.SetRows(now, id, rows[id])
	}
	for _, q := range h.core.Unreplicated() {
		if h.everywhere(record.Node(q.Winner.Location.Worker)) {
			h.core.SetReplicated(q.Own.ID, q.Winner)
		}
	}
	for _, q := range h.core.ToAsk(now) {
		h.ask(q)
	}
}

// everywhere reports whether all connected nodes have received as much of a node as this one.
func (h *host) everywhere(n record.Node) bool {
	at := h.proc.shards[0].Store.Received().At(n)
	return !slices.ContainsFunc(h.proc.fleet.all, func(p *process) bool {
		return p.Up() && h.proc.Connected(p.Process) && p.shards[0].Store.Received().At(n).Before(at)
	})
}

// ask asks the node whose copy won whether that copy runs, and passes the answer to the core.
// No answer counts as no.
func (h *host) ask(q handover.Question) {
	f, id, life := h.proc.fleet, q.Own.ID, h.life
	to := f.named[string(q.Winner.Location.Worker)].host
	done := func(answer []byte) {
		if !h.ready() || h.life != life {
			return
		}
		own, runs := h.own(h.rows()[id]), len(answer) > 0
		if own.ID == "" {
			own, runs = q.Own, false
		}
		h.core.Answered(f.world.Now(), own, q.Winner, runs)
	}
	yes := []byte("it runs")
	if f.opts.Mutant == stopsUnasked {
		done(yes)
		return
	}
	h.proc.shards[0].Ask(to.proc.Name, []byte(id), func(*kernel.Shard) []byte {
		if !to.ready() || !to.own(to.rows()[id]).ConfirmsRunning(q.Own, to.copyOf(id)) {
			return nil
		}
		if c := to.runs[id]; c != nil {
			c.vouched = f.world.Now() + kernel.AskWithin
		}
		return yes
	}, done)
}

func (h *host) copyOf(id fleet.MachineID) claim.LocalCopy {
	h.core.SetDaemon(h.listed, true)
	return h.core.CopyState(id)
}

// daemon writes the state of each copy into the node's rows, and ends copies whose time has
// come.
func (h *host) daemon(rows map[fleet.MachineID][]claim.Row) {
	f := h.proc.fleet
	for _, id := range slices.Sorted(maps.Keys(h.runs)) {
		c, own := h.runs[id], h.own(rows[id])
		state, over := claim.Started, f.world.Now() >= c.until
		switch {
		case own.IsDestroy(): // refused
			delete(h.runs, id)
			continue
		case c.stops && over && own.State == claim.Stopping:
			delete(h.runs, id)
			f.hit(map[bool]string{false: HitHanded, true: HitDestroyed}[f.destroyed[id]])
			h.write(id, claim.Ended, claim.Moved, own.Epoch)
			continue
		case c.stops:
			state = claim.Stopping
		case c.boots && !over:
			state = claim.Starting
		}
		c.boots = c.boots && !over
		if own.State != state {
			h.write(id, state, 0, own.Epoch)
		}
	}
	for _, id := range slices.Sorted(maps.Keys(rows)) {
		if own := h.own(rows[id]); own.IsClaim() && h.runs[id] == nil {
			h.write(id, claim.Ended, claim.Withdrawn, own.Epoch)
		}
	}
	h.listed = true
}

// command carries out a command of a platform or an operator.
func (h *host) command(kind string, chance *rand.Rand) {
	if h == nil || !h.ready() {
		return
	}
	f := h.proc.fleet
	id := machineID(h.proc.Cluster, chance.IntN(f.opts.Machines))
	rows, c, copied := h.rows()[id], h.runs[id], h.copyOf(id)
	own := h.own(rows)
	switch kind {
	case takeOver:
		epoch, ok := claim.NextEpoch(rows, 0)
		if !ok || !copied.MayTakeOver(rows) || copied.Yields || c != nil && c.stops || own.State == claim.Stopping {
			return
		}
		state := claim.Started
		if c == nil {
			c = &machineCopy{boots: true, until: f.world.Now() + time.Duration(chance.Int64N(int64(bootTime)))}
			h.runs[id] = c
		}
		if c.boots {
			state = claim.Starting
		}
		h.write(id, state, 0, epoch)
	case withdraw: // no platform ends the only copy, and one that was vouched for is a known limit
		if c != nil && f.world.Now() >= c.vouched && f.serving(h.proc.Cluster, id, h) > 0 {
			delete(h.runs, id)
			h.write(id, claim.Ended, claim.Withdrawn, own.Epoch)
		}
	case destroy:
		if len(rows) > 0 && !claim.AnyDestroy(rows) {
			f.destroyed[id] = true
			delete(h.runs, id)
			h.write(id, claim.Ended, claim.Destroyed, claim.DestroyEpoch)
		}
	}
}

// serving counts the copies of a machine that run and were not told to stop. The copy of one
// worker is left out.
func (f *simulation) serving(region string, id fleet.MachineID, but *host) (n int) {
	for _, p := range f.all {
		h := p.host
		if h == nil || h == but || p.Cluster != region {
			continue
		}
		c := h.runs[id]
		told := h.life == p.Life && h.core != nil && slices.ContainsFunc(h.core.ToStop(), func(by claim.Row) bool { return by.ID == id })
		if c != nil && !c.boots && !c.stops && !told {
			n++
		}
	}
	return n
}

const saysS13 = "a machine runs until it is destroyed, and at rest in one place, or it is marked"

// everyMachineRuns checks, after every event, that each machine runs somewhere until it is
// destroyed.
func everyMachineRuns(v *view) error {
	f, region := v.replica.fleet, v.replica.proc.Cluster
	if v.replica.proc.host == nil {
		return nil
	}
	for n := range f.opts.Machines {
		if id := machineID(region, n); !f.destroyed[id] && f.serving(region, id, nil) == 0 {
			return fmt.Errorf("every copy of %s was told to stop, or has ended", id)
		}
	}
	return nil
}

// machinesRunOnce checks, when nothing happens any more, that each machine runs once or is marked as
// contested.
func machinesRunOnce(f *simulation) error {
	for _, p := range f.all {
		if p.host == nil {
			continue
		}
		if !p.host.ready() {
			return fmt.Errorf("%s has not looked at its hand-overs", p.Name)
		}
		rows := p.host.rows()
		for n := range f.opts.Machines {
			id := machineID(p.Cluster, n)
			if err := f.checkMachine(p.Cluster, id, rows[id]); err != nil {
				return fmt.Errorf("%s of %s: %w", p.Name, id, err)
			}
		}
	}
	return nil
}

// checkMachine compares the rows of a machine with the copies that run.
func (f *simulation) checkMachine(region string, id fleet.MachineID, rows []claim.Row) error {
	shown, run := 0, 0
	for _, v := range claim.Resolve(rows) {
		h := f.named[string(v.Row.Location.Worker)].host
		c := h.runs[id]
		if c != nil {
			run++
		}
		if v.Current {
			shown++
		}
		if v.Current != (c != nil) || c != nil && (c.boots || c.stops) {
			return fmt.Errorf("%v is shown: %v; it runs: %v", v.Row, v.Current, c != nil)
		}
		if v.Current && v.Contested != (f.serving(region, id, nil) > 1) {
			return fmt.Errorf("%v is marked: %v", v.Row, v.Contested)
		}
	}
	if run != shown || run == 0 && !f.destroyed[id] {
		return fmt.Errorf("%d copies run, %d are shown", run, shown)
	}
	if run > 1 {
		f.hit(HitTwice)
	}
	return nil
}
