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
	sql             string         // the query, with keys or identity columns appended to its own
	args            []record.Value // of the query
	columns         []string       // names of the columns that the client gets
	extra           int            // number of appended columns
	identityColumns []int          // indexes of the identity columns in a row
	wholeRow        bool           // the whole row is its identity; equal rows are numbered
	tables          []string       // tables that the query reads
	schema          int64          // schema version that the plan was made for, or an earlier one
	rows            *rowQuery      // query for single rows; nil if the whole query must be run
	rules           []rule         // what to check after a change; each table has at least one
}

// needsOrigins reports whether single rows can be checked, and a row's identity is not simply the key of
// its table.
func (p *plan) needsOrigins() bool { return p.rows != nil && (p.wholeRow || len(p.rows.keys) > 1) }

// isNarrow reports whether the query reads one table, and compares a column with constants.
func (p *plan) isNarrow() bool {
	return p.rows != nil && !p.needsOrigins() && p.rules[0].equality != nil
}

// rerunTables returns the tables in which one change can make the whole query run, sorted.
func (p *plan) rerunTables() []string {
	var out []string
	for _, r := range p.rules {
		if r.whole {
			out = append(out, r.table)
		}
	}
	slices.Sort(out)
	return slices.Compact(out)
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
	p := &plan{sql: stmt, args: args, columns: d.Columns, tables: d.Tables, rules: wholeRules(d.Tables), wholeRow: true, schema: version}
	p.identify(ctx, &e.descriptions, sh, tables)
	p.planRows(ctx, &e.descriptions, sh, resolve(sh.from, tables, e.cfg.Views))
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
			if !ok || src.function {
				return // saved watches have whole rows as identities here, also for views with keys
			}
			for _, k := range t.Key {
				ids = append(ids, width+len(extra))
				extra = append(extra, src.alias+"."+schema.Quote(k.Name))
			}
		}
	}
	if p.appendColumns(ctx, known, sh, extra) {
		p.identityColumns = ids
		p.wholeRow = false
	}
}

// appendColumns adds columns that the client does not get. It returns false if SQLite refuses them, or if
// they change the query's own columns.
func (p *plan) appendColumns(ctx context.Context, known *descriptions, sh shape, extra []string) bool {
	sql := p.sql
	if len(extra) > 0 {
		sql = sh.sql[:sh.fromAt] + ", " + strings.Join(extra, ", ") + " " + sh.sql[sh.fromAt:]
	}
	width := len(p.columns)
	d, err := known.describe(ctx, sql)
	if err != nil || len(d.Columns) != width+len(extra) || !slices.Equal(d.Columns[:width], p.columns) || d.Parameters != len(p.args) {
		return false
	}
	p.sql = sql
	p.extra = len(extra)
	return true
}
