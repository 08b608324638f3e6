package corrosion

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
)

// repairAttempts is how often a repair reads a row that changes between its read and its write.
const repairAttempts = 3

// repairer writes the source's rows to the target. It belongs to one goroutine.
type repairer struct {
	sender
	overwrite bool
	undo      undoFile

	written, deleted int            // since they were last reported
	saved            map[key]digest // rows in the undo file that a write has not replaced yet
	warnedUnsaved    bool           // since the last sweep, a delete was postponed, and that was reported
}

// occasion says why rows are repaired.
type occasion struct {
	// MayDelete says whether a row that the source lacks may go.
	mayDelete func(key) bool
	// Kept gets the rows that stay different. Only a sweep has it.
	kept func(rowPair)
}

// repair makes rows of the target equal to the source's, as far as rowPair.judge allows. The
// keys fit into one request.
func (r *repairer) repair(ctx context.Context, keys []key, o occasion) error {
	for attempt := 1; len(keys) > 0; attempt++ {
		missed, err := r.repairOnce(ctx, keys, o)
		if err != nil {
			return err
		}
		keys = nil
		for _, row := range missed {
			if attempt < repairAttempts {
				keys = append(keys, row.key)
			} else if o.kept != nil {
				o.kept(row)
			}
		}
	}
	return nil
}

