package ledger

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/engine/store/throttle"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/claim"
	"github.com/firebreak-dev/firebreak/internal/fleet/trait"
	"github.com/firebreak-dev/firebreak/region/machine"
	"github.com/firebreak-dev/firebreak/region/table"
)

// endsPerPart limits the machines that one changeset ends. Each takes two records: the
// machine's row and its health.
const endsPerPart = record.MaxRecords / 2

// Withdraw ends machines of this worker and returns the ids that it does not have. A
// machine that has ended before is unchanged, except that its reason may become
// `destroyed`.
func (l *Ledger) Withdraw(ctx context.Context, ids []fleet.MachineID, why claim.EndReason) (out Written, unknown []fleet.MachineID, err error) {
	c, unlock, err := l.beginCall(ctx)
	if err != nil {
		return out, nil, err
	}
	defer unlock()
	had, err := l.claimsIfBulk(ctx, c, len(ids))
	if err != nil {
		return out, nil, err
	}
	if unknown, err = l.endMachines(ctx, c, ids, why, &out); err != nil {
		return out, unknown, err
	}
	out.BulkRemoval = bulkRemovalOf(had, ids)
	l.cfg.OnConfirmed(ids)
	l.mu.Lock()
	l.stopRequired = slices.DeleteFunc(l.stopRequired, func(id fleet.MachineID) bool { return slices.Contains(ids, id) })
	l.mu.Unlock()
	return out, unknown, nil
}

// claimsIfBulk returns ownClaims if so many ends could be a bulk removal, and otherwise nil.
func (l *Ledger) claimsIfBulk(ctx context.Context, c *call, ends int) (had map[fleet.MachineID]table.Machine, err error) {
	if ends <= fleet.UncheckedEnds {
		return nil, nil
	}
	if err := l.cfg.Index.CatchUp(ctx); err != nil || !fleet.IsBulkRemoval(ends, l.cfg.Index.AwakeOf(l.cfg.Worker)) {
		return nil, err
	}
	l.unlocked(c, func() { had, err = l.ownClaims(ctx) })
	return had, err
}

// StopRequired returns the machines whose rows say that they were destroyed, while the
// daemon reports that they still run here.
func (l *Ledger) StopRequired() []fleet.MachineID {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Clone(l.stopRequired)
}

// endMachines ends machines in one or more changesets. It returns the ids that this
// worker does not have.
func (l *Ledger) endMachines(ctx context.Context, c *call, ids []fleet.MachineID, why claim.EndReason, out *Written) (unknown []fleet.MachineID, err error) {
	sorted := slices.Compact(slices.Sorted(slices.Values(ids)))
	for part := range slices.Chunk(sorted, endsPerPart) {
		var missing []fleet.MachineID
		mode := throttle.Never
		isLast := part[len(part)-1] == sorted[len(sorted)-1]
		if c != nil && isLast { // only the answer may wait, not a later part
			mode = throttle.Urgent
		}
		commit, err := l.updateThen(ctx, mode, func(tx store.Tx) error {
			missing = nil // the store may repeat the transaction
			for _, id := range part {
				known, err := l.endUnlessOvertaken(tx, c, id, why)
				if err != nil {
					return err
				}
				if !known {
					missing = append(missing, id)
				}
			}
			return nil
		}, func() {
			for _, id := range part {
				l.overtake(c, id, machineRow|healthRow)
			}
		})
		if err != nil {
			return unknown, err
		}
		out.add(commit, len(part)-len(missing))
		unknown = append(unknown, missing...)
		if !isLast {
			l.giveWay(ctx, c)
		}
	}
	return unknown, nil
}

// endUnlessOvertaken is endMachine, but keeps the rows that a later call has written. If that call has published
// the machine without a health, only the old health is deleted. A destroy always ends the machine.
func (l *Ledger) endUnlessOvertaken(tx store.Tx, c *call, id fleet.MachineID, why claim.EndReason) (known bool, err error) {
	switch {
	case why == claim.Destroyed || !c.skips(id, machineRow):
		return l.endMachine(tx, id, why)
	case c.skips(id, healthRow):
		return true, nil
	}
	return true, tx.Delete(table.Health, record.Of(string(l.cfg.Worker)), record.Of(string(id)))
}

func (l *Ledger) endMachine(tx store.Tx, id fleet.MachineID, why claim.EndReason) (known bool, err error) {
	f, err := l.readMachine(tx, id)
	if err != nil || !f.ownExists {
		return false, err
	}
	if !f.claimed() && (why != claim.Destroyed || f.own.Why == claim.Destroyed) {
		return true, nil
	}
	if why == claim.Withdrawn && f.ownHidden() {
		why = claim.Moved
		f.own.MovedTo = "" // otherwise the row would be a forward
	}
	f.own.State, f.own.Why = claim.Ended, why
	if why == claim.Destroyed {
		f.own.DestroyedAt = l.cfg.Now().UnixMilli()
	}
	if err := tx.Put(table.Machines, f.own.Row()); err != nil {
		return true, err
	}
	return true, tx.Delete(table.Health, record.Of(string(l.cfg.Worker)), record.Of(string(id)))
}

