package dbfile

import (
	"errors"

	"github.com/mattn/go-sqlite3"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
)

const (
	MaxPrepared     = 64      // statements of users that stay prepared
	MaxPreparedText = 4 << 10 // bytes of SQL and parameters beyond which a statement does not stay prepared
)

// UserStatements keeps statements of users prepared on a connection, because to parse, check and
// plan a statement costs more than to read or write a row. The least recently used one is closed
// to make room.
//
// A statement was checked against one schema. SQLite would plan it again for the next one without
// asking the guard, so all statements are closed when the schema changes. It belongs to the user
// of the connection.
type UserStatements struct {
	tables any // compared; nil on a connection that reads
	schema int64
	Stmts  map[string]*UserStatement
	uses   uint64

	columns map[string][]Column // of the tables that statements have used, by name
}

// UserStatement is a prepared statement of a user.
type UserStatement struct {
	Stmt  *sqlite3.SQLiteStmt
	Wrote []string                        // tables that it may write
	DDL   bool                            // it is CREATE or DROP
	check func(args []record.Value) error // of the review; may be nil
	used  uint64
}

// SetSchema closes all statements if they were checked against another schema than this. It
// reports whether they were.
func (p *UserStatements) SetSchema(tables any, schema int64) bool {
	if p.tables == tables && p.schema == schema {
		return false
	}
	_ = p.close()
	p.tables, p.schema = tables, schema
	p.columns = map[string][]Column{}
	return true
}

// Take removes a statement and returns it; nil if there is none. The caller gives it back with
// Put, or closes it.
func (p *UserStatements) Take(sql string) *UserStatement {
	s := p.Stmts[sql]
	delete(p.Stmts, sql)
	return s
}

// PrepareRead returns a prepared statement that reads.
func (c *Conn) PrepareRead(sql string, review Reviewer) (*UserStatement, error) {
	was := c.Guard.active
	c.Guard.active = false // the guard is for statements of users
	schema, err := c.Row("PRAGMA schema_version")
	c.Guard.active = was
	if err != nil {
		return nil, err
	}
	if c.Users.SetSchema(nil, schema[0].Int) {
		// A connection notices a new schema when it reads a table, not when it prepares a
		// statement.
		if _, err := c.Row("SELECT 1 FROM sqlite_schema LIMIT 1"); err != nil {
			return nil, err
		}
	}
	if u := c.Users.Take(sql); u != nil {
		return u, nil
	}
	u, err := c.PrepareReviewed(sql, review, ReadingWords...)
	if err == nil && !u.Stmt.Readonly() && !c.Guard.plans {
		_ = u.Stmt.Close()
		return nil, errors.New("statement writes, but this request is read-only")
	}
	return u, err
}

// Bind is [Bind], and fails if the review refuses the values.
func (u *UserStatement) Bind(s Statement) ([]record.Value, error) {
	args, err := Bind(u.Stmt, s)
	if err == nil && u.check != nil && !s.Reviewed {
		err = u.check(args)
	}
	return args, err
}

// Put keeps a statement that has run without an error. One with large parameters is closed
// instead, because the driver keeps memory for them.
func (p *UserStatements) Put(user Statement, s *UserStatement) {
	if user.size() > MaxPreparedText {
		_ = s.Stmt.Close()
		return
	}
	if len(p.Stmts) >= MaxPrepared {
		p.evict()
	}
	if p.Stmts == nil {
		p.Stmts = map[string]*UserStatement{}
	}
	p.uses++
	s.used = p.uses
	p.Stmts[user.SQL] = s
}

// evict closes the least recently used statement.
func (p *UserStatements) evict() {
	oldest := ""
	for sql, s := range p.Stmts {
		if oldest == "" || s.used < p.Stmts[oldest].used {
			oldest = sql
		}
	}
	_ = p.Stmts[oldest].Stmt.Close()
	delete(p.Stmts, oldest)
}

func (p *UserStatements) close() error {
	var err error
	for _, s := range p.Stmts {
		err = errors.Join(err, s.Stmt.Close())
	}
	p.Stmts = nil
	return err
}

// ReadingWords are the first keywords of statements that only read.
var ReadingWords = []string{"SELECT", "WITH", "VALUES", "EXPLAIN", "PRAGMA"}
