package corrosion

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"
)

const (
	// retriedRows limits how many refused rows a sweep tries again. Finding the
	// cause of a refused batch takes two requests for each such row.
	retriedRows = 100
	// progressEvery is the interval between progress lines of a long sweep.
	progressEvery = 5 * time.Second
)

// sweep compares the whole table and mends it. It returns how many rows it has changed.
// Marks of the stream do not wait for its end.
func (m *mirror) sweep(ctx context.Context) (changed int, err error) {
	m.reportChanges()
	m.named = 0
	d, err := m.diff(ctx, func() error { return m.drain(ctx) })
	if err != nil {
		return 0, err
	}
	extra, held, err := m.guard(ctx, d)
	if err != nil {
		return 0, err
	}
	gone := map[key]bool{}
	for _, k := range extra {
		gone[k] = true
	}
	keys := m.withoutMostRefused(slices.Concat(extra, d.stale))
	done, said, untried := 0, time.Now(), len(m.refused)-retriedRows
	err = m.lookAt(ctx, keys, func(looks []look) error {
		before := m.written + m.deleted
		if err := m.mend(ctx, looks, func(k key) bool { return gone[k] }); err != nil {
			return err
		}
		changed += m.written + m.deleted - before
		if done += len(looks); time.Since(said) > progressEvery {
			said = time.Now()
			m.say("progress", "copied %d of %d rows that differ", done, len(keys))
		}
		return m.drain(ctx)
	})
	if err != nil {
		return changed, err
	}
	if held > 0 && m.held == 0 {
		m.say("held", "%v lacks %d of the %d rows that %v has, and they are not deleted: %[1]v may be on a new disk. If they are to go, run this command with --once --allow-shrink",
			m.from.side, held, d.targetRows, m.to.side)
	}
	if waiting := len(m.refused); waiting > 0 && waiting == untried {
		clear(m.refused) // the target took every row that was tried again, so it may take all
		m.backlog.askSweep()
	}
	news := !m.swept || changed > 0 || held != m.held || len(m.refused) != m.lastRefused
	m.rows, m.held, m.swept = d.sourceRows, held, true
	if news {
		m.reportCounts("swept", fmt.Sprintf("%d rows in %v; ", m.rows, m.from.side))
	}
	return changed, nil
}

// guard returns the extra rows of the target if the sweep may delete them, and
// otherwise their number.
func (m *mirror) guard(ctx context.Context, d diff) (extra []key, held int, err error) {
	if m.allowShrink || !m.suspicious(len(d.extra), d) {
		return d.extra, 0, nil
	}
	// The stream may have announced these deletes during the scan.
	err = m.lookAt(ctx, d.extra, func(looks []look) error {
		for _, l := range looks {
			if l.extra() {
				extra = append(extra, l.key)
			}
		}
		return m.drain(ctx)
	})
	if m.suspicious(len(extra), d) {
		return nil, len(extra), err
	}
	return extra, 0, err
}

// suspicious reports whether a source that lacks n rows may have lost them: it is empty,
// or lacks more than ten rows and a tenth. After that it stays suspicious until it lacks
// none, because an agent on a new disk gets its rows back bit by bit.
func (m *mirror) suspicious(n int, d diff) bool {
	return n > 0 && (d.sourceRows == 0 || n > 10 && n > d.targetRows/10 || m.held > 0)
}

// withoutMostRefused removes from the keys that differ all but some that the target has
// refused before. It forgets the refusals of other keys.
func (m *mirror) withoutMostRefused(keys []key) []key {
	still := map[key]bool{}
	keys = slices.DeleteFunc(keys, func(k key) bool {
		if m.refused[k] {
			still[k] = true
		}
		return m.refused[k]
	})
	m.refused = still
	again := slices.Collect(maps.Keys(still)) // in random order, so that each gets its turn
	return append(keys, again[:min(len(again), retriedRows)]...)
}

// drain mends the rows that the stream has marked.
func (m *mirror) drain(ctx context.Context) error {
	marks := m.backlog.takeMarks()
	err := m.lookAt(ctx, slices.Sorted(maps.Keys(marks)), func(looks []look) error {
		return m.mend(ctx, looks, func(k key) bool { return marks[k] })
	})
	if err != nil {
		m.backlog.putBack(marks)
	}
	return err
}

// reportChanges reports what the stream has caused since the last report.
func (m *mirror) reportChanges() {
	if m.swept && m.written+m.deleted > 0 {
		m.reportCounts("changes", "followed changes; ")
	}
}

func (m *mirror) reportCounts(kind, text string) {
	c := &Counts{Rows: m.rows, Written: m.written, Deleted: m.deleted, Refused: len(m.refused), Held: m.held}
	text += fmt.Sprintf("wrote %d and deleted %d in %v", c.Written, c.Deleted, m.to.side)
	if c.Refused > 0 {
		text += fmt.Sprintf("; %d refused", c.Refused)
	}
	if c.Held > 0 {
		text += fmt.Sprintf("; %d not deleted", c.Held)
	}
	m.written, m.deleted, m.lastRefused = 0, 0, c.Refused
	m.report(Event{Kind: kind, Table: m.name.Agent, Text: text, Counts: c})
}
