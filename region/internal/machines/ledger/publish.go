package ledger

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/engine/store/throttle"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/claim"
	"github.com/firebreak-dev/firebreak/internal/fleet/trait"
	"github.com/firebreak-dev/firebreak/region/machine"
	"github.com/firebreak-dev/firebreak/region/table"
)

// These limits apply to one list of machines.
const (
	MaxList      = 100_000  // machines
	MaxListBytes = 64 << 20 // total size of their rows
)

// LimitError refuses a list that exceeds a limit.
type LimitError struct{ Reason string }

func (e *LimitError) Error() string { return e.Reason }

// Publish writes machines in one transaction: all of them, or none.
func (l *Ledger) Publish(ctx context.Context, list []machine.Input) (out Written, err error) {
	if rows := countRows(list); rows > record.MaxRecords {
		return out, &LimitError{fmt.Sprintf("%d rows (machines and their health) are over the limit of %d per publish: send them as a stream", rows, record.MaxRecords)}
	}
	c, unlock, err := l.beginCall(ctx)
	if err != nil {
		return out, err
	}
	defer unlock()
	err = l.publish(ctx, c, list, &out)
	return out, err
}

// PublishList writes a list of up to MaxList machines, in as many transactions as it
// needs.
func (l *Ledger) PublishList(ctx context.Context, list []machine.Input) (out Written, err error) {
	c, unlock, err := l.beginCall(ctx)
	if err != nil {
		return out, err
	}
	defer unlock()
	c.list = list
	err = l.publishParts(ctx, c, list, &out)
	return out, err
}

// publishParts publishes a list in parts, sorted by id. Before the first part it checks
// all machines, so that a destroyed one is refused before anything is written. The caller
// holds the write lock.
func (l *Ledger) publishParts(ctx context.Context, c *call, list []machine.Input, out *Written) (err error) {
	var parts [][]machine.Input
	l.unlocked(c, func() { parts, err = l.partsOf(list) })
	if err != nil {
		return err
	}
	return l.writeParts(ctx, c, parts, out)
}

// writeParts publishes each part in a transaction, and lets other calls run in between.
func (l *Ledger) writeParts(ctx context.Context, c *call, parts [][]machine.Input, out *Written) error {
	for i, part := range parts {
		if i > 0 {
			l.giveWay(ctx, c)
		}
		if err := l.publish(ctx, c, part, out); err != nil {
			return err
		}
	}
	return nil
}

// partsOf checks that no machine of a list was destroyed, and returns the list sorted and in parts.
func (l *Ledger) partsOf(list []machine.Input) ([][]machine.Input, error) {
	for _, in := range list {
		if err := l.checkNotDestroyed(in.Machine, l.cfg.Index.MachineRows(in.Machine.ID)); err != nil {
			return nil, err
		}
	}
	return splitList(sortedByID(list)), nil
}

// sortedByID returns a sorted copy of a list, whose ids are unique.
func sortedByID(list []machine.Input) []machine.Input {
	sorted := slices.Clone(list)
	slices.SortFunc(sorted, func(a, b machine.Input) int { return strings.Compare(string(a.Machine.ID), string(b.Machine.ID)) })
	return sorted
}

// publish writes machines in one transaction and adds the result to out. The caller holds
// the write lock.
func (l *Ledger) publish(ctx context.Context, c *call, list []machine.Input, out *Written) error {
	var ids, destroyed, hidden []fleet.MachineID
	mode, err := l.publishMode(ctx, c, list)
	if err != nil {
		return err
	}
	commit, err := l.updateThen(ctx, mode, func(tx store.Tx) error {
		ids, destroyed, hidden = nil, nil, nil // the store may repeat the transaction
		for _, in := range list {
			if in.Health != 0 && !c.skips(in.Machine.ID, healthRow) {
				if err := l.putHealth(tx, table.HealthRow{ID: in.Machine.ID, Status: in.Health}); err != nil {
					return err
				}
			}
			if c.skips(in.Machine.ID, machineRow) {
				continue
			}
			in.Machine.State = cmp.Or(c.stateOf(in.Machine.ID), in.Machine.State)
			m, hiddenBy, err := l.rowToPublish(tx, in)
			if err != nil {
				return err
			}
			if err := tx.Put(table.Machines, m.Row()); err != nil {
				return err
			}
			ids = append(ids, m.ID)
			switch {
			case m.State == claim.Stopping || m.State == claim.Ended:
			case hiddenBy.IsDestroy():
				destroyed = append(destroyed, m.ID)
			case hiddenBy != claim.Row{}:
				hidden = append(hidden, m.ID)
			}
		}
		return nil
	}, func() { l.overtakeList(c, list) })
	if err != nil {
		return err
	}
	out.add(commit, countRows(list))
	out.Destroyed, out.Hidden = append(out.Destroyed, destroyed...), append(out.Hidden, hidden...)
	l.cfg.OnConfirmed(ids)
	return nil
}

// checkNotDestroyed returns a *DestroyedError if publishing m would start a machine whose
// id was destroyed; rows are all rows of that id. There are three exceptions: the worker
// claims the machine already; m is stopping; or another worker destroyed it and m is
// reported as started, because then the copy runs already and must be shown until it
// stops.
func (l *Ledger) checkNotDestroyed(m table.Machine, rows []claim.Row) error {
	if m.State == claim.Stopping || slices.ContainsFunc(rows, func(r claim.Row) bool { return r.Location == l.self && r.IsClaim() }) {
		return nil
	}
	for _, r := range rows {
		if r.State == claim.Ended && r.EndReason == claim.Destroyed && (r.Location == l.self || m.State == claim.Starting) {
			return &DestroyedError{ID: m.ID, By: r.Location.Worker}
		}
	}
	return nil
}

