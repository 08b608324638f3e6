// Package pgcatalog answers what PostgreSQL's clients ask about the server and its tables.
//
// The file catalog.sql defines pg_class, information_schema.columns and the others as views over a
// few base tables. Package pgselect translates a statement with the views that it names, and the
// result runs in a private database in memory. Nothing is kept between statements, and the real
// schema is read only if the statement needs it.
//
// A statement that the catalog cannot answer gets an error, never an empty result.
package pgcatalog

import (
	"context"
	"regexp"
	"slices"
	"sync"
	"time"

	"github.com/jackc/pgx/v5/pgtype"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/store/sqlite/mergedsql"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/postgres/pgcatalog/pgselect"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/postgres/pgvalue"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/postgres/sqlstate"
)

// The limits of a statement, besides those of packages pgselect and mergedsql.
const (
	maxTime   = 10 * time.Second
	maxJoined = 300_000 // rows, over all joins; SQLite sorts them in memory
)

// Session is what the catalog knows of a connection.
type Session struct {
	User, Database string
	Process        int32             // for pg_backend_pid()
	Release        string            // version of Firebreak
	Settings       map[string]string // as SHOW has them, by their names in lower case
	Cursors        map[string]bool   // by name; true if declared WITH HOLD
	Databases      []string          // listed besides Database, which may be among them
	Merged         bool              // each table has the rows of all regions, and a column for the region

	// Read runs a SELECT in SQLite's dialect: at the node, or in each region of the session. The
	// rows of regions follow each other, without a column for the region.
	Read func(ctx context.Context, sql string) ([][]record.Value, error)
}

// Result is an answer. Each column has a type that holds all of its values.
type Result struct {
	Columns []pgvalue.Column
	Rows    [][]record.Value
}

// catalog is the state of one statement. It is not safe for concurrent use.
type catalog struct {
	session  Session
	load     func() (*model, error)
	needed   map[string]bool // the base tables that the statement reads
	patterns map[string]*regexp.Regexp
	joined   int
	failure  error // of a function; SQLite keeps only its text
}

// Params returns the types that a statement expects for its n parameters. If it has an error, they are text.
func Params(sql string, n int) []pgvalue.Type {
	if isAsyncpgTypes(sql) {
		return []pgvalue.Type{pgtype.OIDArrayOID} // asyncpg knows this type without asking
	}
	types := slices.Repeat([]pgvalue.Type{pgvalue.Text}, n)
	statement, _ := pgselect.Translate(&catalog{needed: map[string]bool{}}, sql, make([]record.Value, n))
	for i, kind := range statement.Parameters {
		types[i] = typeOf(kind)
	}
	return types
}

// Query answers a statement for which Asks is true. Args are the values of $1, $2 and so on; an
// array is a JSON text. To learn only the columns, the server passes NULL for each. Errors of type
// *sqlstate.Error reach the client as they are.
func Query(ctx context.Context, s Session, sql string, args []record.Value) (Result, error) {
	c := &catalog{session: s, needed: map[string]bool{}, patterns: map[string]*regexp.Regexp{}}
	c.load = sync.OnceValues(func() (*model, error) { return readModel(ctx, s) })
	if isAsyncpgTypes(sql) {
		sql = asyncpgTypes
	}
	statement, err := pgselect.Translate(c, sql, args)
	if err != nil {
		return Result{}, err
	}
	rows, err := c.run(ctx, statement.SQL)
	if err != nil {
		return Result{}, err
	}
	result := Result{Rows: rows}
	for i, column := range statement.Columns {
		t := typeOf(column.Kind)
		var kinds pgvalue.Kinds
		for _, row := range rows {
			if row[i], err = c.present(row[i], column.Kind); err != nil {
				return Result{}, err
			}
			kinds.Add(row[i])
		}
		if !kinds.Fit(t) { // the sides of a UNION differ
			t = pgvalue.Text
		}
		result.Columns = append(result.Columns, pgvalue.Column{Name: column.Name, Type: t})
	}
	return result, nil
}

func (c *catalog) run(ctx context.Context, sql string) ([][]record.Value, error) {
	tables, err := c.baseTables()
	if err != nil {
		return nil, err
	}
	limited, stop := context.WithTimeout(ctx, maxTime)
	defer stop()
	_, rows, err := mergedsql.Tables(limited, tables, c.callbacks(), sql)
	switch {
	case err == nil:
		return rows, nil
	case ctx.Err() != nil:
		return nil, ctx.Err()
	case c.failure != nil:
		return nil, c.failure
	case limited.Err() != nil:
		return nil, sqlstate.Canceled.Errorf("the statement took longer than the system catalog's limit of %v", maxTime)
	}
	return nil, sqlstate.NotSupported.Errorf("the system catalog cannot answer the statement: %v", err)
}

func typeOf(kind pgselect.Kind) pgvalue.Type {
	if element, ok := kind.Element(); ok && kind != pgselect.Vector {
		return typeOf(element).Array()
	}
	switch kind {
	case pgselect.Bool:
		return pgvalue.Bool
	case pgselect.Int:
		return pgvalue.Int8
	case pgselect.Real:
		return pgvalue.Float8
	}
	return pgvalue.Text
}

// present returns a value as its column's type holds it: arrays and the OIDs that stand for names become text.
func (c *catalog) present(v record.Value, kind pgselect.Kind) (record.Value, error) {
	if t := typeOf(kind); t == pgvalue.Bool || t == pgvalue.Int8 || t == pgvalue.Float8 {
		return v, nil
	}
	return c.convert(v, kind, pgselect.Text)
}
