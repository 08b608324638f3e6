// Package dbfile owns the file of a database. A File has the lock that keeps other processes off,
// the connection that writes, pools of connections that read, and the write-ahead log, and it
// knows whether the disk can still be trusted. A Conn is one connection to SQLite, with the
// statements that stay prepared on it and the limits for statements of users.
package dbfile

import (
	"context"
	"database/sql/driver"
	"errors"
	"fmt"
	"net/url"
	"path/filepath"

	"github.com/mattn/go-sqlite3"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/store/dbfile/native"
	"github.com/firebreak-dev/firebreak/internal/engine/store/onesqlite"
)

// Conn is one connection to SQLite, used by one goroutine at a time. It keeps the engine's own
// statements prepared. It uses the driver without database/sql, because each connection has one
// owner and values have to come out as they are stored.
type Conn struct {
	Driver *sqlite3.SQLiteConn
	Handle native.Stmt // a statement that stays prepared, by which package native reaches the connection
	Stmts  map[string]*OwnStatement
	Guard  *Guard // checks statements of users; nil if the connection runs none
	out    native.Out
	args   []byte         // reused memory
	Quiet  bool           // triggers are turned off
	Calm   int            // runs of the engine's statements since a user's statement needed triggers
	At     int64          // readers: the schema version that the kept statements are for
	State  native.State   // writer: what triggers have captured
	Users  UserStatements // prepared statements of users
	Temp   native.Temp    // readers for users: limits their temporary files; zero for none
	Log    native.Log     // writer: its write-ahead log
	Alive  func()         // called before each kept statement; nil for none

	open   bool // a transaction of Begin is open
	undone bool // SQLite has rolled it back by itself
}

// ErrUndone says that SQLite had rolled the transaction back by itself, as it may on a full disk,
// so a later statement of the transaction was not run.
var ErrUndone = errors.New("the transaction was rolled back")

// Begin begins a write transaction. If SQLite rolls it back by itself, all statements fail until
// Rollback, since they would run outside of any transaction.
func (c *Conn) Begin() error {
	err := c.Exec("BEGIN IMMEDIATE")
	c.open = err == nil
	return err
}

// Commit commits the transaction of Begin. After an error, call Rollback.
func (c *Conn) Commit() error {
	err := c.Exec("COMMIT")
	c.open = err != nil
	return err
}

// Rollback ends the open transaction, even if SQLite has already rolled it back.
func (c *Conn) Rollback() error {
	c.open, c.undone = false, false
	if c.Driver.AutoCommit() {
		return nil
	}
	return c.Script("ROLLBACK")
}

// OwnStatement is a prepared statement of the engine.
type OwnStatement struct {
	Stmt   *sqlite3.SQLiteStmt
	Native native.Stmt
	Busy   bool // its rows are being read
}

// options are those of every connection. A connection has one user at a time, so SQLite need not
// lock it for each call.
const options = "&_busy_timeout=" + busyTimeout + "&_mutex=no"

// busyTimeout is how long a connection waits for a lock of another one, in milliseconds.
const busyTimeout = "5000"

// OpenConn opens the database at path. Mode is rwc, rw or ro.
func OpenConn(path, mode string) (*Conn, error) { return openVia(path, mode, "") }

// URI returns the URI under which SQLite opens a file. Query is its query string.
func URI(path, query string) (string, error) {
	full, err := filepath.Abs(path) // in a relative path, the first part would be read as a host name
	return (&url.URL{Scheme: "file", Path: full, RawQuery: query}).String(), err
}

// openVia opens the database at path through a VFS. An empty name means the default one.
func openVia(path, mode, vfs string) (*Conn, error) {
	query := "mode=" + mode + options
	if vfs != "" {
		query += "&vfs=" + vfs
	}
	dsn, err := URI(path, query)
	if err != nil {
		return nil, err
	}
	return OpenDSN(dsn)
}

