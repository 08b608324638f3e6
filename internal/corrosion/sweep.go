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

// sweep compares the whole table and repairs it. It returns how many rows it has changed.
// Between its batches, it also repairs the rows that the stream has marked.
func (m *mirror) sweep(ctx context.Context) (changed int, err error) {
	m.reportChanges()
	m.named = 0
	d, err := m.diff(ctx, func() error { return m.drain(ctx) })
	if err != nil {
		return 0, err
	}
	extra, spared, err := m.checkDeletes(ctx, d)
	if err != nil {
		return 0, err
	}
	deletable := map[key]bool{}
	for _, k := range extra {
		deletable[k] = true
	}
	keys := m.limitRetries(slices.Concat(extra, d.stale))
	done, reported, untried := 0, time.Now(), len(m.refused)-retriedRows
	err = m.readRows(ctx, keys, func(current []rowPair) error {
		before := m.written + m.deleted
		if err := m.repair(ctx, current, func(k key) bool { return deletable[k] }); err != nil {
			return err
		}
		changed += m.written + m.deleted - before
		done += len(current)
		if time.Since(reported) > progressEvery {
			reported = time.Now()
			m.reportf("progress", "copied %d of %d rows that differ", done, len(keys))
		}
		return m.drain(ctx)
	})
	if err != nil {
		return changed, err
	}
	if spared > 0 && m.spared == 0 {
		m.reportf("held", "%v lacks %d of the %d rows that %v has, and they are not deleted: "+
			"%[1]v may be on a new disk. If they are to go, run this command with --once --allow-shrink",
			m.from.db, spared, d.targetRows, m.to.db)
	}
	if waiting := len(m.refused); waiting > 0 && waiting == untried {
		clear(m.refused) // the target accepted every retried row, so it may accept all
		m.backlog.askSweep()
	}
	worthReporting := !m.swept || changed > 0 || spared != m.spared || len(m.refused) != m.lastRefused
	m.rows, m.spared, m.swept = d.sourceRows, spared, true
	if worthReporting {
		m.reportCounts("swept", fmt.Sprintf("%d rows in %v; ", m.rows, m.from.db))
	}
	return changed, nil
}

// checkDeletes returns the extra rows of the target if the sweep may delete them, and
// otherwise their number.
func (m *mirror) checkDeletes(ctx context.Context, d diff) (extra []key, spared int, err error) {
	if m.allowShrink || !m.suspectsLoss(len(d.extra), d) {
		return d.extra, 0, nil
	}
	// The stream may have announced these deletes during the scan.
	err = m.readRows(ctx, d.extra, func(current []rowPair) error {
		for _, row := range current {
			if row.extra() {
				extra = append(extra, row.key)
			}
		}
		return m.drain(ctx)
	})
	if m.suspectsLoss(len(extra), d) {
		return nil, len(extra), err
	}
	return extra, 0, err
}

// suspectsLoss reports whether a source that lacks n rows may have lost them: it is empty,
// or lacks more than ten rows and a tenth. The suspicion then lasts until the source lacks
// none, because an agent on a new disk gets its rows back bit by bit.
func (m *mirror) suspectsLoss(n int, d diff) bool {
	return n > 0 && (d.sourceRows == 0 || n > 10 && n > d.targetRows/10 || m.spared > 0)
}

// limitRetries keeps at most retriedRows of the keys that the target has refused before, and
// all other keys. It forgets the refusals of rows that no longer differ.
func (m *mirror) limitRetries(keys []key) []key {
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

// drain repairs the rows that the stream has marked.
func (m *mirror) drain(ctx context.Context) error {
	marks := m.backlog.takeMarks()
	err := m.readRows(ctx, slices.Sorted(maps.Keys(marks)), func(current []rowPair) error {
		return m.repair(ctx, current, func(k key) bool { return marks[k] })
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
	c := &Counts{Rows: m.rows, Written: m.written, Deleted: m.deleted, Refused: len(m.refused), Spared: m.spared}
	text += fmt.Sprintf("wrote %d and deleted %d in %v", c.Written, c.Deleted, m.to.db)
	if c.Refused > 0 {
		text += fmt.Sprintf("; %d refused", c.Refused)
	}
	if c.Spared > 0 {
		text += fmt.Sprintf("; %d not deleted", c.Spared)
	}
	m.written, m.deleted, m.lastRefused = 0, 0, c.Refused
	m.report(Event{Kind: kind, Table: m.name.Agent, Text: text, Counts: c})
}
