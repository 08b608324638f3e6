package sqlite

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/mattn/go-sqlite3"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/schema"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/engine/store/dbfile"
	"github.com/firebreak-dev/firebreak/internal/engine/store/layout"
)

// Comparison compares the rows of a database with those of an earlier copy. A node may write the database
// meanwhile. It reads a page of rows at a time, so it needs no temporary file, and lets the write-ahead
// log restart. Not safe for concurrent use.
type Comparison struct{ c *dbfile.Conn }

// Verdict says how a row of a database relates to the copy.
type Verdict int

// The verdicts.
const (
	Same      Verdict = iota
	Different         // both have the key, with different values
	OnlyCopy
	OnlyDatabase
)

// ComparedRow is a row of the copy, with the columns of a Match. If the copy lacks it, it is only the key.
type ComparedRow struct {
	Verdict Verdict
	Row     store.Row
}

// Match lists the columns that a table and its copy share.
type Match struct {
	Table   string
	Key     []string
	Columns []string // that both store, without the key
	Added   []string // that only the database has
	Dropped []string // that only the copy has
}

// A page ends with this many rows or bytes. Its rows and one more fit into a changeset.
const (
	pageRows  = 1000
	pageBytes = 512 << 10
)

// OpenComparison opens both files to read. Nothing may write the copy.
func OpenComparison(database, copied string) (*Comparison, error) {
	uri, err := dbfile.URI(copied, "mode=ro&immutable=1")
	if err != nil {
		return nil, err
	}
	c, err := dbfile.OpenConn(database, "ro")
	if err != nil {
		return nil, fmt.Errorf("open %s: %w", database, err)
	}
	if err := c.Exec("ATTACH ? AS copy", uri); err != nil {
		return nil, errors.Join(fmt.Errorf("open %s: %w", copied, err), c.Close())
	}
	return &Comparison{c}, nil
}

// Close closes both files.
func (x *Comparison) Close() error { return x.c.Close() }

// CopyOwner returns the fleet and cluster to which the copy belongs.
func (x *Comparison) CopyOwner() (fleet, cluster string, err error) {
	id, err := x.c.Row("SELECT fleet, cluster FROM copy._fb_local_identity")
	if err != nil || id == nil {
		return "", "", errors.Join(ErrForeign, err)
	}
	return id[0].Data, id[1].Data, nil
}

// Errors of Match.
var (
	ErrNotInCopy = errors.New("the copy lacks the table")
	ErrOtherKey  = errors.New("the table of the copy has another primary key")
)

// Match pairs the columns of a replicated table with those of its copy. A column whose type has changed
// was dropped and added again, so it is listed as both.
func (x *Comparison) Match(ctx context.Context, t schema.Table) (Match, error) {
	types := map[string]string{} // of the copy's columns that are not in the key
	var key []schema.Column
	const sql = "SELECT name, type, pk FROM pragma_table_xinfo(?, 'copy') WHERE hidden = 0 ORDER BY pk"
	err := x.c.Rows(ctx, sql, dbfile.ToDriver([]record.Value{record.Of(t.Name)}), func(r []record.Value) error {
		c := schema.Column{Name: schema.Lower(r[0].Data), Type: schema.Upper(r[1].Data)}
		if r[2].Int > 0 {
			key = append(key, c)
		} else {
			types[c.Name] = c.Type
		}
		return nil
	})
	switch {
	case err != nil:
		return Match{}, err
	case len(key)+len(types) == 0:
		return Match{}, ErrNotInCopy
	case !slices.EqualFunc(key, t.Key, func(a, b schema.Column) bool { return a.Name == b.Name && a.Type == b.Type }):
		return Match{}, ErrOtherKey
	}
	m := Match{Table: t.Name}
	for _, c := range t.Key {
		m.Key = append(m.Key, c.Name)
	}
	for _, c := range t.Columns {
		if was, ok := types[c.Name]; ok && was == c.Type {
			m.Columns = append(m.Columns, c.Name)
			delete(types, c.Name)
		} else {
			m.Added = append(m.Added, c.Name)
		}
	}
	m.Dropped = slices.Sorted(maps.Keys(types))
	return m, nil
}

// Pages calls fn with all rows of the copy, and then with those that only the database has. No read
// is open during a call, so fn may write the database.
func (x *Comparison) Pages(ctx context.Context, m Match, fn func([]ComparedRow) error) error {
	width := len(m.Key) + len(m.Columns)
	all := slices.Concat(m.Key, m.Columns)
	ofCopy := m.join("copy", "main", qualified("a", all)+", "+qualified("b", all))
	err := x.scan(ctx, m, ofCopy, fn, func(r []record.Value) (ComparedRow, bool) {
		was, is := r[:width], r[width:]
		switch {
		case is[0].Type == record.Null:
			return ComparedRow{OnlyCopy, was}, true
		case slices.EqualFunc(was[len(m.Key):], is[len(m.Key):], record.Value.Equal):
			return ComparedRow{Same, was}, true
		}
		return ComparedRow{Different, was}, true
	})
	if err != nil {
		return err
	}
	ofDatabase := m.join("main", "copy", qualified("a", m.Key)+", "+qualified("b", m.Key[:1]))
	return x.scan(ctx, m, ofDatabase, fn, func(r []record.Value) (ComparedRow, bool) {
		return ComparedRow{OnlyDatabase, r[:len(m.Key)]}, r[len(m.Key)].Type == record.Null
	})
}

// join returns a SELECT of each row a of one database, with the row b of the other that has its key.
func (m Match) join(a, b, columns string) string {
	return fmt.Sprintf("SELECT %s FROM %s.%s a LEFT JOIN %s.%[3]s b ON (%[5]s) = (%[6]s)",
		columns, a, schema.Quote(m.Table), b, qualified("b", m.Key), qualified("a", m.Key))
}

// scan runs a SELECT of join in the order of the key, a page at a time. It passes on the rows that judge keeps.
func (x *Comparison) scan(
	ctx context.Context, m Match, sql string, fn func([]ComparedRow) error, judge func([]record.Value) (_ ComparedRow, keep bool),
) error {
	key := qualified("a", m.Key)
	var last []record.Value
	for where := ""; ; where = fmt.Sprintf(" WHERE (%s) > (?%s)", key, strings.Repeat(", ?", len(m.Key)-1)) {
		var page []ComparedRow
		rows, bytes := 0, 0
		err := x.c.Rows(ctx, sql+where+" ORDER BY "+key, dbfile.ToDriver(last), func(r []record.Value) error {
			if row, keep := judge(r); keep {
				page = append(page, row)
			}
			last = r[:len(m.Key)]
			rows++
			bytes += sizeOfRow(r)
			if rows == pageRows || bytes >= pageBytes {
				return io.EOF
			}
			return nil
		})
		more := errors.Is(err, io.EOF)
		if err != nil && !more {
			return fmt.Errorf("compare table %s: %w", m.Table, err)
		}
		if err := fn(page); err != nil || !more {
			return err
		}
	}
}

// qualified lists columns of a table with an alias.
func qualified(alias string, columns []string) string {
	return layout.List(layout.Prefix(alias+".", layout.QuoteAll(columns)))
}

// RefusesRow reports whether Exec has failed because a table cannot hold the values of a row.
func RefusesRow(err error) bool {
	e, ok := errors.AsType[sqlite3.Error](err)
	// A CHECK or a generated column gives the generic code if its function fails, as on malformed JSON.
	return ok && (e.Code == sqlite3.ErrConstraint || e.Code == sqlite3.ErrError) || errors.Is(err, store.ErrTooLarge)
}