// ShrinkError refuses a full list that would end too many machines without
// allow_shrink.
type ShrinkError struct {
	Ends, Claims int
	OnlyAwake    bool // the numbers leave out sleeping machines
}

func (e *ShrinkError) Error() string {
	machines := "machines"
	if e.OnlyAwake {
		machines = "awake machines"
	}
	return fmt.Sprintf("the list would withdraw %d of the %d %s of this worker: if that is intended, pass allow_shrink (--allow-shrink). The option is required if the list is empty, or if it withdraws both more than half of the machines and more than %d machines", e.Ends, e.Claims, machines, fleet.UncheckedEnds)
}

// checkShrink returns a *ShrinkError if a list ends most of the claims, or most of those that are awake.
func checkShrink(had map[fleet.MachineID]table.Machine, list []machine.Input) error {
	ends := len(unlisted(had, list))
	if ends > 0 && len(list) == 0 || fleet.IsBulkRemoval(ends, len(had)) {
		return &ShrinkError{Ends: ends, Claims: len(had)}
	}
	if ends <= fleet.UncheckedEnds {
		return nil
	}
	awake := withoutSleeping(had)
	if n := len(unlisted(awake, list)); fleet.IsBulkRemoval(n, len(awake)) {
		return &ShrinkError{Ends: n, Claims: len(awake), OnlyAwake: true}
	}
	return nil
}

func withoutSleeping(claims map[fleet.MachineID]table.Machine) map[fleet.MachineID]table.Machine {
	awake := maps.Clone(claims)
	maps.DeleteFunc(awake, func(_ fleet.MachineID, m table.Machine) bool { return machine.Sleeps(m) })
	return awake
}

// LostAddressError refuses a list that has no addresses for running machines that have
// some. Without addresses these machines would get no traffic.
type LostAddressError struct{ IDs []fleet.MachineID }

func (e *LostAddressError) Error() string {
	return fmt.Sprintf("machine %q is running and would get no traffic, because the list omits its addresses (machines affected: %d). Add its addresses, or pass allow_shrink (--allow-shrink). "+
		"If every machine that this node lists for the worker is still running, confirm them: %s", e.IDs[0], len(e.IDs), fleet.Command("machine", "confirm"))
}

// BulkRemoval describes a call that ended most of a worker's awake machines. Machines that were
// stopping do not count as ended. Sleeping ones do not count at all, because platforms remove them in batches.
type BulkRemoval struct {
	Ended []table.Machine // as they were before, sorted by id; empty if the call was no bulk removal
	Total int             // awake machines that the worker had before
}

func bulkRemovalOf(had map[fleet.MachineID]table.Machine, ids []fleet.MachineID) BulkRemoval {
	var ended []table.Machine
	for _, id := range slices.Compact(slices.Sorted(slices.Values(ids))) {
		if m, ok := had[id]; ok && m.State != claim.Stopping {
			ended = append(ended, m)
		}
	}
	if len(ended) <= fleet.UncheckedEnds {
		return BulkRemoval{}
	}
	awake := len(withoutSleeping(had))
	if !fleet.IsBulkRemoval(len(ended), awake) {
		return BulkRemoval{}
	}
	return BulkRemoval{ended, awake}
}

// Reconciled is the result of a full list.
type Reconciled struct {
	Written   Written
	Ended     []fleet.MachineID
	Destroyed []fleet.MachineID // refused because their ids were destroyed
}

// Reconcile publishes the full list of machines that run on this worker, and ends all
// others.
func (l *Ledger) Reconcile(ctx context.Context, list []machine.Input, allowShrink bool) (out Reconciled, err error) {
	c, unlock, err := l.beginCall(ctx)
	if err != nil {
		return out, err
	}
	defer unlock()
	accepted, err := l.cfg.BeginFullList(ctx)
	if err != nil {
		return out, err
	}
	stopBefore := l.StopRequired()
	c.list = list
	earlier := l.callsBefore(c)
	var had map[fleet.MachineID]table.Machine
	l.unlocked(c, func() {
		list, out.Destroyed = l.admitList(list)
		had, err = l.ownClaims(ctx)
	})
	if err != nil {
		return out, err
	}
	addLists(had, earlier)
	ends := unlisted(had, list)
	isOvertaken := func(id fleet.MachineID) bool { return c.skips(id, machineRow) }
	for _, id := range ends {
		if isOvertaken(id) {
			delete(had, id) // the list will not end it
		}
	}
	if err := checkShrink(had, list); err != nil && !allowShrink {
		return out, err
	}
	if err = l.writeParts(ctx, c, splitList(list), &out.Written); err != nil {
		return out, err
	}
	l.overtakeAll(c, list)
	if len(earlier) > 0 { // they may have added machines meanwhile
		l.unlocked(c, func() { had, err = l.ownClaims(ctx) })
		if err != nil {
			return out, err
		}
		ends = unlisted(had, list)
	}
	out.Ended = slices.DeleteFunc(slices.Clone(ends), isOvertaken)
	if _, err = l.endMachines(ctx, c, ends, claim.Withdrawn, &out.Written); err != nil {
		return out, err
	}
	out.Written.BulkRemoval = bulkRemovalOf(had, out.Ended)
	l.mu.Lock()
	meanwhile := slices.DeleteFunc(l.stopRequired, func(id fleet.MachineID) bool { return slices.Contains(stopBefore, id) })
	l.stopRequired = slices.Concat(out.Destroyed, meanwhile)
	l.mu.Unlock()
	l.cfg.OnStopRequired()
	accepted()
	return out, nil
}

