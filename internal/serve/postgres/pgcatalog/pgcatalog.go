// Package pgcatalog answers what PostgreSQL's clients ask about the server and its tables.
package pgcatalog

import (
	"context"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/serve/postgres/pgvalue"
	"github.com/firebreak-dev/firebreak/internal/serve/postgres/sqlstate"
)

// Session is what the catalog knows of a connection.
type Session struct {
	User, Database string
	Process        int32             // for pg_backend_pid()
	Release        string            // version of Firebreak
	Settings       map[string]string // as SHOW has them, by their names in lower case

	// Read runs a SELECT in SQLite's dialect: at the node, or in each region of the session. The
	// rows of regions follow each other, without a column for the region.
	Read func(ctx context.Context, sql string) ([][]record.Value, error)
}

// Result is an answer. The type of a column is Unknown if its values decide.
type Result struct {
	Columns []pgvalue.Column
	Rows    [][]record.Value
}

// Asks reports whether a statement is a question for the catalog.
func Asks(sql string) bool { return false }

// Query answers a statement for which Asks is true. Args are the values of $1, $2 and so on; an
// array is a JSON text. To learn only the columns, the server passes NULL for each. Errors of type
// *sqlstate.Error reach the client as they are.
func Query(ctx context.Context, s Session, sql string, args []record.Value) (Result, error) {
	return Result{}, sqlstate.NotSupported.Errorf("the catalog cannot answer this statement")
}
