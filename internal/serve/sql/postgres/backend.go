package postgres

import (
	"context"
	"time"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/engine/store/sqlite"
	"github.com/firebreak-dev/firebreak/internal/fleet/coverage"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/postgres/sqlstate"
)

// Query is one statement in SQLite's dialect.
type Query struct {
	SQL     string
	Args    []record.Value
	Caller  string // for logs and status
	Timeout time.Duration
	Scope   Scope // for routers
}

// Scope says which regions a router asks, and which must answer.
type Scope struct {
	Regions []string // empty means all
	App     string   // if set, only the regions where this app may run
	Partial bool     // a region that does not answer is a warning, not an error
	Any     bool     // the first region that answers is enough
	Merged  bool     // run the statement once, over the rows of all regions
}

// Reader runs statements that read: a node or a router. Safe for concurrent use.
type Reader interface {
	// Read adds the columns and rows of a statement to out.
	Read(ctx context.Context, q Query, out *Result) error
}

// Node is the Reader of a region node.
type Node struct {
	DB       *sqlite.DB
	Coverage func() coverage.Part // says whether the node has caught up with its region
}

// Read implements Reader.
func (n Node) Read(ctx context.Context, q Query, out *Result) error {
	if part := n.Coverage(); !part.State.Covered() {
		out.Warn(sqlstate.Warning.Errorf("this node may be missing recent writes of its region: %s", part.Detail))
	}
	_, err := n.DB.Query(ctx, sqlite.Query{Caller: q.Caller, SQL: q.SQL, Args: q.Args, Timeout: q.Timeout}, out.addFromStore)
	return err
}

// addFromStore is the callback of a query: a nil row comes first, with the names of the columns.
func (r *Result) addFromStore(columns []string, row store.Row) error {
	if row == nil {
		r.SetColumns(columns)
		return nil
	}
	return r.Add("", row)
}
