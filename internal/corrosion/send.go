package corrosion

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/serve/sql/sqlvalue"
)

// maxNamed limits how many rows are named between two sweeps.
const maxNamed = 100

// write is the statements for one row, which share a transaction. The first one changes a row
// if the conditions of the write are met.
type write struct {
	key        key // empty if the write is about no row
	statements []statement
}

func (w write) size() (n int) {
	for _, s := range w.statements {
		n += s.size()
	}
	return n
}

// result is what has become of a write.
type result int

const (
	notApplied result = iota // refused, or not sent
	applied
	unmet // its condition was false
)

// sender sends writes, and names the rows that a side refuses. It belongs to one goroutine.
type sender struct {
	pair
	report func(Event)

	refused map[key]bool // rows that the target refused when it was last asked
	named   int          // rows that were named since the last sweep began
}

// send writes to a table in batches, and in the given order.
func (s *sender) send(ctx context.Context, t *table, writes []write) (map[key]result, error) {
	results := map[key]result{}
	writes = slices.DeleteFunc(writes, func(w write) bool { return len(w.statements) == 0 })
	for batch := range batches(writes, write.size) {
		if err := s.sendBatch(ctx, t, batch, results); err != nil {
			return results, err
		}
	}
	return results, nil
}

// sendBatch halves a batch that is refused, until it has found the rows that are the cause.
func (s *sender) sendBatch(ctx context.Context, t *table, batch []write, results map[key]result) error {
	var statements []statement
	for _, w := range batch {
		statements = append(statements, w.statements...)
	}
	affected, err := t.db.exec(ctx, statements)
	cause, refused := errors.AsType[*refusal](err)
	if refused && !cause.timedOut {
		// A locked database refuses every transaction in the same way as a bad row.
		if _, err := t.db.exec(ctx, []statement{sqlOf("DELETE FROM " + t.name() + " WHERE 0")}); err != nil {
			return fmt.Errorf("%v does not accept writes: %w", t.db, err)
		}
	}
	switch {
	case refused && len(batch) > 1:
		if err := s.sendBatch(ctx, t, batch[:len(batch)/2], results); err != nil {
			return err
		}
		return s.sendBatch(ctx, t, batch[len(batch)/2:], results)
	case refused && !cause.timedOut && batch[0].key != "" && t == s.to:
		s.refuse(batch[0].key, cause.reason)
		return nil
	case err != nil:
		return err
	case len(affected) != len(statements):
		return fmt.Errorf("%v was sent %d statements, but returned %d results", t.db, len(statements), len(affected))
	}
	for _, w := range batch {
		results[w.key] = applied
		if affected[0] == 0 {
			results[w.key] = unmet
		}
		affected = affected[len(w.statements):]
	}
	return nil
}

func (s *sender) refuse(k key, reason string) {
	if !s.refused[k] {
		s.refused[k] = true
		s.nameRow("refused", "refuses", k, reason+" (each periodic comparison retries refused rows)")
	}
}

// nameRow reports that the target refuses or keeps a row.
func (s *sender) nameRow(kind, verb string, k key, reason string) {
	s.named++
	if s.named <= maxNamed {
		s.reportf(kind, "%v %s the row %s: %s", s.to.db, verb, KeyText(s.to.columns, k.values()), reason)
	} else if s.named == maxNamed+1 {
		s.reportf("note", "more rows were refused or kept (not overwritten) than are shown here: --compare lists them")
	}
}

func (s *sender) reportf(kind, format string, args ...any) {
	s.report(Event{Kind: kind, Table: s.name.Agent, Text: fmt.Sprintf(format, args...)})
}

// KeyText names a row for people. Columns begins with those of the key.
func KeyText(columns []string, key sqlvalue.Row) string {
	parts := make([]string, len(key))
	for i, v := range key {
		parts[i] = fmt.Sprintf("%s=%.80s", columns[i], sqlvalue.Text(v))
	}
	return strings.Join(parts, ", ")
}
