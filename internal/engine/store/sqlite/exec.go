package sqlite

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/mattn/go-sqlite3"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/engine/store/dbfile"
	"github.com/firebreak-dev/firebreak/internal/engine/store/dbfile/native"
)

// Request is a transaction of SQL statements.
type Request struct {
	Statements  []dbfile.Statement
	LocalTables bool          // allows CREATE and DROP of local tables and their indexes
	Timeout     time.Duration // limit for running, without the wait for other requests; zero means the limit of the store
	MaxResult   int           // bytes of all rows of RETURNING, beyond which nothing is written; zero means no limit
}

// Affected is the result of one statement.
type Affected struct {
	Rows    int64
	Columns []string    // of RETURNING
	Result  []store.Row // of RETURNING
	Time    time.Duration
}

// StatementError says which statement of a request failed. Nothing of the request was written.
type StatementError struct {
	Statement int // number of the statement, from 1
	Err       error
}

func (e *StatementError) Error() string {
	return fmt.Sprintf("statement %d: %v", e.Statement, e.Err)
}

func (e *StatementError) Unwrap() error { return e.Err }

// maxReturned limits the rows of one RETURNING, in bytes.
const maxReturned = 64 << 20

// maxStatements is the most statements of one request.
const maxStatements = store.MaxRows

// Exec runs statements in one transaction: INSERT, REPLACE, UPDATE and DELETE, also with
// RETURNING. Other statements are refused. Rows that do not fit into one changeset become
// several, which commit together here and which peers apply one by one.
func (db *DB) Exec(ctx context.Context, r Request) ([]Affected, store.Commit, error) {
	out, commit, err := db.exec(ctx, r)
	if err != nil {
		return nil, store.Commit{}, fmt.Errorf("exec: %w", err)
	}
	return out, commit, nil
}

func (db *DB) exec(ctx context.Context, r Request) ([]Affected, store.Commit, error) {
	switch n := len(r.Statements); {
	case n == 0:
		return nil, store.Commit{}, errors.New("at least one statement is required")
	case n > maxStatements:
		return nil, store.Commit{}, fmt.Errorf("%d statements are over the limit of %d: %w", n, maxStatements, store.ErrTooLarge)
	}
	if err := db.awaitBegin(ctx, r.Timeout); err != nil {
		return nil, store.Commit{}, err
	}
	moves := r.LocalTables && slices.ContainsFunc(r.Statements, mayMoveTables)
	how := mode{sql: true, alone: moves}
	var out []Affected
	commit, err := db.update(ctx, how, func(x *tx) error {
		ctx, stop := db.limitTime(ctx, r.Timeout)
		defer stop()
		defer x.c.LimitUser()()
		if moves { // only schema files, which have to load as they are, may have text in double quotes
			native.QuotedTextInCreate(x.c.Handle, false)
			defer native.QuotedTextInCreate(x.c.Handle, true)
		}
		x.db.writer.capture.setRowID(0)
		out = make([]Affected, len(r.Statements))
		returned := 0
		for i, s := range r.Statements {
			start := time.Now()
			var err error
			if moves || i == 0 {
				err = x.db.locals.read(moves)
			}
			if err == nil {
				err = x.limitSpace(s, func() error { return x.exec(ctx, s, r.LocalTables, moves, &out[i]) })
			}
			if errors.Is(err, context.Canceled) && ctx.Err() != nil {
				err = context.Cause(ctx)
			}
			for _, row := range out[i].Result {
				returned += sizeOfRow(row) + 8*len(row) // with their framing
			}
			if err == nil && r.MaxResult > 0 && returned > r.MaxResult {
				err = fmt.Errorf("RETURNING is %w of %d bytes; return fewer rows or columns", store.ErrTooLarge, r.MaxResult)
			}
			if err != nil {
				return &StatementError{i + 1, err}
			}
			out[i].Time = time.Since(start)
		}
		return nil
	})
	return out, commit, err
}

// mayMoveTables reports whether a statement could create or drop a table.
func mayMoveTables(s dbfile.Statement) bool {
	text := strings.TrimSpace(s.SQL)
	return !slices.ContainsFunc(writingWords, func(word string) bool {
		return len(text) > len(word) && strings.EqualFold(text[:len(word)], word)
	})
}

var writingWords = []string{"INSERT", "REPLACE", "UPDATE", "DELETE", "WITH"}

// exec runs one statement. Moves says that the transaction may create or drop tables. Its
// statements do not stay prepared then, since it may be rolled back.
func (x *tx) exec(ctx context.Context, s dbfile.Statement, local, moves bool, out *Affected) error {
	var u *dbfile.UserStatement
	if moves {
		x.c.Users.SetSchema(new(int), -1) // equal to no other schema
	} else {
		x.c.Users.SetSchema(x.db.tables(), x.db.locals.schema)
		u = x.c.Users.Take(s.SQL)
	}
	if u == nil {
		var err error
		if u, err = prepareWrite(x.c, s.SQL, local, x.db.cfg.Review); err != nil {
			return err
		}
	}
	keep := false
	defer func() { // also after a panic, or a finalizer would use the connection beside its owner
		if keep {
			x.c.Users.Put(s, u)
		} else {
			_ = u.Stmt.Close()
		}
	}()
	err := x.runUser(ctx, u, s, out)
	keep = err == nil && !moves
	return err
}

// prepareWrite prepares a statement of a user that writes rows. With local set, it may also create
// or drop a table.
func prepareWrite(c *dbfile.Conn, sql string, local bool, review dbfile.Reviewer) (*dbfile.UserStatement, error) {
	allowed := writingWords
	if local {
		allowed = append(slices.Clone(allowed), "CREATE", "DROP")
	}
	u, err := c.PrepareReviewed(sql, review, allowed...)
	if err == nil && u.Stmt.Readonly() {
		_ = u.Stmt.Close()
		return nil, errors.New("statement does not write: use a query to read rows")
	}
	return u, err
}

func (x *tx) runUser(ctx context.Context, u *dbfile.UserStatement, s dbfile.Statement, out *Affected) error {
	args, err := u.Bind(s)
	if err != nil {
		return err
	}
	limit, size := x.db.cfg.Limits.Rows, 0
	err = dbfile.ReadRows(ctx, u.Stmt, dbfile.ToDriver(args), func(names []string) error {
		if len(names) > 0 {
			out.Columns = slices.Clone(names)
		}
		return nil
	}, func(r []record.Value) error {
		if len(out.Result) == limit {
			return &LimitError{"rows", fmt.Sprint(limit)}
		}
		if size += sizeOfRow(r); size > maxReturned {
			return &LimitError{"bytes", fmt.Sprint(maxReturned)}
		}
		out.Result = append(out.Result, r)
		return nil
	})
	if err = x.db.writer.capture.read(err); err != nil {
		return x.adviseKey(err, u.Wrote)
	}
	if !u.DDL {
		out.Rows = native.Changes(x.c.Handle)
	}
	return nil
}

// adviseKey explains the error for an INSERT without a value for an integer key.
func (x *tx) adviseKey(err error, wrote []string) error {
	e, ok := errors.AsType[sqlite3.Error](err)
	if !ok || e.ExtendedCode != sqlite3.ErrConstraintNotNull {
		return err
	}
	for _, name := range wrote {
		if t := x.db.tables().ByName[name]; t != nil && t.Kind != 0 && t.IntegerKey() {
			return fmt.Errorf("%w (table %s: SQLite does not choose the key, because two nodes could choose the same one: give it in the INSERT, for example abs(random()))", err, name)
		}
	}
	return err
}