// repairOnce returns the rows that have changed between its read and its write.
func (r *repairer) repairOnce(ctx context.Context, keys []key, o occasion) (missed []rowPair, err error) {
	// The agent may be replaced during the read, so its versions are checked before and after.
	var known versions
	current, err := r.read(ctx, keys, func() (err error) {
		if known, err = r.knownVersions(ctx); err == nil {
			_, err = r.agentVersions(ctx, known)
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	agreed, copied, err := r.sort(ctx, current, o)
	if err != nil || len(agreed)+len(copied) == 0 {
		return nil, err
	}
	if err := r.checkRecord(ctx); err != nil { // the writes below fail for the rows that it marks
		return nil, err
	}
	now, err := r.agentVersions(ctx, known)
	if err == nil && o.kept != nil {
		err = r.save(ctx, r.undo, copied)
	} else if err == nil {
		copied, err = r.saveDeletes(ctx, copied)
	}
	if err != nil {
		return nil, err
	}
	writes := []write{{statements: r.raiseVersions(known, now)}}
	for _, row := range agreed {
		writes = append(writes, r.recording(row.key, row.agreed, row.agreed.next(row.source.digest)))
	}
	var results map[key]result
	if r.back {
		results, err = r.copyToAgent(ctx, writes, copied, now)
	} else {
		results, err = r.copyToNode(ctx, writes, copied)
	}
	for _, row := range copied {
		if results[row.key] == unmet {
			missed = append(missed, row)
			delete(r.saved, row.key) // the file may have got the changed row
		} else if results[row.key] == applied {
			r.count(row)
		}
	}
	if err == nil && slices.ContainsFunc(copied, rowPair.movedOut) {
		err = r.postponeUnsaved(r.finishHandovers(ctx))
	}
	return missed, err
}

func (r *repairer) count(row rowPair) {
	delete(r.refused, row.key)
	delete(r.saved, row.key)
	if row.source.cells == nil {
		r.deleted++
	} else {
		r.written++
	}
}

// sort returns the rows to record as agreed, and those to copy. A row to delete has no source.
func (r *repairer) sort(ctx context.Context, current []rowPair, o occasion) (agreed, copied []rowPair, err error) {
	// A row that leaves the filter stays in Corrosion, because it belongs to another region. It
	// leaves the node, unless another follower there may select it. For --to, see finishHandovers.
	keepMoved := r.back
	if !r.back && slices.ContainsFunc(current, rowPair.movedOut) {
		if keepMoved, err = r.othersCopiedBack(ctx); err != nil {
			return nil, nil, err
		}
	}
	for _, row := range current {
		v := row.judge(r.back, r.overwrite)
		if v != copyRow {
			delete(r.refused, row.key)
		}
		switch {
		case v == agreeRow:
			agreed = append(agreed, row)
		case v == keepRow && o.kept != nil:
			o.kept(row)
		case v != copyRow, row.source.cells == nil && !o.mayDelete(row.key):
		case r.back && slices.ContainsFunc(row.source.cells, isBrokenText):
			r.refuse(row.key, "it has text that is not UTF-8, which would break the queries of Corrosion's clients: store it as a blob")
		case row.movedOut() && !keepMoved:
			row.source = storedRow{}
			fallthrough
		default:
			copied = append(copied, row)
		}
	}
	return agreed, copied, nil
}

// save appends the rows of the target that are about to be replaced to the undo file.
func (r *repairer) save(ctx context.Context, undo undoFile, copied []rowPair) error {
	var keys []key
	for _, row := range copied {
		if row.target.cells != nil && r.saved[row.key] != row.target.digest {
			keys = append(keys, row.key)
		}
	}
	if err := undo.save(ctx, r.to, keys); err != nil {
		return err
	}
	for _, row := range copied {
		r.saved[row.key] = row.target.digest
	}
	return nil
}

// saveDeletes saves the rows that the stream is about to delete, and returns the rows that may be copied.
func (r *repairer) saveDeletes(ctx context.Context, copied []rowPair) ([]rowPair, error) {
	var deletes, others []rowPair
	for _, row := range copied {
		if row.source.cells == nil {
			deletes = append(deletes, row)
		} else {
			others = append(others, row)
		}
	}
	if err := r.save(ctx, r.undo.by(byStream), deletes); err != nil {
		return others, r.postponeUnsaved(err)
	}
	return copied, nil
}

// postponeUnsaved reports errUnsaved, and returns any other error. A full disk thus leaves the deletes to a
// later sweep, and does not stop the other changes of the stream.
func (r *repairer) postponeUnsaved(err error) error {
	if !errors.Is(err, errUnsaved) {
		return err
	}
	if !r.warnedUnsaved {
		r.warnedUnsaved = true
		r.reportf("retry", "deletes wait for a later sweep: %v", err)
	}
	return nil
}

func (r *repairer) recording(k key, old, next agreement) write {
	return write{k, []statement{r.agreed.replace(k, old, next)}}
}

// copyToNode writes each row in one transaction with its agreement, after the given writes.
func (r *repairer) copyToNode(ctx context.Context, writes []write, rows []rowPair) (map[key]result, error) {
	for _, row := range rows {
		writes = append(writes, r.changeAtNode(row, row.target.cells, row.source.cells, row.agreed.next(row.source.digest)))
	}
	return r.send(ctx, r.to, writes)
}

// changeAtNode returns the write that replaces the node's row and its agreement, if neither has changed.
func (r *repairer) changeAtNode(row rowPair, old, next []record.Value, agreed agreement) write {
	w := r.recording(row.key, row.agreed, agreed)
	w.statements[0].add(" AND ")
	w.statements[0].join(r.node().holds(row.key, old))
	w.statements = append(w.statements, r.node().change(row.key, old, next, r.agreed.holds(row.key, agreed)))
	return w
}

// copyToAgent announces the rows at the node, after the given writes. It then writes them to
// Corrosion, and records the outcome at the node.
func (r *repairer) copyToAgent(ctx context.Context, writes []write, rows []rowPair, known versions) (map[key]result, error) {
	ctx = context.WithoutCancel(ctx) // a follower that is asked to stop leaves no write in doubt
	announced := map[key]agreement{}
	for _, row := range rows {
		a := row.agreed.next(row.target.digest)
		a.sending, a.sent = true, row.source.digest
		announced[row.key] = a
		w := r.recording(row.key, row.agreed, a)
		if row.movedOut() {
			w.statements = append(w.statements, r.markHandover(row.key))
		}
		writes = append(writes, w)
	}
	results, err := r.send(ctx, &r.agreed.table, writes)
	if err != nil {
		return nil, err
	}
	rows, writes = slices.DeleteFunc(slices.Clone(rows), func(row rowPair) bool { return results[row.key] != applied }), nil
	if len(rows) == 0 {
		return results, nil
	}
	for _, row := range rows {
		unchanged := r.to.holds(row.key, row.target.cells)
		if row.target.cells != nil {
			unchanged.add(" AND " + r.to.condition())
		}
		writes = append(writes, write{row.key, []statement{r.to.change(row.key, row.target.cells, row.source.cells, unchanged)}})
	}
	sent, err := r.send(ctx, r.to, writes)
	if err != nil {
		return nil, err
	}
	now, err := r.agentVersions(ctx, known)
	if err != nil {
		return nil, err
	}
	writes = []write{{statements: r.raiseVersions(known, now)}}
	for _, row := range rows {
		a := announced[row.key]
		next := row.agreed // nothing was written, so the record from before is right
		if results[row.key] = sent[row.key]; sent[row.key] == applied {
			next = agreement{row: a.sent}
		}
		next.timestamp = a.next(0).timestamp
		writes = append(writes, r.recording(row.key, a, next))
	}
	if _, err := r.send(ctx, &r.agreed.table, writes); err != nil {
		return results, fmt.Errorf("record the rows that Corrosion accepted: %w", err)
	}
	return results, nil
}