// addLists adds the machines that calls are publishing to claims. The guard against shrinking must count
// them, because a later full list keeps these calls from writing the machines that it lacks.
func addLists(claims map[fleet.MachineID]table.Machine, calls []*call) {
	for _, c := range calls {
		for _, in := range c.list {
			claims[in.Machine.ID] = in.Machine
		}
	}
}

// admitList returns a full list as it is to be written, sorted by id. It leaves out the machines that
// were destroyed, because they must not prevent the others from being published.
func (l *Ledger) admitList(list []machine.Input) (admitted []machine.Input, destroyed []fleet.MachineID) {
	admitted = slices.DeleteFunc(slices.Clone(list), func(in machine.Input) bool {
		refused := l.checkNotDestroyed(in.Machine, l.cfg.Index.MachineRows(in.Machine.ID)) != nil
		if refused {
			destroyed = append(destroyed, in.Machine.ID)
		}
		return refused
	})
	for i := range admitted { // the list may be a copy of the node's own
		admitted[i].Machine.Metadata = machine.WithoutRestored(admitted[i].Machine.Metadata)
	}
	return sortedByID(admitted), destroyed
}

// unlisted returns the sorted ids of the claims that a list lacks.
func unlisted(claims map[fleet.MachineID]table.Machine, list []machine.Input) []fleet.MachineID {
	rest := maps.Clone(claims)
	for _, in := range list {
		delete(rest, in.Machine.ID)
	}
	return slices.Sorted(maps.Keys(rest))
}

// Confirm accepts the existing rows of this worker in place of a full list.
func (l *Ledger) Confirm(ctx context.Context) (out Reconciled, err error) {
	unlock, err := l.lockWrites(ctx)
	if err != nil {
		return out, err
	}
	defer unlock()
	accepted, err := l.cfg.BeginFullList(ctx)
	if err != nil {
		return out, err
	}
	had, err := l.ownClaims(ctx)
	if err != nil {
		return out, err
	}
	out.Written.Unchanged = uint64(len(had))
	maps.DeleteFunc(had, func(_ fleet.MachineID, m table.Machine) bool { return !waitsForPerson(m) })
	accepted(slices.Collect(maps.Keys(had))...)
	return out, nil
}

// CheckAddressesKept returns a LostAddressError if a list removes the addresses of
// running machines. A daemon may intend that; a person has usually forgotten them.
func (l *Ledger) CheckAddressesKept(ctx context.Context, list []machine.Input) error {
	had, err := l.ownClaims(ctx)
	if err != nil {
		return err
	}
	var silenced []fleet.MachineID
	for _, in := range list {
		if m := had[in.Machine.ID]; m.State == claim.Started && in.Machine.State == claim.Started && len(m.Addresses) > 0 && len(in.Machine.Addresses) == 0 {
			silenced = append(silenced, m.ID)
		}
	}
	if len(silenced) > 0 {
		return &LostAddressError{silenced}
	}
	return nil
}

// sourcedCount is a result of CountSourced, with the state of the rows that it is for.
type sourcedCount struct {
	n      int
	writes uint64             // see Ledger.writes
	of     record.Incarnation // only the ledger changes the rows of one incarnation
}

// CountSourced returns how many of this worker's machines name a source in their traits. It reads
// them only if they may have changed since the last call.
func (l *Ledger) CountSourced(ctx context.Context) (int, error) {
	now := sourcedCount{writes: l.writes.Load(), of: l.cfg.Store.Received().At(record.Node(l.cfg.Worker)).Incarnation}
	if last := l.sourced.Load(); last != nil && last.writes == now.writes && last.of == now.of {
		return last.n, nil
	}
	_, err := l.scanClaims(ctx, func(_ fleet.MachineID, row store.Row) {
		if trait.Of(table.MetadataOf(row)).Source != "" {
			now.n++
		}
	})
	if err != nil {
		return 0, err
	}
	l.sourced.Store(&now)
	return now.n, nil
}

// ownClaims returns the machines that this worker claims, and waits until the index
// contains them too.
func (l *Ledger) ownClaims(ctx context.Context) (map[fleet.MachineID]table.Machine, error) {
	out := map[fleet.MachineID]table.Machine{}
	at, err := l.scanClaims(ctx, func(id fleet.MachineID, row store.Row) {
		out[id], _ = table.MachineOf(row) // it fails only where ClaimOf does
	})
	if err != nil {
		return nil, err
	}
	return out, l.cfg.Index.WaitPosition(ctx, at)
}
