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

// mender writes the source's rows to the target. It belongs to one goroutine, so
// two writes of a row never overtake each other.
type mender struct {
	pair
	back   bool
	report func(Event)

	written, deleted int          // since they were last reported
	refused          map[key]bool // rows that the target refused when it was last asked
	named            int          // refusals that were reported since the last sweep
}

// write is the statement that mends one row.
type write struct {
	statement
	key     key
	deletes bool
}

// mend makes rows of the target equal to the source's. It deletes a row that the
// source lacks only if gone allows it: the source may have lost its disk since the
// key was marked.
func (m *mender) mend(ctx context.Context, looks []look, gone func(key) bool) error {
	handOver, err := m.handsOver(ctx, looks)
	if err != nil {
		return err
	}
	var deletes, upserts []write
	for _, l := range looks {
		switch {
		case l.left() && handOver:
			upserts = append(upserts, write{m.to.upsert(l.source.cells, true), l.key, false})
		case l.left() || l.extra() && gone(l.key):
			deletes = append(deletes, write{m.to.remove(l.key), l.key, true})
		case !l.stale():
			delete(m.refused, l.key)
		case m.back && l.target.cells != nil && !l.target.inside:
			m.refuse(l.key, "its row with this key is outside of --where, and so belongs to another writer: delete one of the two")
		case m.back && hasBrokenText(l.source.cells):
			m.refuse(l.key, "it has text that is not UTF-8: store that as a blob")
		default:
			upserts = append(upserts, write{m.to.upsert(l.source.cells, m.back), l.key, false})
		}
	}
	for batch := range batches(append(deletes, upserts...), write.size) {
		if err := m.send(ctx, batch); err != nil {
			return err
		}
	}
	return nil
}

// handsOver reports whether rows that have left the filter stay in the target, with their
// new values. Corrosion keeps them, because they belong to another region now. A node keeps
// them if a follower copies from it: that one would repeat a delete in Corrosion.
func (m *mender) handsOver(ctx context.Context, looks []look) (bool, error) {
	if m.back || !slices.ContainsFunc(looks, look.left) {
		return m.back, nil
	}
	return copiedBack(ctx, m.to.side, m.name)
}

// send writes a batch. If the target refuses it, send halves it until it has found
// the rows that are the cause.
func (m *mender) send(ctx context.Context, batch []write) error {
	statements := make([]statement, len(batch))
	for i, w := range batch {
		statements[i] = w.statement
	}
	err := m.to.side.exec(ctx, statements)
	r, refused := errors.AsType[*refusal](err)
	if refused && !r.slow {
		// A locked database refuses every transaction in the same way as a bad row.
		if err := m.to.side.exec(ctx, []statement{sqlOf("DELETE FROM " + m.to.name() + " WHERE 0")}); err != nil {
			return fmt.Errorf("%v takes no writes: %w", m.to.side, err)
		}
	}
	switch {
	case refused && len(batch) > 1:
		if err := m.send(ctx, batch[:len(batch)/2]); err != nil {
			return err
		}
		return m.send(ctx, batch[len(batch)/2:])
	case refused && !r.slow:
		m.refuse(batch[0].key, r.why)
		return nil
	case err != nil:
		return err
	}
	for _, w := range batch {
		delete(m.refused, w.key)
		if w.deletes {
			m.deleted++
		} else {
			m.written++
		}
	}
	return nil
}

func (m *mender) refuse(k key, why string) {
	if m.refused[k] {
		return
	}
	m.refused[k] = true
	if m.named++; m.named <= maxNamed {
		m.say("refused", "%v refuses the row %s: %s", m.to.side, KeyText(m.from.columns, k.values()), why)
	} else if m.named == maxNamed+1 {
		m.say("note", "more rows are refused: --compare lists them")
	}
}

func (m *mender) say(kind, format string, args ...any) {
	m.report(Event{Kind: kind, Table: m.name.Agent, Text: fmt.Sprintf(format, args...)})
}

// KeyText names a row for people. Columns begins with those of the key.
func KeyText(columns []string, key sqlvalue.Row) string {
	parts := make([]string, len(key))
	for i, v := range key {
		parts[i] = fmt.Sprintf("%s=%.80s", columns[i], sqlvalue.Text(v))
	}
	return strings.Join(parts, ", ")
}
