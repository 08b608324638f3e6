package corrosion

import (
	"context"
	"fmt"
	"slices"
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
}

// occasion says why rows are repaired.
type occasion struct {
	// MayDelete says whether a row that the source lacks may go.
	mayDelete func(key) bool
	// Kept gets the rows that stay different. Only a sweep has it, and only a sweep saves rows.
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
	now, err := r.agentVersions(ctx, known)
	if err == nil && o.kept != nil {
		err = r.save(ctx, copied)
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
		} else if results[row.key] == applied {
			r.count(row)
		}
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
	// leaves the node, unless another follower there may select it.
	movedOut := func(row rowPair) bool { return row.target.inFilter && !row.source.inFilter && row.source.cells != nil }
	keepMoved := r.back
	if !r.back && slices.ContainsFunc(current, movedOut) {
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
		case movedOut(row) && !keepMoved:
			row.source = storedRow{}
			fallthrough
		default:
			copied = append(copied, row)
		}
	}
	return agreed, copied, nil
}

// save appends the rows of the target that are about to be replaced to the undo file.
func (r *repairer) save(ctx context.Context, copied []rowPair) error {
	var keys []key
	for _, row := range copied {
		if row.target.cells != nil && r.saved[row.key] != row.target.digest {
			keys = append(keys, row.key)
		}
	}
	if err := r.undo.save(ctx, r.to, keys); err != nil {
		return err
	}
	for _, row := range copied {
		r.saved[row.key] = row.target.digest
	}
	return nil
}

func (r *repairer) recording(k key, old, next agreement) write {
	return write{k, []statement{r.agreed.replace(k, old, next)}}
}

// copyToNode writes each row in one transaction with its agreement, after the given writes.
func (r *repairer) copyToNode(ctx context.Context, writes []write, rows []rowPair) (map[key]result, error) {
	for _, row := range rows {
		next := row.agreed.next(row.source.digest)
		w := r.recording(row.key, row.agreed, next)
		w.statements[0].add(" AND ")
		w.statements[0].join(r.to.holds(row.key, row.target.cells))
		w.statements = append(w.statements, r.to.change(row.key, row.target.cells, row.source.cells, r.agreed.holds(row.key, next)))
		writes = append(writes, w)
	}
	return r.send(ctx, r.to, writes)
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
		writes = append(writes, r.recording(row.key, row.agreed, a))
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
