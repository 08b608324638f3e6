package corrosion

import (
	"cmp"
	"context"
	"fmt"
	"hash/maphash"
	"maps"
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/serve/sqlvalue"
)

// readsPerGrace is how often a comparison reads a differing row within the grace period.
const readsPerGrace = 10

// Comparison is the result of one round. Scripts rely on its keys.
type Comparison struct {
	Equal    bool            `json:"equal"` // there is no lasting difference and no problem
	Tables   []ComparedTable `json:"tables"`
	Problems []Problem       `json:"problems"`
}

// ComparedTable is the result for one table.
type ComparedTable struct {
	Table         string       `json:"table"`
	KeyColumns    []string     `json:"key_columns"`
	CorrosionRows int          `json:"corrosion_rows"`
	FirebreakRows int          `json:"firebreak_rows"`
	InFlight      int          `json:"in_flight"` // rows that differed, and then became equal or changed on both sides
	Lasting       int          `json:"lasting"`
	Differences   []Difference `json:"differences"` // the oldest of the lasting ones
}

// Difference is a row that has differed for at least the grace period.
type Difference struct {
	Key     sqlvalue.Row `json:"key"`
	Missing string       `json:"missing_in,omitempty"` // "corrosion" or "firebreak"
	Columns []string     `json:"columns,omitempty"`    // that differ, if both have the row
	ForMs   int64        `json:"for_ms"`               // since the comparer first saw it
}

// Rounds says how long [Compare] repeats its comparison, and gets the result of each round.
type Rounds struct {
	For    time.Duration          // zero means one round
	Limit  int                    // maximum number of differences to list for each table
	Done   func(Comparison) error // gets each comparison; an error ends Compare; required
	Failed func(error)            // gets the error of a round that will be repeated; required
}

// Compare compares both sides, and writes nothing. It repeats that with pauses of cfg.Every until
// rounds.For is over or ctx ends, and returns the last comparison. An error of the first round or
// after rounds.For is final.
func Compare(ctx context.Context, cfg Config, rounds Rounds) (Comparison, error) {
	c := &comparer{cfg: cfg.withDefaults(), seed: maphash.MakeSeed()}
	until := c.cfg.Now().Add(rounds.For)
	var last Comparison
	for first := true; ; first = false {
		next, err := c.round(ctx, rounds.Limit)
		switch {
		case err == nil:
			last = next
			if err := rounds.Done(next); err != nil {
				return last, err
			}
		case !first && ctx.Err() != nil:
			return last, nil
		case first || c.cfg.Now().After(until):
			return last, err
		default:
			rounds.Failed(err)
		}
		left := until.Sub(c.cfg.Now())
		if left <= 0 && err == nil || c.cfg.Pause(ctx, min(c.cfg.Every, left)) != nil {
			return last, nil
		}
	}
}

// comparer compares both sides. It remembers differences from one
// round to the next, so their ages grow. Not safe for concurrent use.
type comparer struct {
	cfg      Config
	seed     maphash.Seed
	suspects map[string]map[key]suspect // by the identity of the pair; nil before the first round
}

// round compares all tables, and lists at most limit rows of each. If rows differ, it
// looks at them repeatedly for the grace period.
func (c *comparer) round(ctx context.Context, limit int) (Comparison, error) {
	l, err := readLayout(ctx, c.cfg, false)
	if err == nil && c.suspects == nil {
		err = l.check(ctx, c.cfg)
	}
	if err != nil {
		return Comparison{}, err
	}
	out := Comparison{Equal: len(l.problems) == 0, Tables: []ComparedTable{}, Problems: append([]Problem{}, l.problems...)}
	suspects := map[string]map[key]suspect{}
	for _, p := range l.pairs {
		d, err := p.diff(ctx, func() error { return nil })
		if err != nil {
			return Comparison{}, fmt.Errorf("table %s: %w", p.name.Agent, err)
		}
		rows, before := map[key]suspect{}, c.suspects[p.identity()]
		for _, k := range slices.Concat(d.stale, d.extra) {
			rows[k] = before[k]
		}
		suspects[p.identity()] = rows
		t := ComparedTable{
			Table: p.name.Agent, KeyColumns: p.from.columns[:p.from.keys],
			CorrosionRows: d.sourceRows, FirebreakRows: d.targetRows, InFlight: len(rows),
		}
		if c.cfg.Back {
			t.CorrosionRows, t.FirebreakRows = t.FirebreakRows, t.CorrosionRows
		}
		out.Tables = append(out.Tables, t)
	}
	c.suspects = suspects
	now, err := c.observe(ctx, l.pairs)
	if err != nil {
		return Comparison{}, err
	}
	for i, p := range l.pairs {
		t, lasting := &out.Tables[i], c.lasting(p, now)
		t.Lasting, t.InFlight, t.Differences = len(lasting), t.InFlight-len(lasting), lasting[:min(len(lasting), limit)]
		out.Equal = out.Equal && t.Lasting == 0
	}
	return out, nil
}

