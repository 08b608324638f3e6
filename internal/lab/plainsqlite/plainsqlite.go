// Package plainsqlite is SQLite without the engine, through the same driver and with
// the same settings: the baseline that benches and tests compare the engine with.
// Nothing of the product uses it.
package plainsqlite

import (
	"context"
	"database/sql/driver"
	"errors"
	"fmt"
	"io"
	"net/url"
	"slices"

	"github.com/mattn/go-sqlite3"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/store/onesqlite"
)

// Config says how to open a database.
type Config struct {
	Fsync bool // a commit waits for the disk
}

// DB is one connection. Not safe for concurrent use.
type DB struct {
	c     *sqlite3.SQLiteConn
	stmts map[string]*sqlite3.SQLiteStmt
}

// Open opens or makes the database at path.
func Open(path string, cfg Config) (*DB, error) {
	if err := onesqlite.Take(onesqlite.Cgo); err != nil {
		return nil, err
	}
	dsn := url.URL{Scheme: "file", Path: path, RawQuery: "_busy_timeout=5000"}
	c, err := (&sqlite3.SQLiteDriver{}).Open(dsn.String())
	if err != nil {
		return nil, fmt.Errorf("open %s: %w", path, err)
	}
	db := &DB{c: c.(*sqlite3.SQLiteConn), stmts: map[string]*sqlite3.SQLiteStmt{}}
	mode := "NORMAL"
	if cfg.Fsync {
		mode = "FULL"
	}
	const settings = "PRAGMA journal_mode = WAL; PRAGMA cache_size = -32768; PRAGMA temp_store = MEMORY; "
	if err := db.Script(settings + "PRAGMA synchronous = " + mode); err != nil {
		return nil, errors.Join(err, db.Close())
	}
	return db, nil
}

// Version is SQLite's.
func Version() string {
	v, _, _ := sqlite3.Version()
	return v
}

// Close closes the connection.
func (db *DB) Close() error {
	for _, s := range db.stmts {
		_ = s.Close()
	}
	return db.c.Close()
}

// Script runs statements without arguments.
func (db *DB) Script(sql string) error {
	if _, err := db.c.Exec(sql, nil); err != nil {
		return fmt.Errorf("%s: %w", sql, err)
	}
	return nil
}

// Transaction runs fn between BEGIN and COMMIT, or rolls back with its error.
func (db *DB) Transaction(fn func() error) error {
	if _, err := db.Exec("BEGIN IMMEDIATE"); err != nil {
		return err
	}
	if err := fn(); err != nil {
		_, undo := db.Exec("ROLLBACK")
		return errors.Join(err, undo)
	}
	_, err := db.Exec("COMMIT")
	return err
}

// Exec runs a statement, which is prepared once and kept, and returns how many
// rows it changed.
func (db *DB) Exec(sql string, args ...driver.Value) (int64, error) {
	s, err := db.prepared(sql)
	if err != nil {
		return 0, err
	}
	r, err := s.Exec(args)
	if err != nil {
		return 0, fmt.Errorf("%s: %w", sql, err)
	}
	return r.RowsAffected()
}

func (db *DB) prepared(sql string) (*sqlite3.SQLiteStmt, error) {
	if s := db.stmts[sql]; s != nil {
		return s, nil
	}
	p, err := db.c.Prepare(sql)
	if err != nil {
		return nil, fmt.Errorf("prepare %s: %w", sql, err)
	}
	s := p.(*sqlite3.SQLiteStmt)
	db.stmts[sql] = s
	return s, nil
}

// Stored runs a statement and calls fn for each row, with the values as they
// are stored, whatever type their columns are declared to have. It returns the
// names of the columns.
func (db *DB) Stored(sql string, fn func([]record.Value) error, args ...record.Value) ([]string, error) {
	bound := make([]driver.NamedValue, len(args))
	for i, arg := range args {
		bound[i] = driver.NamedValue{Ordinal: i + 1, Value: arg.Any()}
	}
	rows, err := db.c.QueryContext(context.Background(), sql, bound)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", sql, err)
	}
	defer rows.Close()
	names := slices.Clone(rows.Columns())
	clear(rows.(*sqlite3.SQLiteRows).DeclTypes())
	dest := make([]driver.Value, len(names))
	for {
		if err := rows.Next(dest); errors.Is(err, io.EOF) {
			return names, nil
		} else if err != nil {
			return nil, fmt.Errorf("%s: %w", sql, err)
		}
		out := make([]record.Value, len(dest))
		for i, v := range dest {
			out[i] = record.Of(v)
		}
		if err := fn(out); err != nil {
			return nil, err
		}
	}
}

// UsedBytes returns the size of the used pages in a SQLite file, which another process may have
// open.
func UsedBytes(path string) (float64, error) {
	size, err := Count(path, `SELECT (p.page_count - f.freelist_count) * s.page_size
		FROM pragma_page_count p, pragma_freelist_count f, pragma_page_size s`)
	return float64(size), err
}

// Count returns the integer that a query yields from a SQLite file, which another process may have open.
func Count(path, query string) (n int, err error) {
	db, err := Open(path, Config{})
	if err != nil {
		return 0, err
	}
	_, err = db.Stored(query, func(v []record.Value) error {
		n = int(v[0].Int)
		return nil
	})
	return n, errors.Join(err, db.Close())
}
