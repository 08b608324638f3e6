package subscription

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/schema"
	"github.com/firebreak-dev/firebreak/internal/engine/sqltext"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/engine/store/sqlite"
)

// RefusedError says why a query cannot be watched.
type RefusedError struct{ Reason string }

func (e *RefusedError) Error() string { return e.Reason }

func refused(format string, args ...any) error {
	return &RefusedError{fmt.Sprintf(format, args...)}
}

// plan says how a query is watched.
type plan struct {
	sql             string         // the query, with identity columns appended to its own
	args            []record.Value // of the query
	columns         []string       // names of the columns that the client gets
	extra           int            // number of appended columns
	identityColumns []int          // indexes of the identity columns in a row
	wholeRow        bool           // the whole row is its identity; equal rows are numbered
	tables          []string       // tables that the query reads
	schema          int64          // schema version that the plan was made for, or an earlier one
	rows            *rowQuery      // query for single rows; nil if the whole query must be run
}

// rowQuery runs a query of one table for the rows with given keys.
type rowQuery struct {
	table      string
	head       string    // SQL up to the condition on keys
	key        []string  // key columns as SQL
	parameters int       // number of the query's own parameters
	equality   *equality // nil if every change of the table must be checked
}

// equality is a condition that every row of the query fulfils: a stored column equals one
// of some values in type and bytes.
type equality struct {
	column int // index in a row of the table
	values []record.Value
}

// query returns a query as watches run it.
func query(sql string, args []record.Value) sqlite.Query {
	return sqlite.Query{Caller: "a watch", SQL: sql, Args: args, Watch: true}
}

// newPlan decides how to watch a query.
func (e *Engine) newPlan(ctx context.Context, sql string, args []record.Value) (*plan, error) {
	db := e.cfg.DB
	version := db.SchemaVersion()
	stmt, keyword, err := sqltext.Single(sql)
	if err != nil {
		return nil, &RefusedError{err.Error()}
	}
	if keyword != "SELECT" && keyword != "WITH" && keyword != "VALUES" {
		return nil, refused("only a SELECT can be watched, not %s", keyword)
	}
	d, err := e.descriptions.describe(ctx, stmt)
	if err != nil {
		return nil, describeError(err)
	}
	if d.Parameters != len(args) {
		return nil, refused("the statement has %d parameters, but %d values were given", d.Parameters, len(args))
	}
	tables, err := dependencies(db, d)
	if err != nil {
		return nil, err
	}
	if err := checkConstant(ctx, db, stmt, args, d.Functions); err != nil {
		return nil, err
	}
	sh := parseShape(stmt)
	p := &plan{sql: stmt, args: args, columns: d.Columns, tables: d.Tables, wholeRow: true, schema: version}
	p.identify(ctx, &e.descriptions, sh, tables)
	p.planRowQuery(ctx, &e.descriptions, sh, tables)
	if e.mutate != nil {
		e.mutate(p, sh)
	}
	return p, nil
}

// describeError turns errors of the query into a RefusedError, and returns those of the
// database as they are.
func describeError(err error) error {
	if errors.Is(err, store.ErrClosed) || errors.Is(err, context.Canceled) || errors.Is(err, context.DeadlineExceeded) {
		return err
	}
	return &RefusedError{strings.TrimPrefix(err.Error(), "query: ")}
}

// dependencies returns the replicated tables that a query reads. It returns an error if the
// query reads a table whose changes cannot be followed.
func dependencies(db *sqlite.DB, d sqlite.Description) (map[string]schema.Table, error) {
	known := map[string]schema.Table{}
	for _, t := range db.Tables() {
		known[t.Name] = t
	}
	out := map[string]schema.Table{}
	for _, name := range d.Tables {
		t, ok := known[name]
		switch {
		case strings.HasPrefix(name, "sqlite_") || strings.HasPrefix(name, "pragma_") || strings.HasPrefix(name, "_fb_"):
			return nil, refused("table %s is internal and cannot be watched", name)
		case !ok || t.Kind == 0:
			return nil, refused("table %s is local to this node: its changes are not tracked, so it cannot be watched", name)
		}
		out[name] = t
	}
	if len(out) == 0 {
		return nil, refused("at least 1 table is required in FROM / JOIN clause")
	}
	return out, nil
}

