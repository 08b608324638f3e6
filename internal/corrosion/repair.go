package corrosion

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/serve/sqlvalue"
)

// maxNamed limits how many refused rows are named between two sweeps.
const maxNamed = 100

// repairer writes the source's rows to the target. It belongs to one goroutine, so
// two writes of a row never overtake each other.
type repairer struct {
	pair
	back   bool
	report func(Event)

	written, deleted int          // since they were last reported
	refused          map[key]bool // rows that the target refused when it was last asked
	named            int          // refusals that were reported since the last sweep
}

// write is the statement that repairs one row.
type write struct {
	statement
	key     key
	deletes bool
}

// repair makes rows of the target equal to the source's. It deletes a row that the
// source lacks only if mayDelete allows it: the source may have lost its disk since the
// key was marked.
func (r *repairer) repair(ctx context.Context, current []rowPair, mayDelete func(key) bool) error {
	keepMoved, err := r.keepsMovedRows(ctx, current)
	if err != nil {
		return err
	}
	var deletes, upserts []write
	for _, row := range current {
		switch {
		case row.movedOut() && keepMoved:
			upserts = append(upserts, write{r.to.upsert(row.source.cells, true), row.key, false})
		case row.movedOut() || row.extra() && mayDelete(row.key):
			deletes = append(deletes, write{r.to.remove(row.key), row.key, true})
		case !row.stale():
			delete(r.refused, row.key)
		case r.back && row.target.cells != nil && !row.target.inFilter:
			r.refuse(row.key,
				"its row with this key is outside of --where, and so belongs to another writer: delete one of the two")
		case r.back && hasBrokenText(row.source.cells):
			r.refuse(row.key, "it has text that is not UTF-8: store that as a blob")
		default:
			upserts = append(upserts, write{r.to.upsert(row.source.cells, r.back), row.key, false})
		}
	}
	for batch := range batches(append(deletes, upserts...), write.size) {
		if err := r.send(ctx, batch); err != nil {
			return err
		}
	}
	return nil
}

// keepsMovedRows reports whether rows that have left the filter stay in the target, with their
// new values. Corrosion keeps them, because they belong to another region now. A node keeps
// them if a follower copies from it: that one would repeat a delete in Corrosion.
func (r *repairer) keepsMovedRows(ctx context.Context, current []rowPair) (bool, error) {
	if r.back || !slices.ContainsFunc(current, rowPair.movedOut) {
		return r.back, nil
	}
	return copiedBack(ctx, r.to.db, r.name)
}

// send writes a batch. If the target refuses it, send halves it until it has found
// the rows that are the cause.
func (r *repairer) send(ctx context.Context, batch []write) error {
	statements := make([]statement, len(batch))
	for i, w := range batch {
		statements[i] = w.statement
	}
	err := r.to.db.exec(ctx, statements)
	cause, refused := errors.AsType[*refusal](err)
	if refused && !cause.timedOut {
		// A locked database refuses every transaction in the same way as a bad row.
		if err := r.to.db.exec(ctx, []statement{sqlOf("DELETE FROM " + r.to.name() + " WHERE 0")}); err != nil {
			return fmt.Errorf("%v takes no writes: %w", r.to.db, err)
		}
	}
	switch {
	case refused && len(batch) > 1:
		if err := r.send(ctx, batch[:len(batch)/2]); err != nil {
			return err
		}
		return r.send(ctx, batch[len(batch)/2:])
	case refused && !cause.timedOut:
		r.refuse(batch[0].key, cause.reason)
		return nil
	case err != nil:
		return err
	}
	for _, w := range batch {
		delete(r.refused, w.key)
		if w.deletes {
			r.deleted++
		} else {
			r.written++
		}
	}
	return nil
}

func (r *repairer) refuse(k key, reason string) {
	if r.refused[k] {
		return
	}
	r.refused[k] = true
	r.named++
	if r.named <= maxNamed {
		r.reportf("refused", "%v refuses the row %s: %s", r.to.db, KeyText(r.from.columns, k.values()), reason)
	} else if r.named == maxNamed+1 {
		r.reportf("note", "more rows are refused: --compare lists them")
	}
}

func (r *repairer) reportf(kind, format string, args ...any) {
	r.report(Event{Kind: kind, Table: r.name.Agent, Text: fmt.Sprintf(format, args...)})
}

// KeyText names a row for people. Columns begins with those of the key.
func KeyText(columns []string, key sqlvalue.Row) string {
	parts := make([]string, len(key))
	for i, v := range key {
		parts[i] = fmt.Sprintf("%s=%.80s", columns[i], sqlvalue.Text(v))
	}
	return strings.Join(parts, ", ")
}
