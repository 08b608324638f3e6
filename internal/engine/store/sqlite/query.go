package sqlite

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/engine/store/dbfile"
	"github.com/firebreak-dev/firebreak/internal/engine/store/dbfile/native"
)

// Query is one statement that reads.
type Query struct {
	Caller  string // who asks, for logs and status; may be empty
	SQL     string
	Args    []record.Value
	Named   map[string]record.Value // arguments by name, instead of Args: see [Statement]
	MaxRows int                     // cut the result after so many rows; zero, or more than the store's limit, means an error beyond that limit
	Timeout time.Duration           // zero means the store's limit; it may be raised up to Limits.Pin
	Watch   bool                    // use the connections for watches, which queries of users do not occupy
	Routing bool                    // use the connections for routers' own queries, which are separate too
	Bulk    bool                    // faster for many rows, but they come in bursts, and each is valid only during its callback

	// Begin is called with the column names before the first row is computed, which may take long.
	// May be nil.
	Begin func(columns []string) error
}

// UnchangedSince returns an SQL condition that holds if a query sees no commit after a position.
func UnchangedSince(p store.Position) string {
	return fmt.Sprintf("(NOT EXISTS (SELECT 1 FROM _fb_log WHERE n > %d))", p.Sequence)
}

// Result describes the result of a query.
type Result struct {
	Rows      int
	Bytes     int
	Truncated bool // it was cut at MaxRows
}

// LimitError says that a query was ended because it exceeded a limit.
type LimitError struct {
	What  string // "rows", "bytes", "time", "memory" or "temporary space"
	Limit string
}

func (e *LimitError) Error() string {
	return fmt.Sprintf("query was canceled: over the limit of %s (%s)", e.Limit, e.What)
}

// ErrWaited is added to the error of a query that has spent most of its time without a connection.
var ErrWaited = errors.New("the query waited for other queries at this node, which are slow or whose clients do not read their results: try again, or ask another node")

var errCut = errors.New("cut")

// Query runs a statement that reads, on a consistent view of the database. It calls row first with
// the column names and a nil row, then with each row. Values are as they are stored. Statements
// that write, attach files or read internal tables are refused. A query is interrupted when it
// exceeds a limit or ctx ends.
func (db *DB) Query(ctx context.Context, q Query, row func(columns []string, r store.Row) error) (Result, error) {
	res, err := db.query(ctx, q, row)
	label := "answered"
	if err != nil {
		label = "refused"
		db.endedQuery(q, err)
		err = fmt.Errorf("query: %w", err)
	}
	db.metrics.queries.WithLabelValues(label).Inc()
	return res, err
}

func (db *DB) query(ctx context.Context, q Query, row func([]string, store.Row) error) (Result, error) {
	limit := db.cfg.Limits
	if q.Timeout > 0 {
		limit.Time = min(max(limit.Time, limit.Pin), q.Timeout)
	}
	cut := q.MaxRows > 0 && q.MaxRows <= limit.Rows
	if cut {
		limit.Rows = q.MaxRows
	}
	outer := ctx
	ctx, stop := context.WithTimeout(ctx, limit.Time)
	defer stop()
	done, err := db.file.Readers.Add(q.reading(), stop)
	if err != nil {
		return Result{}, err
	}
	defer done()
	pool := db.poolOf(q)
	start := time.Now()
	c, err := pool.Get(ctx)
	waited := time.Since(start)
	var res Result
	if err == nil {
		defer pool.Put(c)
		err = limitMemory(limit.Memory, func() (err error) {
			res, err = db.readQuery(ctx, c, q, limit, cut, row)
			return err
		})
		if err != nil && c.Temp.Over() {
			err = &LimitError{"temporary space", fmt.Sprintf("%d bytes", limit.Temp)}
		}
	}
	if errors.Is(err, context.DeadlineExceeded) && waited > time.Since(start)/2 {
		return res, fmt.Errorf("%w: %w", tooLong(outer, err, limit), ErrWaited)
	}
	return res, tooLong(outer, err, limit)
}

