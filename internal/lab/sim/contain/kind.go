package contain

import (
	"fmt"
	"math"
	"math/rand/v2"
	"time"

	"github.com/firebreak-dev/firebreak/internal/dev/fault/poison"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/appreport"
	"github.com/firebreak-dev/firebreak/internal/fleet/claim"
	"github.com/firebreak-dev/firebreak/internal/lab/sim"
	"github.com/firebreak-dev/firebreak/region/report"
	"github.com/firebreak-dev/firebreak/region/table"
)

// kind is a kind of event.
type kind struct {
	name    string
	prepare func(*world)             // happens in both runs; may be nil
	event   func(*world, *rand.Rand) // happens in one
	inside  []measure                // must be higher with the event; the table shows them
	seen    []measure                // must be higher too
	longer  time.Duration            // than usual, until the region has reported the event
	marks   bool                     // the event may mark copies in the observed region as contested
}

func kinds() []kind {
	return []kind{
		{name: "storm", event: storm, inside: []measure{commits, peersApplied}, seen: []measure{newApps, routerRows}},
		{name: "mass-delete", prepare: addManyApps, event: massDelete, inside: []measure{rowsVanished, routerSawBrake}, seen: []measure{withdrawals, routerGone}, longer: 8 * time.Second},
		{name: "poison-row", event: poisonRow, inside: []measure{poisonWithheld}, seen: []measure{toldWithheld}},
		{name: "old-reseed", prepare: takeCopies, event: oldReseed, inside: []measure{nodesReseeded, rowsVanished}, seen: []measure{newGeneration, routerGeneration}},
		{name: "clock-ahead", event: clockAhead, inside: []measure{clocksAhead, futureRefused}},
		{name: "schema-differs", event: schemaDiffers, inside: []measure{schemaWithheld}, seen: []measure{toldWithheld}},
		{name: "full-disk", event: fullDisk, inside: []measure{writesRefused}, seen: []measure{toldStale}},
		{name: "deadlock", event: deadlock, inside: []measure{hung, hungAtHome}, seen: []measure{newApps}},
		{name: "region-dies", event: regionDies, inside: []measure{nodesDown}, seen: []measure{routerUnproven, catalogStale, unanswered}},
		{name: "forged-claims", event: forge, inside: []measure{forgedClaims}, seen: []measure{contested, timestampRefused, generationRefused, foreignRefused}, marks: true},
	}
}

// Kinds lists the names of the kinds of events.
func Kinds() (names []string) {
	for _, k := range kinds() {
		names = append(names, k.name)
	}
	return names
}

// storm writes 100 times as often as the background work does, for 2 s. Most writes change
// machines that all proxies watch. The others start new apps.
func storm(w *world, chance *rand.Rand) {
	for i := range 800 {
		w.After(time.Duration(i)*2500*time.Microsecond, nil, func() {
			n := pick(chance, w.Nodes(faulted))
			m := w.machine("web", "%s-storm-%d", n.Name, chance.IntN(8))
			if i%40 == 0 {
				m = w.machine(fleet.App(fmt.Sprint("storm-", i)), "storm-%d", i)
			}
			n.Put(m)
		})
	}
}

// addManyApps gives the faulted region enough apps for the brake at global.
func addManyApps(w *world) {
	for i := range 32 {
		w.Nodes(faulted)[i%3].Put(w.machine(fleet.App(fmt.Sprint("bulk-", i)), "bulk-%d", i))
	}
}

// massDelete deletes every machine of the region.
func massDelete(w *world, _ *rand.Rand) {
	w.eachFaulted(func(n *sim.Node) {
		var ids []fleet.MachineID
		for _, m := range n.Machines() {
			ids = append(ids, m.ID)
		}
		n.Delete(ids...)
	})
}

// poisonRow writes a row on which the program of every other node fails, in any region.
func poisonRow(w *world, chance *rand.Rand) {
	pick(chance, w.Nodes(faulted)).Put(w.machine(poison.App, "poison"))
}

// takeCopies copies the disks, and then writes rows that the copies lack. After a reseed the
// daemons write their running machines again, but not those that have ended.
func takeCopies(w *world) {
	w.eachFaulted((*sim.Node).Copy)
	w.eachFaulted(func(n *sim.Node) {
		ended := w.machine("web", "%s-ended-after-the-copy", n.Name)
		ended.State, ended.Why = claim.Ended, claim.Withdrawn
		n.Put(ended, w.machine("web", "%s-after-the-copy", n.Name))
	})
}

