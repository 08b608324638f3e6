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
	"github.com/firebreak-dev/firebreak/internal/serve/sql/sqlvalue"
)

// readsPerGrace is how often a comparison reads a differing row within the grace period.
const readsPerGrace = 10

// Comparison is the result of one round. Scripts rely on its keys.
type Comparison struct {
	Equal       bool            `json:"equal"` // there is no lasting difference and no problem
	Tables      []ComparedTable `json:"tables"`
	Problems    []Problem       `json:"problems"`
	NotCompared []Problem       `json:"not_compared"` // all that Equal says nothing about
}

// ComparedTable is the result for one table.
type ComparedTable struct {
	Table         string       `json:"table"`
	Agent         string       `json:"agent,omitempty"` // its URL, if there are several
	KeyColumns    []string     `json:"key_columns"`
	CorrosionRows int          `json:"corrosion_rows"`
	FirebreakRows int          `json:"firebreak_rows"`
	InFlight      int          `json:"in_flight"` // rows that differed, and then became equal or were copied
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
// after rounds.For is final, and so is that of the last round before ctx ends.
func Compare(ctx context.Context, cfg Config, rounds Rounds) (Comparison, error) {
	c := &comparer{cfg: cfg.withDefaults(), seed: maphash.MakeSeed()}
	until := c.cfg.Now().Add(rounds.For)
	var last Comparison
	var failed error // of the last round that has ended
	for first := true; ; first = false {
		next, err := c.round(ctx, rounds.Limit)
		switch {
		case err == nil:
			last = next
			if err := rounds.Done(next); err != nil {
				return last, err
			}
		case !first && ctx.Err() != nil:
			return last, failed
		case first || c.cfg.Now().After(until):
			return last, err
		default:
			rounds.Failed(err)
		}
		failed = err
		left := until.Sub(c.cfg.Now())
		if left <= 0 && err == nil || c.cfg.Pause(ctx, min(c.cfg.Every, left)) != nil {
			return last, failed
		}
	}
}

// comparer compares both sides. It remembers differences from one
// round to the next, so their ages grow. Not safe for concurrent use.
type comparer struct {
	cfg       Config
	seed      maphash.Seed
	suspects  map[string]map[key]suspect // by the identity of the pair; nil before the first round
	histories map[string]histories       // of this round, by the identity of the pair
}

// round compares all tables, and lists at most limit rows of each. If rows differ, it
// looks at them repeatedly for the grace period.
func (c *comparer) round(ctx context.Context, limit int) (Comparison, error) {
	out := Comparison{Tables: []ComparedTable{}, Problems: []Problem{}}
	pairs, err := c.readLayouts(ctx, &out)
	if err != nil {
		return Comparison{}, err
	}
	if err := c.hearRegion(ctx, pairs, &out); err != nil {
		return Comparison{}, err
	}
	versions, err := c.readAgentVersions(ctx)
	if err != nil {
		return Comparison{}, err
	}
	suspects := map[string]map[key]suspect{}
	for _, p := range pairs {
		t, rows, err := c.scan(ctx, p)
		if err == nil {
			err = c.countUnselected(ctx, p, &out)
		}
		if err != nil {
			return Comparison{}, fmt.Errorf("table %s: %w", p.name.Agent, err)
		}
		out.Tables, suspects[p.identity()] = append(out.Tables, t), rows
	}
	c.suspects = suspects
	now, err := c.observe(ctx, pairs)
	if err != nil {
		return Comparison{}, err
	}
	replicating, err := c.replicatingAgents(ctx, versions)
	if err != nil {
		return Comparison{}, err
	}
	out.Equal = len(out.Problems) == 0
	for i, p := range pairs {
		t := &out.Tables[i]
		lasting, causes := c.lasting(p, now, replicating[p.agent().db])
		t.Lasting, t.InFlight, t.Differences = len(lasting), t.InFlight-len(lasting), lasting[:min(len(lasting), limit)]
		out.Equal = out.Equal && t.Lasting == 0
		c.add(&out.Problems, p.agent().db, p.generatedDifferences(lasting)...)
		c.add(&out.Problems, p.agent().db, causes...)
	}
	return out, nil
}

// generatedDifferences explains the rows that differ only in columns that both sides generate. No
// follower can repair those.
func (p pair) generatedDifferences(all []Difference) (out []Problem) {
	stored := func(name string) bool {
		return !p.from.definition.column(name).generated || !p.to.definition.column(name).generated
	}
	rows := map[string]int{} // by column
	for _, d := range all {
		if !slices.ContainsFunc(d.Columns, stored) {
			for _, name := range d.Columns {
				rows[name]++
			}
		}
	}
	for _, name := range slices.Sorted(maps.Keys(rows)) {
		out = append(out, Problem{p.name.Agent, fmt.Sprintf(
			"the generated column %s differs in %d rows: its definitions differ, or the two SQLite versions compute it differently. "+
				"Make it a plain column in the node's schema files. Then run this command with --from to copy Corrosion's values. "+
				"From then on, programs that write to Firebreak must set the column", name, rows[name]), rows[name]})
	}
	return out
}

// scan reads a table on both sides, and returns the rows to look at again.
func (c *comparer) scan(ctx context.Context, p pair) (ComparedTable, map[key]suspect, error) {
	d, err := p.diff(ctx, func() error { return nil })
	if err != nil {
		return ComparedTable{}, nil, err
	}
	unselected, err := p.unselectedDifferences(ctx)
	rows, before := map[key]suspect{}, c.suspects[p.identity()]
	for _, k := range slices.Concat(d.stale, d.extra, unselected) {
		rows[k] = before[k]
	}
	t := ComparedTable{
		Table: p.name.Agent, Agent: c.agentName(p.agent().db), KeyColumns: p.from.columns[:p.from.keys],
		CorrosionRows: d.sourceRows, FirebreakRows: d.targetRows,
	}
	if p.back {
		t.CorrosionRows, t.FirebreakRows = t.FirebreakRows, t.CorrosionRows
	}
	t.InFlight = len(rows)
	return t, rows, err
}

// observe reads the suspects again until none is left or the grace period is over. It
// returns the time of the last read.
func (c *comparer) observe(ctx context.Context, pairs []pair) (time.Time, error) {
	c.histories = map[string]histories{}
	for _, p := range pairs {
		c.histories[p.identity()] = histories{}
	}
	began := c.cfg.Now()
	for now := began; ; now = c.cfg.Now() {
		left := 0
		for _, p := range pairs {
			rows := c.suspects[p.identity()]
			seen := c.histories[p.identity()]
			for batch := range keyBatches(slices.Sorted(maps.Keys(rows))) {
				current, err := p.read(ctx, batch, nil)
				if err != nil {
					return now, fmt.Errorf("table %s: %w", p.name.Agent, err)
				}
				for _, row := range current {
					seen.add(row)
					rows[row.key] = rows[row.key].update(c.mismatches(row), now)
					if len(rows[row.key]) == 0 {
						delete(rows, row.key)
					}
				}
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
	atNode := row.target
	if c.cfg.Back {
		atNode = row.source
	}
	switch {
	case !row.selected() && atNode.cells == nil:
		return nil
	case row.target.inFilter && !row.source.inFilter, row.source.cells == nil:
		return suspect{{column: notInSource}}
	case row.source.inFilter && !row.target.inFilter, row.target.cells == nil:
		return suspect{{column: notInTarget}}
	}
	hash := func(v record.Value) uint64 { return maphash.Comparable(c.seed, v) }
	for i, v := range row.source.cells {
		if other := row.target.cells[i]; !v.Equal(other) {
			out = append(out, mismatch{column: i, values: [2]uint64{hash(v), hash(other)}})
		}
	}
	return out
}

// lasting returns the differences of a table that are as old as the grace period, the oldest first, and
// explains some of them. Replicating says whether agreements count for the pair's agent.
func (c *comparer) lasting(p pair, now time.Time, replicating bool) (_ []Difference, causes []Problem) {
	source, target := "corrosion", "firebreak"
	if c.cfg.Back {
		source, target = target, source
	}
	out, rows := []Difference{}, c.suspects[p.identity()]
	seen := c.histories[p.identity()]
	var busy, unselected int
	for _, k := range slices.Sorted(maps.Keys(rows)) {
		old := slices.DeleteFunc(slices.Clone(rows[k]), func(m mismatch) bool { return m.age(now) < c.cfg.Grace })
		// A row outside of the filter needs no agreement, because its follower may run at another node.
		switch h := seen[k]; {
		case len(old) == 0 && h.selected && !(h.agreedSince && replicating):
			old = rows[k]
			busy++
		case len(old) == 0:
			continue
		case !h.selected:
			unselected++
		}
		d := Difference{Key: k.values(), ForMs: c.cfg.Grace.Milliseconds()}
		for _, m := range old {
			d.ForMs = max(d.ForMs, m.age(now).Milliseconds())
			switch m.column {
			case notInSource:
				d.Missing = source
			case notInTarget:
				d.Missing = target
			default:
				d.Columns = append(d.Columns, p.from.columns[m.column])
			}
		}
		out = append(out, d)
	}
	if busy > 0 {
		causes = append(causes, Problem{p.name.Agent, fmt.Sprintf("%d rows kept changing, and were never equal on both sides: "+
			"look for a writer that still uses the other system. If there is none, raise --grace, or pause the writers", busy), busy})
	}
	if unselected > 0 {
		causes = append(causes, Problem{p.name.Agent, fmt.Sprintf("%d differing rows in Firebreak do not match --where, so this filter never copies them: "+
			"if they are needed, write them where they belong. Then delete them in Firebreak, unless a follower with another filter copies them", unselected), unselected})
	}
	slices.SortStableFunc(out, func(a, b Difference) int { return cmp.Compare(b.ForMs, a.ForMs) })
	return out, causes
}
