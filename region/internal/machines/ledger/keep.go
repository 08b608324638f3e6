package ledger

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/engine/store/throttle"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/claim"
	"github.com/firebreak-dev/firebreak/internal/fleet/trait"
	"github.com/firebreak-dev/firebreak/region/machine"
	"github.com/firebreak-dev/firebreak/region/table"
)

// The node keeps two traits itself: a drain, and a share that SetShare has set. They are stored only in the
// machine's row. Each publication copies them from the previous row, and the Remover keeps that row while the
// machine restarts.

// How long the row of an ended machine is kept for these traits. The time counts from the node's start if that is
// later.
const (
	keepTraitsFor       = 24 * time.Hour
	keepUnboundShareFor = 10 * time.Minute // any later machine with that id would get the share
)

// keptFor returns how long a row must stay after its machine has ended.
func keptFor(m table.Machine) time.Duration {
	switch shareFor := keptShareOf(m).ShareFor; {
	case holdsDrain(m):
		return keepTraitsFor
	case shareFor == "":
		return 0
	case shareFor == trait.AnyInstance:
		return keepUnboundShareFor
	}
	return keepTraitsFor
}

// rowEdit returns the new row of the machine that a name stands for. A row without a state is not written.
type rowEdit func(name fleet.MachineID, read rowReader) (table.Machine, error)

// editRows changes machines of this worker, all or none, and returns their sorted ids.
func (l *Ledger) editRows(ctx context.Context, names []fleet.MachineID, edit rowEdit) (out Written, ids []fleet.MachineID, err error) {
	if len(names) > record.MaxRecords {
		return out, nil, &LimitError{fmt.Sprintf("%d machines are over the limit of %d per call", len(names), record.MaxRecords)}
	}
	unlock, err := l.lockWrites(ctx)
	if err != nil {
		return out, nil, err
	}
	defer unlock()
	commit, err := l.update(ctx, throttle.Urgent, func(tx store.Tx) error {
		ids = nil // the store may repeat the transaction
		for _, name := range names {
			m, err := edit(name, l.ownRows(tx))
			if err == nil && m.State != 0 {
				err = tx.Put(table.Machines, m.Row())
			}
			if err != nil {
				return err
			}
			ids = append(ids, m.ID)
		}
		return nil
	})
	if err != nil {
		return out, nil, err
	}
	ids = slices.Compact(slices.Sorted(slices.Values(ids)))
	out.add(commit, len(ids))
	return out, ids, nil
}

// rowReader returns this worker's row of a machine, which is zero if there is none.
type rowReader func(fleet.MachineID) (table.Machine, error)

func (l *Ledger) ownRows(tx store.Tx) rowReader {
	return func(id fleet.MachineID) (table.Machine, error) {
		f, err := l.readMachine(tx, id)
		return f.own, err
	}
}

// findNamed returns this worker's row of the machine that a name stands for. An ended row counts only if
// holds returns true for it.
func (l *Ledger) findNamed(name fleet.MachineID, read rowReader, holds func(table.Machine) bool) (table.Machine, error) {
	for _, id := range []fleet.MachineID{name, l.fullID(name)} {
		m, err := read(id)
		if err != nil || m.ID != "" && m.State != claim.Ended || holds(m) {
			return m, err
		}
	}
	return table.Machine{}, &UnknownError{ID: name, Worker: l.cfg.Worker}
}

func (l *Ledger) fullID(name fleet.MachineID) fleet.MachineID {
	return fleet.MachineID(fmt.Sprintf("%s.%s.%s", name, l.cfg.Worker, l.cfg.Region))
}

// editKept returns a row with other traits. It refuses a machine that belongs to a cluster.
func editKept(m table.Machine, change func(*trait.Traits)) (_ table.Machine, err error) {
	if trait.Shared(m.Metadata) {
		return m, &MetadataError{ID: m.ID, Err: trait.ErrShared}
	}
	if m.Metadata, err = trait.Edit(m.Metadata, change); err != nil {
		return m, &MetadataError{ID: m.ID, Err: err}
	}
	return m, nil
}

// metadataAfter returns the metadata to store when `published` replaces the row `previous`, which is
// zero if there is none. It has the traits that the node keeps only if that row has them, and they are not for
// another instance. It is restored only if both are.
func metadataAfter(previous table.Machine, published string) string {
	if !trait.IsRestored(previous.Metadata) {
		published = machine.WithoutRestored(published)
	}
	given := trait.Of(published)
	drained := holdsDrain(previous) && !isReplacement(trait.Of(previous.Metadata).Instance, given.Instance)
	kept := keptShareOf(previous)
	shared := kept.ShareFor == trait.AnyInstance || kept.ShareFor != "" && !isReplacement(kept.ShareFor, given.Instance)
	if !drained && !shared && !given.HasKept() {
		return published
	}
	// Two edits, because a daemon may have spelled a key in a way that readers do not find.
	metadata, err := trait.Edit(published, (*trait.Traits).DropKept)
	if err == nil {
		metadata, err = trait.Edit(metadata, func(t *trait.Traits) {
			t.Drained = drained
			if shared {
				t.Share = kept.Share
				t.ShareFor = cmp.Or(given.Instance, kept.ShareFor)
			}
		})
	}
	switch {
	case err == nil:
		return metadata
	case drained: // the user's own value is where the traits belong; one machine must not fail a whole list
		return previous.Metadata
	}
	return published
}

// isReplacement reports whether two instances are known, and differ. A daemon that begins or
// ceases to name instances has replaced nothing.
func isReplacement(was, is string) bool { return was != "" && is != "" && was != is }
