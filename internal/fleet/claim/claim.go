// Package claim decides which of the rows that workers published for one machine count, and
// what a worker's node may do with its own copy. Each worker that runs a machine writes its
// own row. There can be several rows at once: during a hand-over, after a host came back
// with its old disk, or if two platforms chose the same id.
//
// Of several claims, the one with the higher epoch wins as soon as its copy has started:
//
//   - A started row hides the rows with lower epochs in its region. A row that is
//     starting or stopping hides nothing. Rows with equal epochs are all shown.
//   - A destroy is an ended row with the highest possible epoch. It hides every
//     other row of its region, and nothing overwrites it.
//   - No region hides another's machines by an epoch alone. A row hides a row of another
//     region only if that one names its worker in moved_to.
//   - A forward is an ended row that says that the machine has started in another region,
//     with that copy's epoch. Any node of the old region may write it. It hides the rows
//     with lower epochs in its region, and stays until they have ended.
//   - Two started rows that are both shown are contested.
//
// Rows of epoch 1 hide nothing, and a row without an epoch has epoch 1.
//
// A region judges its rows with Resolve. Routers and commands combine the results of the
// regions with Across.
//
// All functions are pure and independent of the order of the rows.
// docs/guides/migrate.md has the rules for users. The package's tests play every
// history of a few events, also with each rule left out: TestEachClauseIsNeeded tells why
// each is there. The SQL view fleet_current implements the same rules as Resolve.
//
// # Hand-over
//
// A node never stops a machine. It tells the worker's daemon to.
//
//  1. The new worker publishes its row with an epoch above all that its node knows: see
//     NextEpoch. The old worker may be dead. If the new copy never starts, nothing changes.
//  2. The old worker's node asks the new one's whether it runs the machine: see
//     ConfirmsRunning. Only after a yes does it tell its daemon to stop the old copy: see
//     MayStop. A worker that is cut off does so when it is back. In another region, the
//     platform must stop the old copy.
//  3. A restarted node takes over, moves and stops nothing until its daemon has listed what
//     runs. So a database or host that comes back older stops no other copy.
//  4. A destroy stops every copy. The id is free after 24 hours, if no worker claims it then.
//     The node that evicts a worker first copies that worker's destroys.
//
// Between regions, the old worker names the new one before step 1. If it cannot, an operator's
// take-over asks any node of the old region for a forward. If none answers, both copies are
// contested, and the alarm's first remedy ends the one with the lower epoch.
//
// A take-over or move is refused if the machine was destroyed, or the local copy is being
// stopped: see MayTakeOver. Two simultaneous take-overs both run, contested, until one more
// take-over decides. If a daemon ignores its instructions, hidden copies on its worker keep
// running, and raise an alarm after 10 minutes.
//
// # Limits
//
//   - If the new copy dies after its yes and before the old one stops, both are gone.
//   - If the new worker dies after its copy has started, an old copy that still runs stays
//     hidden until the dead worker is evicted.
//   - An eviction forgets epochs, so take over a dead worker's machines before evicting it.
//   - An older copy can win if two take-overs crossed, a live worker was evicted, or a node
//     lost its disk and no peer had its row.
//   - A destroy is lost if its writer loses its disk, and no peer returns the row in time.
//   - A forward is lost in the same way, or if its writer is evicted or publishes the machine.
//   - An evicted host that returns after a day runs its destroyed machines again.
package claim

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/fleet"
)

// DestroyEpoch is the epoch of a destroy: the highest possible epoch.
const DestroyEpoch = math.MaxInt64

// Location identifies a worker by its region and name.
type Location struct {
	Region fleet.Region
	Worker fleet.Worker
}

// String returns REGION/WORKER, the format of the column moved_to.
func (l Location) String() string { return string(l.Region) + "/" + string(l.Worker) }

// ParseLocation parses REGION/WORKER.
func ParseLocation(s string) (Location, error) {
	region, worker, ok := strings.Cut(s, "/")
	p := Location{fleet.Region(region), fleet.Worker(worker)}
	if !ok {
		return p, fmt.Errorf("invalid location %q: want REGION/WORKER", s)
	}
	return p, errors.Join(p.Region.Check(), p.Worker.Check())
}

// Row is the row that one worker published for one machine. It is a claim to run the
// machine, or, if State is Ended, the end of that claim.
type Row struct {
	Location  Location
	ID        fleet.MachineID
	App       fleet.App
	State     State
	EndReason EndReason
	Epoch     uint64
	MovedTo   string // REGION/WORKER in another region that takes the machine over; empty for none
	Hidden    bool   // the row's region reports it as hidden; the row that hides it may be missing here
	Contested bool   // the row's region reports it as contested; only Across reads it
}

// IsClaim reports whether r claims the machine: its state is not Ended. States that this
// version does not know count as claims.
func (r Row) IsClaim() bool { return r.State != Ended }

// IsDestroy reports whether r ends the machine on every worker of its region.
func (r Row) IsDestroy() bool { return r.Epoch >= DestroyEpoch }

// IsForward reports whether r says that the machine has started at MovedTo, with r's epoch.
func (r Row) IsForward() bool { return r.State == Ended && r.EndReason == Moved && r.MovedTo != "" }

// Successor returns where the copy runs that replaces the rows which r hides.
func (r Row) Successor() Location {
	if to, err := ParseLocation(r.MovedTo); err == nil && r.IsForward() {
		return to
	}
	return r.Location
}

// Compare orders rows for listings, highest first: by epoch, worker, then region.
func (r Row) Compare(o Row) int {
	return cmp.Or(
		cmp.Compare(o.Epoch, r.Epoch),
		cmp.Compare(o.Location.Worker, r.Location.Worker),
		cmp.Compare(o.Location.Region, r.Location.Region),
	)
}

// Hides reports whether r takes precedence over the claim o, which is then not shown.
func (r Row) Hides(o Row) bool {
	if r.Epoch <= max(o.Epoch, 1) {
		return false
	}
	if r.Location.Region != o.Location.Region {
		return r.State == Started && o.MovedTo == r.Location.String()
	}
	return r.State == Started || r.IsDestroy() || r.IsForward()
}

// Verdict is the outcome of Resolve or Across for one row.
type Verdict struct {
	Row       Row
	Current   bool // the row counts among the machines of its app
	Contested bool // the row is started and current, and so is another row of the machine
	HiddenBy  Row  // the highest row that hides this one; zero for none
}

// Runs reports whether the row is current and started.
func (v Verdict) Runs() bool { return v.Current && v.Row.State == Started }

// Alone returns the verdict on the only row of a machine.
func Alone(r Row) Verdict { return Verdict{Row: r, Current: r.IsClaim() && !r.Hidden} }

// Resolve decides which rows of one machine count. The rows may come from any number of
// regions, at most one per location. The verdicts are in the order of Row.Compare.
func Resolve(rows []Row) []Verdict {
	out := make([]Verdict, len(rows))
	for i, r := range rows {
		out[i] = Alone(r)
	}
	slices.SortFunc(out, func(a, b Verdict) int { return a.Row.Compare(b.Row) })
	run := 0
	for i := range out {
		v := &out[i]
		if !v.Row.IsClaim() {
			continue
		}
		if by := slices.IndexFunc(out, func(o Verdict) bool { return o.Row.Hides(v.Row) }); by >= 0 {
			v.Current, v.HiddenBy = false, out[by].Row
		}
		if v.Runs() {
			run++
		}
	}
	for i := range out {
		out[i].Contested = run > 1 && out[i].Runs()
	}
	return out
}
