package mergedsql

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"slices"
	"strings"

	"github.com/mattn/go-sqlite3"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/schema"
	"github.com/firebreak-dev/firebreak/internal/engine/sqltext"
	"github.com/firebreak-dev/firebreak/internal/engine/store/dbfile"
	"github.com/firebreak-dev/firebreak/internal/engine/store/dbfile/native"
)

const fewerRows = "select fewer columns, add a WHERE, or check that each JOIN has a condition that matches few rows"

var (
	errMemory = &LimitError{fmt.Sprintf("the statement is over the limit of %d MiB of memory", largeMemory>>20), fewerRows}
	errValue  = &LimitError{fmt.Sprintf("a value is too big for the statement's limit of %d MiB of memory", largeMemory>>20), fewerRows}
	errSorted = &LimitError{fmt.Sprintf("the statement is over the limit of %d MiB of temporary space", maxSorted>>20), fewerRows}
)

// database is the connection of one statement. It has the functions and limits of a node's readers.
type database struct {
	conn     *dbfile.Conn
	tables   []Table
	describe bool // the tables only describe their scans
}

// withDatabase calls use with a database that may allocate so many bytes.
func withDatabase(ctx context.Context, tables []Table, describe bool, memory int64, use func(context.Context, *database) error) error {
	temp, err := native.NewTemp(maxSorted)
	if err != nil {
		return fmt.Errorf("open in-memory database: %w", err)
	}
	defer temp.Free()
	var pins runtime.Pinner
	defer pins.Unpin()
	db := &database{tables: tables, describe: describe}
	over := native.LimitHeap(memory, func() {
		db.conn, err = dbfile.OpenDSN("file::memory:?cache=private&_mutex=no&vfs=" + temp.Name())
		if err != nil {
			return
		}
		defer db.conn.Close()
		if err = db.setUp(&pins); err == nil {
			err = use(ctx, db)
		}
	})
	failed, _ := errors.AsType[sqlite3.Error](err)
	switch {
	case over:
		return errMemory
	case failed.Code == sqlite3.ErrTooBig:
		return errValue
	case temp.Over():
		return errSorted
	case err != nil && ctx.Err() != nil:
		return ctx.Err()
	}
	return err
}

func (db *database) setUp(pins *runtime.Pinner) error {
	if err := db.conn.Script("PRAGMA query_only = ON; PRAGMA temp_store = FILE"); err != nil {
		return err
	}
	db.conn.LimitUser()
	db.conn.Guard = dbfile.NewGuard(db.conn, true)
	tables := make([]native.Table, len(db.tables))
	for i, t := range db.tables {
		tables[i] = t.toNative(db.describe)
	}
	return errors.Join(native.ObeyHeapLimit(db.conn.Handle), native.AddTables(db.conn.Handle, tables, pins))
}

// oneSelect returns the only statement of sql, if it is a SELECT.
func oneSelect(sql string) (string, error) {
	statement, keyword, err := sqltext.Single(sql)
	if err != nil {
		return "", fmt.Errorf("want one SELECT: %w", err)
	}
	if keyword != "SELECT" && keyword != "WITH" && keyword != "VALUES" {
		return "", fmt.Errorf("want one SELECT that only reads: %s is not allowed here", keyword)
	}
	return statement, nil
}

func (db *database) prepare(sql string) (*sqlite3.SQLiteStmt, error) {
	var refused error
	db.conn.Guard.Note = func(op int, table, column string) {
		if op == dbfile.OpRead && refused == nil {
			refused = db.checkRead(table, column)
		}
	}
	s, err := db.conn.PrepareUser(sql, dbfile.ReadingWords...)
	if err == nil && refused != nil {
		return nil, errors.Join(refused, s.Close())
	}
	return s, err
}

// checkRead refuses what would describe this database instead of those that the rows come from.
func (db *database) checkRead(table, column string) error {
	i := slices.IndexFunc(db.tables, func(t Table) bool { return schema.Lower(t.Name) == table })
	if i < 0 && (strings.HasPrefix(table, "sqlite_") || strings.HasPrefix(table, "pragma_")) {
		return fmt.Errorf("reading %s is not allowed here: each region has its own, so use a query that is not merged", table)
	}
	declared := func(c Column) bool { return schema.Lower(c.Name) == column }
	if i >= 0 && db.describe && column == "rowid" && !slices.ContainsFunc(db.tables[i].Columns, declared) {
		return fmt.Errorf("the merged table %s has no rowid: use its primary key", table)
	}
	return nil
}

// query runs a SELECT, and calls fn with each row, which is valid until fn returns.
func (db *database) query(ctx context.Context, sql string, args []record.Value, fn func([]record.Value) error) (columns []string, err error) {
	if sql, err = oneSelect(sql); err != nil {
		return nil, err
	}
	s, err := db.prepare(sql)
	if err != nil {
		return nil, err
	}
	defer s.Close()
	if args, err = dbfile.Bind(s, dbfile.Statement{Args: args}); err != nil {
		return nil, err
	}
	err = dbfile.ReadBulk(ctx, s, dbfile.ToDriver(args), func(names []string) error {
		columns = slices.Clone(names)
		// Many columns can share one value in SQLite's memory, but each is a copy in Go's.
		db.conn.Driver.SetLimit(sqlite3.SQLITE_LIMIT_LENGTH, max(largeMemory/max(len(names), 2), 2*record.MaxRow))
		return nil
	}, fn)
	return columns, err
}