// observe reads the suspects again until none is left or the grace period is over. It
// returns the time of the last read.
func (c *comparer) observe(ctx context.Context, pairs []pair) (time.Time, error) {
	began := c.cfg.Now()
	for now := began; ; now = c.cfg.Now() {
		left := 0
		for _, p := range pairs {
			rows := c.suspects[p.identity()]
			err := p.readRows(ctx, slices.Sorted(maps.Keys(rows)), func(current []rowPair) error {
				for _, row := range current {
					rows[row.key] = rows[row.key].update(c.mismatches(row), now)
					if len(rows[row.key]) == 0 {
						delete(rows, row.key)
					}
				}
				return nil
			})
			if err != nil {
				return now, fmt.Errorf("table %s: %w", p.name.Agent, err)
			}
			left += len(rows)
		}
		if left == 0 || now.Sub(began) >= c.cfg.Grace {
			return now, nil
		}
		if err := c.cfg.Pause(ctx, c.cfg.Grace/readsPerGrace); err != nil {
			return now, err
		}
	}
}

// mismatches returns what differs in a row now.
func (c *comparer) mismatches(row rowPair) (out suspect) {
	switch {
	case row.extra():
		return suspect{{column: notInSource}}
	case row.source.inFilter && !row.target.inFilter:
		return suspect{{column: notInTarget}}
	case !row.stale():
		return nil
	}
	hash := func(v record.Value) uint64 { return maphash.Comparable(c.seed, v) }
	for i, v := range row.source.cells {
		if other := row.target.cells[i]; !v.Equal(other) {
			out = append(out, mismatch{column: i, values: [2]uint64{hash(v), hash(other)}})
		}
	}
	return out
}

// lasting returns the differences of a table that are as old as the grace period, the
// oldest first.
func (c *comparer) lasting(p pair, now time.Time) []Difference {
	source, target := "corrosion", "firebreak"
	if c.cfg.Back {
		source, target = target, source
	}
	out, rows := []Difference{}, c.suspects[p.identity()]
	for _, k := range slices.Sorted(maps.Keys(rows)) {
		var d Difference
		for _, m := range rows[k] {
			if m.age(now) < c.cfg.Grace {
				continue
			}
			d.Key, d.ForMs = k.values(), max(d.ForMs, m.age(now).Milliseconds())
			switch m.column {
			case notInSource:
				d.Missing = source
			case notInTarget:
				d.Missing = target
			default:
				d.Columns = append(d.Columns, p.from.columns[m.column])
			}
		}
		if d.Key != nil {
			out = append(out, d)
		}
	}
	slices.SortStableFunc(out, func(a, b Difference) int { return cmp.Compare(b.ForMs, a.ForMs) })
	return out
}

// suspect is what differs in one row.
type suspect []mismatch

// Columns of a mismatch that stand for the whole row.
const (
	notInSource = -1
	notInTarget = -2
)

// mismatch is a column that has differed at every read since some time.
type mismatch struct {
	column int
	values [2]uint64    // hashes of the source's and the target's value
	since  [2]time.Time // when each value was first seen
}

// age is how long one side has kept its value. A column that changes on both sides
// all the time never grows old: its writes are in flight, however often it differs.
func (m mismatch) age(now time.Time) time.Duration {
	return max(now.Sub(m.since[0]), now.Sub(m.since[1]))
}

// update returns the mismatches of a new read, with the times of values that s had too.
func (s suspect) update(next suspect, now time.Time) suspect {
	for i := range next {
		at := slices.IndexFunc(s, func(m mismatch) bool { return m.column == next[i].column })
		for j := range 2 {
			next[i].since[j] = now
			if at >= 0 && s[at].values[j] == next[i].values[j] {
				next[i].since[j] = s[at].since[j]
			}
		}
	}
	return next
}