// OpenWriter opens the connection that writes, and creates the file if there is none.
func OpenWriter(path string) (*Conn, error) {
	log, err := native.NewLog()
	if err != nil {
		return nil, err
	}
	c, err := openVia(path, "rwc", log.Name())
	if err != nil {
		log.Free()
		return nil, err
	}
	c.Log = log
	c.Driver.RegisterRollbackHook(func() { c.undone = c.open })
	return c, nil
}

// OpenDSN opens a connection. All connections of this copy of SQLite are opened here, after
// package onesqlite has allowed it.
func OpenDSN(dsn string) (*Conn, error) {
	if err := onesqlite.Take(onesqlite.Cgo); err != nil {
		return nil, err
	}
	native.LimitBuiltins()
	dc, err := (&sqlite3.SQLiteDriver{}).Open(dsn)
	if err != nil {
		return nil, err
	}
	c := &Conn{Driver: dc.(*sqlite3.SQLiteConn), Stmts: map[string]*OwnStatement{}}
	if err := c.addFunctions(); err != nil {
		return nil, errors.Join(err, c.Close())
	}
	return c, nil
}

func (c *Conn) Close() error {
	for _, s := range c.Stmts {
		_ = s.Stmt.Close()
	}
	err := c.Users.close()
	c.out.Free()
	err = errors.Join(err, c.Driver.Close())
	c.State.Free()
	c.Temp.Free()
	c.Log.Free()
	return err
}

// Script runs texts with statements that have no arguments or results, until one fails.
func (c *Conn) Script(texts ...string) error {
	for _, sql := range texts {
		if c.undone {
			return ErrUndone
		}
		if _, err := c.Driver.Exec(sql, nil); err != nil {
			return err
		}
	}
	return nil
}

func (c *Conn) Prepare(sql string) (*sqlite3.SQLiteStmt, error) {
	s, err := c.Driver.Prepare(sql)
	if err != nil {
		return nil, fmt.Errorf("prepare %q: %w", sql, err)
	}
	return s.(*sqlite3.SQLiteStmt), nil
}

// Kept returns a prepared statement, which stays prepared for the next call.
func (c *Conn) Kept(sql string) (*OwnStatement, error) {
	if c.undone {
		return nil, ErrUndone
	}
	if c.Alive != nil {
		c.Alive()
	}
	if s := c.Stmts[sql]; s != nil {
		return s, nil
	}
	p, err := c.Prepare(sql)
	if err != nil {
		return nil, err
	}
	n, err := native.Of(p)
	if err != nil {
		return nil, errors.Join(err, p.Close())
	}
	s := &OwnStatement{Stmt: p, Native: n}
	c.Stmts[sql] = s
	return s, nil
}

// many runs a kept statement n times, with one set of encoded arguments after the other, until a
// run fails. Done is the number of successful runs.
func (c *Conn) many(sql string, args []byte, n int) (rows native.Rows, done int, err error) {
	s, err := c.free(sql)
	if err != nil {
		return native.Rows{}, 0, err
	}
	c.Calm += n
	return s.Native.Run(&c.out, args, n)
}

// handleSQL is the statement of Conn.Handle.
const handleSQL = "SELECT 1"

// ForgetStatements closes the statements that are kept prepared, because tables and columns may
// have changed.
func (c *Conn) ForgetStatements() {
	for sql, s := range c.Stmts {
		if !s.Busy && sql != handleSQL {
			_ = s.Stmt.Close()
			delete(c.Stmts, sql)
		}
	}
}

// free returns a kept statement whose rows are not being read.
func (c *Conn) free(sql string) (*OwnStatement, error) {
	s, err := c.Kept(sql)
	if err == nil && s.Busy {
		return nil, fmt.Errorf("prepared statement is still in use: %q", sql)
	}
	return s, err
}

// KeepLog makes Close leave the write-ahead log as it is.
func (c *Conn) KeepLog() error { return native.KeepLog(c.Handle) }

// CalmAfter is how many statements of the engine run without any of a user before triggers are
// turned off. Turning them off saves a little with each statement, but SQLite has to prepare all
// statements again.
const CalmAfter = 1000