// limitMemory runs a user's statement, for which SQLite may allocate so many bytes.
func limitMemory(bytes int64, run func() error) (err error) {
	if native.LimitHeap(bytes, func() { err = run() }) {
		return &LimitError{"memory", fmt.Sprintf("%d MiB", bytes>>20)}
	}
	return err
}

// readQuery runs a query on a connection, where its statement stays prepared.
func (db *DB) readQuery(ctx context.Context, c *dbfile.Conn, q Query, limit Limits, cut bool, row func([]string, store.Row) error) (res Result, err error) {
	c.Temp.Over() // clears the flag of an earlier query
	stmt := Statement{SQL: q.SQL, Args: q.Args, Named: q.Named}
	u, err := c.PrepareRead(stmt.SQL, db.cfg.Review)
	if err != nil {
		return res, err
	}
	defer func() {
		if err != nil {
			_ = u.Stmt.Close()
			return
		}
		c.Users.Put(stmt, u)
	}()
	args, err := u.Bind(stmt)
	if err != nil {
		return res, err
	}
	begun, err := q.begin(u)
	if err != nil {
		return res, err
	}
	var columns []string
	readRows := dbfile.ReadRows
	if q.Bulk && !cut { // to read beyond a cut may be slow, or fail
		readRows = dbfile.ReadBulk
	}
	err = readRows(ctx, u.Stmt, dbfile.ToDriver(args), func(names []string) error {
		if q.Begin != nil && !slices.Equal(names, begun) {
			return errors.New("the schema changed while the query was starting: try again")
		}
		columns = append(columns, names...)
		return row(columns, nil)
	}, func(r []record.Value) error {
		if res.Rows == limit.Rows {
			if cut {
				res.Truncated = true
				return errCut
			}
			return &LimitError{"rows", fmt.Sprint(limit.Rows)}
		}
		for _, v := range r {
			res.Bytes += 8 + len(v.Data)
		}
		if res.Bytes > limit.Bytes {
			return &LimitError{"bytes", fmt.Sprint(limit.Bytes)}
		}
		res.Rows++
		return row(columns, r)
	})
	if errors.Is(err, errCut) {
		err = nil
	}
	return res, err
}

// begin calls q.Begin, if there is one, and returns the column names.
func (q Query) begin(u *dbfile.UserStatement) (columns []string, err error) {
	if q.Begin == nil {
		return nil, nil
	}
	n, err := native.Of(u.Stmt)
	if err != nil {
		return nil, err
	}
	columns = n.Columns()
	return columns, q.Begin(columns)
}

// poolOf returns the pool of connections for a query.
func (db *DB) poolOf(q Query) *dbfile.Pool {
	switch {
	case q.Watch:
		return db.file.Watches
	case q.Routing:
		return db.file.Routing
	}
	return db.file.Users
}

func (q Query) reading() Reading {
	return Reading{Caller: q.Caller, Statement: dbfile.Shorten(q.SQL), Client: q.Caller != "" && !q.Watch}
}

// endedQuery logs a query that exceeded a limit, and notes damage of the file.
func (db *DB) endedQuery(q Query, err error) {
	_ = db.file.FailRead(err)
	if l, ok := errors.AsType[*LimitError](err); ok {
		r := q.reading()
		db.cfg.Logger.Warn("query canceled because it exceeded a limit", "limit", l.What, "of", l.Limit, "caller", r.Caller, "statement", r.Statement)
	}
}

// tooLong returns a LimitError if the store's time limit has ended a query, and not its caller.
func tooLong(caller context.Context, err error, l Limits) error {
	if errors.Is(err, context.DeadlineExceeded) && caller.Err() == nil {
		return &LimitError{"time", l.Time.String()}
	}
	return err
}