// rowToPublish returns the row to write for a machine that the daemon publishes.
// hiddenBy is the row with the highest epoch that hides it, or zero if there is none.
func (l *Ledger) rowToPublish(tx store.Tx, in machine.Input) (m table.Machine, hiddenBy claim.Row, err error) {
	m = l.withBoot(in.Machine)
	f, err := l.readMachine(tx, m.ID)
	if err != nil {
		return m, hiddenBy, err
	}
	if err := l.checkNotDestroyed(m, f.rows); err != nil {
		return m, hiddenBy, err
	}
	if f.ownExists && !f.claimed() && f.own.Why == claim.Destroyed {
		return f.own, hiddenBy, nil // it must stop; nothing overwrites a destroy
	}
	m.Metadata = metadataAfter(f.own, m.Metadata)
	if m.Epoch = max(f.own.Epoch, 1); f.claimed() {
		m.MovedTo = f.own.MovedTo
	}
	for _, r := range f.rows {
		if r.Location != l.self && r.Hides(m.Claim(l.cfg.Region)) && r.Epoch > hiddenBy.Epoch {
			hiddenBy = r
		}
	}
	return m, hiddenBy, nil
}

// putMachine writes this worker's row of a machine, and its health unless that is 0.
func (l *Ledger) putMachine(tx store.Tx, m table.Machine, health claim.Health) error {
	if err := tx.Put(table.Machines, m.Row()); err != nil || health == 0 {
		return err
	}
	return l.putHealth(tx, table.HealthRow{ID: m.ID, Status: health})
}

// putHealth writes a health row if the status has changed. Its time is the time of the
// change.
func (l *Ledger) putHealth(tx store.Tx, h table.HealthRow) error {
	h.Worker, h.Since = l.cfg.Worker, l.cfg.Now().UnixMilli()
	row, ok, err := tx.Get(table.Health, record.Of(string(h.Worker)), record.Of(string(h.ID)))
	if err != nil {
		return err
	}
	if ok {
		was, err := table.HealthOf(row)
		if err != nil {
			return err
		}
		if was.Status == h.Status {
			return nil
		}
	}
	return tx.Put(table.Health, h.Row())
}

func countRows(list []machine.Input) int {
	n := len(list)
	for _, in := range list {
		if in.Health != 0 {
			n++
		}
	}
	return n
}

// changesetOverhead is reserved in a changeset for its header and for what each record
// adds to its row.
const changesetOverhead = 64 << 10

// splitList splits a list into parts that each fit into one changeset.
func splitList(list []machine.Input) [][]machine.Input {
	var out [][]machine.Input
	from, rows, bytes := 0, 0, 0
	for i, in := range list {
		r, b := 1, in.Size()
		if in.Health != 0 {
			r, b = 2, b+256
		}
		if i > from && (rows+r > record.MaxRecords || bytes+b > record.MaxChangeset-changesetOverhead) {
			out = append(out, list[from:i])
			from, rows, bytes = i, 0, 0
		}
		rows, bytes = rows+r, bytes+b
	}
	if from < len(list) {
		out = append(out, list[from:])
	}
	return out
}

// SetHealth writes the health of machines that run here, all or none. The unknown status
// (0) deletes the row.
func (l *Ledger) SetHealth(ctx context.Context, list []table.HealthRow) (out Written, err error) {
	if len(list) > record.MaxRecords {
		return out, &LimitError{fmt.Sprintf("%d rows are over the limit of %d per call", len(list), record.MaxRecords)}
	}
	c, unlock, err := l.beginCall(ctx)
	if err != nil {
		return out, err
	}
	defer unlock()
	out, err = l.setHealth(ctx, c, list)
	if errors.As(err, new(*UnknownError)) && l.awaitEarlier(ctx, c) { // a list may have been about to publish the machine
		return l.setHealth(ctx, c, list)
	}
	return out, err
}

func (l *Ledger) setHealth(ctx context.Context, c *call, list []table.HealthRow) (out Written, err error) {
	mode := throttle.BeforeCommit
	if slices.ContainsFunc(list, func(h table.HealthRow) bool { return h.Status == claim.Failing }) {
		mode = throttle.Urgent
	}
	var confirmed []fleet.MachineID
	commit, err := l.updateThen(ctx, mode, func(tx store.Tx) error {
		for _, h := range list {
			f, err := l.readMachine(tx, h.ID)
			switch {
			case err != nil, c.skips(h.ID, healthRow):
			case !f.claimed():
				err = &UnknownError{ID: h.ID, Worker: l.cfg.Worker}
			case h.Status == 0:
				err = tx.Delete(table.Health, record.Of(string(l.cfg.Worker)), record.Of(string(h.ID)))
			case h.Status == claim.Passing && trait.IsRestored(f.own.Metadata):
				f.own.Metadata = machine.WithoutRestored(f.own.Metadata)
				err = l.putMachine(tx, f.own, h.Status)
				confirmed = append(confirmed, h.ID)
			default:
				err = l.putHealth(tx, h)
			}
			if err != nil {
				return err
			}
		}
		return nil
	}, func() {
		for _, h := range list {
			l.overtake(c, h.ID, healthRow)
		}
	})
	if err != nil {
		return out, err
	}
	out.add(commit, len(list))
	l.cfg.OnConfirmed(confirmed)
	return out, nil
}