// identify adds columns that identify a row, if the query has such.
func (p *plan) identify(ctx context.Context, known *descriptions, sh shape, tables map[string]schema.Table) {
	var extra []string
	var ids []int
	width := len(p.columns)
	switch {
	case sh.compound || sh.distinct || sh.fromAt == 0:
		return
	case sh.aggregate:
		p.wholeRow = false
		return
	case sh.grouped:
		for _, term := range sh.group {
			if n, err := strconv.Atoi(term); err == nil && n >= 1 && n <= width {
				ids = append(ids, n-1)
				continue
			}
			ids = append(ids, width+len(extra))
			extra = append(extra, term)
		}
	default:
		if sh.opaque || len(sh.from) == 0 {
			return
		}
		for _, src := range sh.from {
			t, ok := tables[src.name]
			if !ok {
				return // a view: its rows have no key
			}
			for _, k := range t.Key {
				ids = append(ids, width+len(extra))
				extra = append(extra, src.alias+"."+schema.Quote(k.Name))
			}
		}
	}
	sql := p.sql
	if len(extra) > 0 {
		sql = sh.sql[:sh.fromAt] + ", " + strings.Join(extra, ", ") + " " + sh.sql[sh.fromAt:]
	}
	d, err := known.describe(ctx, sql)
	if err != nil || len(d.Columns) != width+len(extra) || !slices.Equal(d.Columns[:width], p.columns) || d.Parameters != len(p.args) {
		return
	}
	p.sql, p.extra, p.identityColumns, p.wholeRow = sql, len(extra), ids, false
}

// planRowQuery sets p.rows if single rows of the query can be checked.
func (p *plan) planRowQuery(ctx context.Context, known *descriptions, sh shape, tables map[string]schema.Table) {
	if p.wholeRow || sh.aggregate || sh.grouped || sh.windows || sh.limited || sh.nested || len(sh.from) != 1 || len(tables) != 1 {
		return
	}
	t := tables[sh.from[0].name]
	pt := &rowQuery{table: t.Name, parameters: len(p.args)}
	for _, k := range t.Key {
		pt.key = append(pt.key, sh.from[0].alias+"."+schema.Quote(k.Name))
	}
	pt.head = sh.sql[:sh.fromAt] + ", " + strings.Join(pt.key, ", ") + " FROM " + sh.sources + " WHERE "
	if sh.condition != "" {
		pt.head += "(" + sh.condition + "\n) AND "
	}
	// The rest of the query (ORDER BY) is left out; it may have parameters.
	d, err := known.describe(ctx, pt.sql(1))
	if err != nil || d.Parameters != len(p.args)+len(pt.key) || !slices.Equal(d.Tables, p.tables) {
		return
	}
	pt.equality = findEquality(sh, t, p.args)
	p.rows = pt
}

// sql returns the SQL for the rows with n keys. Their values follow the query's own
// parameters.
func (pt *rowQuery) sql(n int) string {
	var b strings.Builder
	b.WriteString(pt.head)
	number := pt.parameters
	next := func() string { number++; return "?" + strconv.Itoa(number) }
	if n == 1 {
		for i, k := range pt.key {
			if i > 0 {
				b.WriteString(" AND ")
			}
			b.WriteString(k + " = " + next())
		}
		return b.String()
	}
	b.WriteString("(" + strings.Join(pt.key, ", ") + ") IN (VALUES ")
	for i := range n {
		values := make([]string, len(pt.key))
		for j := range values {
			values[j] = next()
		}
		if i > 0 {
			b.WriteString(", ")
		}
		b.WriteString("(" + strings.Join(values, ", ") + ")")
	}
	b.WriteString(")")
	return b.String()
}
