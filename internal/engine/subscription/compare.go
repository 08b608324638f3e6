package subscription

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/engine/store/sqlite"
)

// comparison runs the query of a watch once and finds what changed since the last time.
type comparison struct {
	db      *sqlite.DB
	maxRows int
	plan    *plan
	rows    map[string]*Row // the known rows, by identity
	origins *origins        // of the known rows, and afterwards of the new ones; nil unless the plan needs them
	isNew   bool            // no reader has got anything of the watch yet

	step step // the outcome
}

// resultRow is a row of the result with its identity.
type resultRow struct {
	identity string
	cells    store.Row
	keys     []originKey // nil unless the plan needs origins
}

// queryError is an error that the database returned for the query itself: the schema
// changed, or the query fails on some row.
type queryError struct{ err error }

func (e *queryError) Error() string { return e.err.Error() }

func (e *queryError) Unwrap() error { return e.err }

// run runs the query or a part of it. The identities of its rows have no numbers yet.
func (c *comparison) run(ctx context.Context, sql string, args []record.Value) ([]resultRow, error) {
	var out []resultRow
	width := len(c.plan.columns)
	err := c.query(ctx, sql, args, func(columns []string, r store.Row) error {
		if r == nil {
			if len(columns) != width+c.plan.extra || !slices.Equal(columns[:width], c.plan.columns) {
				return fmt.Errorf("the query's columns changed to %v", columns) // column numbers would refer to other columns
			}
			return nil
		}
		if len(out) == c.maxRows {
			return c.tooMany(c.maxRows + 1)
		}
		out = append(out, resultRow{identityOf(c.plan.identity(r)), r[:width:width], c.plan.originKeys(r[width:])})
		return nil
	})
	return out, err
}

// query runs SQL. It returns a queryError if the SQL itself fails.
func (c *comparison) query(ctx context.Context, sql string, args []record.Value, row func([]string, store.Row) error) error {
	if len(args) > maxParameters {
		return errTooWide
	}
	_, err := c.db.Query(ctx, query(sql, args), row)
	var over *sqlite.LimitError
	switch {
	case err == nil, ctx.Err() != nil, errors.Is(err, store.ErrClosed), errors.Is(err, ErrTooLarge), errors.Is(err, errTooWide):
		return err
	case errors.As(err, &over):
		return fmt.Errorf("%w: %w", ErrTooLarge, err)
	}
	return &queryError{err}
}

// number gives equal rows different identities, and adds the origins of all rows.
func (c *comparison) number(rows []resultRow) {
	seen := numbering{}
	for i, r := range rows {
		if c.origins != nil {
			rows[i].identity = c.origins.add(r.identity, r.keys)
		} else {
			rows[i].identity = seen.add(r.identity)
		}
	}
}

func (c *comparison) tooMany(n int) error {
	return fmt.Errorf("%w: it has at least %d rows, and the limit is %d; watch a narrower query", ErrTooLarge, n, c.maxRows)
}

// identity returns the values that identify a row.
func (p *plan) identity(r store.Row) []record.Value {
	if p.wholeRow {
		return r[:len(p.columns)]
	}
	out := make([]record.Value, len(p.identityColumns))
	for i, at := range p.identityColumns {
		out[i] = r[at]
	}
	return out
}

// originKeys splits the appended columns of a row into the keys of the relations.
func (p *plan) originKeys(extra store.Row) []originKey {
	if !p.needsOrigins() {
		return nil
	}
	keys := make([]originKey, len(p.rows.keys))
	for i, columns := range p.rows.keys {
		n := len(columns)
		if n > 0 && extra[0].Type != record.Null {
			keys[i].key = identityOf(extra[:n])
		}
		extra = extra[n:]
	}
	return keys
}

// compareAll runs the whole query and compares its result with the known rows.
func (c *comparison) compareAll(ctx context.Context) error {
	rows, err := c.run(ctx, c.plan.sql, c.plan.args)
	if err != nil {
		return err
	}
	c.origins = nil
	if c.plan.needsOrigins() {
		c.origins = newOrigins(len(c.plan.rows.keys))
	}
	c.number(rows)
	if c.isNew {
		s := &c.step
		s.initial = make(map[string]*Row, len(rows))
		for _, f := range rows {
			s.progress.row++
			s.initial[f.identity] = &Row{s.progress.row, f.cells}
			s.bytes += rowBytes(f.identity, f.cells)
		}
		return nil
	}
	there := make(map[string]bool, len(rows))
	for _, f := range rows {
		there[f.identity] = true
	}
	var gone []string
	for id := range c.rows {
		if !there[id] {
			gone = append(gone, id)
		}
	}
	c.compare(gone, rows)
	return nil
}

// compare adds the changes to the step: first deleted rows, then new and changed ones in
// the order of the query.
func (c *comparison) compare(gone []string, rows []resultRow) {
	s := &c.step
	add := func(kind Kind, identity string, r Row) {
		s.progress.last++
		s.changes = append(s.changes, Change{s.progress.last, kind, r})
		s.identity = append(s.identity, identity)
	}
	slices.SortFunc(gone, func(a, b string) int { return cmp.Compare(c.rows[a].ID, c.rows[b].ID) })
	for _, id := range gone {
		r := c.rows[id]
		s.bytes -= rowBytes(id, r.Cells)
		s.rows--
		add(Delete, id, *r)
	}
	for _, f := range rows {
		r, known := c.rows[f.identity]
		if known && slices.EqualFunc(r.Cells, f.cells, record.Value.Equal) {
			continue
		}
		s.bytes += rowBytes(f.identity, f.cells)
		if known {
			s.bytes -= rowBytes(f.identity, r.Cells)
			add(Update, f.identity, Row{r.ID, f.cells})
			continue
		}
		s.progress.row++
		s.rows++
		add(Insert, f.identity, Row{s.progress.row, f.cells})
	}
}