// Triggers turns triggers on, or allows them to be turned off. They only capture what users' SQL
// changes, so the engine's own statements are faster without them. They stay on while users'
// statements come often: see CalmAfter.
func (c *Conn) Triggers(on bool) error {
	if on {
		c.Calm = 0
	}
	if on != c.Quiet || !on && c.Calm < CalmAfter {
		return nil
	}
	err := native.Triggers(c.Handle, on)
	if err == nil {
		c.Quiet = !on
	}
	return err
}

// Exec runs a kept statement that returns no rows.
func (c *Conn) Exec(sql string, args ...driver.Value) error {
	_, err := c.run(sql, args)
	return err
}

// Write is Exec with arguments in several parts.
func (c *Conn) Write(sql string, parts ...[]record.Value) error {
	c.args = AppendValues(c.args[:0], parts...)
	_, _, err := c.many(sql, c.args, 1)
	return err
}

func (c *Conn) run(sql string, args []driver.Value) (native.Rows, error) {
	c.args = c.args[:0]
	for _, a := range args {
		c.args = record.AppendValue(c.args, record.Of(a))
	}
	rows, _, err := c.many(sql, c.args, 1)
	return rows, err
}

// Rows runs a kept statement and calls fn for each row. Fn may keep the row, and may run the same
// statement.
func (c *Conn) Rows(ctx context.Context, sql string, args []driver.Value, fn func([]record.Value) error) error {
	s, err := c.Kept(sql)
	if err != nil {
		return err
	}
	if s.Busy {
		p, err := c.Prepare(sql)
		if err != nil {
			return err
		}
		defer p.Close()
		return ReadRows(ctx, p, args, nil, fn)
	}
	s.Busy = true
	defer func() { s.Busy = false }()
	return ReadRows(ctx, s.Stmt, args, nil, fn)
}

// All runs a kept statement and returns its rows, so that the caller may then change their table.
func (c *Conn) All(ctx context.Context, sql string, args ...record.Value) (rows [][]record.Value, err error) {
	err = c.Rows(ctx, sql, ToDriver(args), func(r []record.Value) error {
		rows = append(rows, r)
		return nil
	})
	return rows, err
}

// First runs a kept statement, and calls fn for as many of its first rows as fill limit bytes. More
// reports whether there are others. It reads them in one call of SQLite, so it is faster than Rows,
// but it cannot be interrupted. A row is valid until fn returns, and a text that is kept longer
// holds the memory of all rows.
func (c *Conn) First(sql string, args []record.Value, limit int, fn func([]record.Value) error) (more bool, err error) {
	s, err := c.free(sql)
	if err != nil {
		return false, err
	}
	c.args = AppendValues(c.args[:0], args)
	rows, more, err := s.Native.First(&c.out, c.args, limit)
	for row, ok := rows.Next(nil); ok && err == nil; row, ok = rows.Next(row[:0]) {
		err = fn(row)
	}
	return more, err
}

// Row runs a kept statement and returns its first row; nil if it has none.
func (c *Conn) Row(sql string, args ...driver.Value) ([]record.Value, error) {
	rows, err := c.run(sql, args)
	if err != nil {
		return nil, err
	}
	row, _ := rows.Next(nil)
	return row, nil
}

// Get is Row with values as arguments.
func (c *Conn) Get(sql string, key []record.Value) ([]record.Value, error) {
	c.args = AppendValues(c.args[:0], key)
	rows, _, err := c.many(sql, c.args, 1)
	if err != nil {
		return nil, err
	}
	row, _ := rows.Next(nil)
	return row, nil
}

// RecordsFault reports whether SQLite refused the row itself. Other errors are about the disk,
// memory, or an interruption.
func RecordsFault(err error) bool {
	e, ok := errors.AsType[sqlite3.Error](err)
	if !ok {
		return false
	}
	switch e.Code {
	case sqlite3.ErrConstraint, sqlite3.ErrMismatch, sqlite3.ErrTooBig, sqlite3.ErrError:
		return true
	}
	return false
}