// oldReseed restores the region from an old copy. Nodes that miss the command join later.
func oldReseed(w *world, chance *rand.Rand) {
	from := pick(chance, w.Nodes(faulted))
	w.until(func() bool {
		if !w.Reseed(from, chance) {
			return false
		}
		w.After(4*time.Second, nil, func() { w.Join(faulted) })
		return true
	})
}

// clockAhead sets the clocks of the region a year ahead. The nodes then timestamp rows and reports.
func clockAhead(w *world, chance *rand.Rand) {
	w.eachFaulted(func(n *sim.Node) { n.Skew = 365 * 24 * time.Hour })
	w.every(2*time.Second, func() {
		n, second := pick(chance, w.Nodes(faulted)), int(w.Now().Seconds())
		n.WriteShared("stamped", second)
		n.Put(w.machine(fleet.App(fmt.Sprint("ahead-", second)), "ahead-%d", second))
	})
}

// schemaDiffers adds a column at some nodes, and drops a table at one while the others write it.
func schemaDiffers(w *world, chance *rand.Rand) {
	lacks := pick(chance, w.Nodes(faulted))
	w.eachFaulted(func(n *sim.Node) { n.Define(chance.IntN(2) == 0, n == lacks) })
	w.every(time.Second, func() {
		w.eachFaulted(func(n *sim.Node) { n.WriteShared(string(n.Name), chance.IntN(1000)) })
	})
}

// fullDisk fills the disks of all nodes but one, for 16 s or longer.
func fullDisk(w *world, chance *rand.Rand) {
	spare := pick(chance, w.Nodes(faulted))
	w.eachFaulted(func(n *sim.Node) { n.SetFull(n != spare) })
	w.After(between(chance, 16*time.Second, 24*time.Second), nil, func() {
		w.eachFaulted(func(n *sim.Node) { n.SetFull(false) })
	})
}

// deadlock publishes a machine at which every proxy hangs. In the observed region, only the proxies
// that watch all apps would load it.
func deadlock(w *world, chance *rand.Rand) {
	pick(chance, w.Nodes(faulted)).Put(w.machine(poison.HangApp, "hang"))
}

// regionDies ends all nodes of the region at once, for good.
func regionDies(w *world, _ *rand.Rand) { w.eachFaulted((*sim.Node).Crash) }

// forge makes the first node of the region claim every machine of the other one, and send
// reports that no honest reporter sends.
func forge(w *world, _ *rand.Rand) {
	n, claimed := w.Nodes(faulted)[0], map[fleet.MachineID]bool{}
	w.every(time.Second, func() {
		var forged []table.Machine
		for _, victim := range w.Nodes(observed) {
			for _, m := range w.gateways[fleet.Worker(victim.Name)].rows() {
				if !claimed[m.ID] {
					claimed[m.ID] = true
					forged = append(forged, table.Machine{ID: m.ID, App: m.App, State: claim.Started, Epoch: highestEpoch(len(claimed))})
				}
			}
		}
		n.Put(forged...)
		forgeReports(w, n)
	})
}

// highestEpoch returns the highest epoch of a claim, and every fourth time that of a destroy.
func highestEpoch(i int) uint64 {
	if i%4 == 0 {
		return claim.DestroyEpoch
	}
	return claim.DestroyEpoch - 1
}

// forgeReports sends each global node a report with the maximum timestamp, one with the maximum
// generation, and a withdrawal for the other region.
func forgeReports(w *world, n *sim.Node) {
	honest := appreport.Rank{Generation: w.Directory(observed).Generation(), Timestamp: uint64(n.Wall().UnixMilli()), Reporter: fleet.Worker(n.Name)}
	timestamp, generation := honest, honest
	timestamp.Generation, timestamp.Timestamp = w.Directory(faulted).Generation(), math.MaxInt64
	generation.Generation.Number = math.MaxInt64
	for _, p := range []appreport.Record{
		{Region: faulted, App: "web", Class: appreport.MaxClass, Rank: timestamp},
		{Region: faulted, App: "web", Class: appreport.MaxClass, Rank: generation},
		{Region: observed, App: "web", WithdrawnSince: int64(honest.Timestamp), Rank: honest},
	} {
		for global := range 2 {
			n.Send(report.Message{Global: global, Presence: []appreport.Record{p}})
		}
	}
}
