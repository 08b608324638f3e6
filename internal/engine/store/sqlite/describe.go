package sqlite

import (
	"context"
	"database/sql/driver"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/store/dbfile"
	"github.com/firebreak-dev/firebreak/internal/engine/store/dbfile/native"
)

// Description says what a SELECT reads, without running it.
type Description struct {
	Columns    []string
	Parameters int
	Tables     []string // tables that it reads, also through views; in lower case, sorted
	Functions  []string // functions that it calls; in lower case, sorted
}

// Describe prepares a SELECT as Query would, and returns what it reads. The query needs no
// arguments.
func (db *DB) Describe(ctx context.Context, q Query) (Description, error) {
	var d Description
	err := db.poolOf(q).With(ctx, func(c *dbfile.Conn) error {
		// A connection notices a new schema when it reads, not when it prepares.
		if _, err := c.Row("SELECT 1 FROM sqlite_schema LIMIT 1"); err != nil {
			return err
		}
		reads, functions := map[string]bool{}, map[string]bool{}
		c.Guard.Note = func(op int, a, b string) {
			switch op {
			case dbfile.OpRead:
				reads[a] = true
			case dbfile.OpFunction:
				functions[b] = true
			}
		}
		s, err := c.PrepareUser(q.SQL, dbfile.ReadingWords...)
		c.Guard.Note = nil
		if err != nil {
			return err
		}
		defer s.Close()
		if !s.Readonly() {
			return errors.New("statement writes, but this request is read-only")
		}
		d.Parameters = s.NumInput()
		d.Functions = slices.Sorted(maps.Keys(functions))
		n, err := native.Of(s)
		if err != nil {
			return err
		}
		d.Columns = n.Columns()
		if err := opened(ctx, c, q.SQL, d.Parameters, reads); err != nil {
			return err
		}
		for _, name := range slices.Sorted(maps.Keys(reads)) {
			r, err := c.Row("SELECT type FROM sqlite_schema WHERE lower(name) = ?", name)
			if err != nil {
				return err
			}
			if r != nil && r[0].Data == "table" || strings.HasPrefix(name, "sqlite_") || strings.HasPrefix(name, "pragma_") {
				d.Tables = append(d.Tables, name)
			}
		}
		return nil
	})
	if err != nil {
		return Description{}, fmt.Errorf("query: %w", err)
	}
	return d, nil
}

// opened adds the tables that a SELECT opens. SQLite's authorizer does not report tables of which
// only the columns of a NATURAL JOIN or USING are read.
func opened(ctx context.Context, c *dbfile.Conn, sql string, parameters int, tables map[string]bool) error {
	s, err := c.PrepareUser("EXPLAIN "+sql, "EXPLAIN")
	if err != nil {
		return err
	}
	defer s.Close()
	const opcode, root, database = 1, 3, 4
	var roots []int64
	err = dbfile.ReadRows(ctx, s, make([]driver.Value, parameters), nil, func(r []record.Value) error {
		if r[opcode].Data == "OpenRead" && r[database].Int == 0 {
			roots = append(roots, r[root].Int)
		}
		return nil
	})
	for _, at := range roots {
		r, err := c.Row("SELECT lower(tbl_name) FROM sqlite_schema WHERE rootpage = ?", at)
		if err != nil {
			return err
		}
		if r != nil {
			tables[r[0].Data] = true
		}
	}
	return err
}

// Backlog returns how many writes wait.
func (db *DB) Backlog() int { return int(db.writer.waiting.Load()) }
