package corrosion

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
)

// key is the encoded primary key of a row.
type key string

func keyOf(values []record.Value) key { return key(record.AppendValues(nil, values)) }

func (k key) values() (out []record.Value) {
	for rest := string(k); rest != ""; {
		v, after, err := record.CutValue(rest)
		if err != nil {
			panic(err) // only keyOf makes keys
		}
		out, rest = append(out, v), after
	}
	return out
}

// table is a table of one side, and makes its statements. Immutable.
type table struct {
	db         database
	definition *definition
	columns    []string // that are copied; the key comes first
	keys       int      // columns of the key
	filter     string   // SQL condition; empty selects all rows
}

// quote uses backquotes, because SQLite takes an unknown name in double quotes for a
// text, and would return that for a dropped column.
func quote(name string) string { return "`" + strings.ReplaceAll(name, "`", "``") + "`" }

func quoteAll(names []string) string {
	out := make([]string, len(names))
	for i, name := range names {
		out[i] = quote(name)
	}
	return strings.Join(out, ", ")
}

func (t *table) name() string { return quote(t.definition.name) }

func (t *table) condition() string {
	if t.filter == "" {
		return "1"
	}
	return "(" + t.filter + ")"
}

// complement returns the table with the rows that the filter does not select.
func (t *table) complement() *table {
	out := *t
	out.filter = t.condition() + " IS NOT TRUE"
	return &out
}

// results returns the list of a SELECT that reads all columns.
func (t *table) results(anyText bool) string {
	out := make([]string, len(t.columns))
	for i, c := range t.columns {
		out[i] = t.db.selectExpr(c, anyText)
	}
	return strings.Join(out, ", ")
}

// addList adds values in parentheses.
func (t *table) addList(s *statement, values []record.Value) {
	s.add("(")
	for i, v := range values {
		if i > 0 {
			s.add(", ")
		}
		t.db.bind(s, v)
	}
	s.add(")")
}

// query runs a SELECT of all columns, which rest continues. Its rows must have width cells.
func (t *table) query(ctx context.Context, rest statement, width int) ([][]record.Value, error) {
	rows, err := t.db.query(ctx, sqlOf("SELECT "+t.results(false)+string(rest.sql), rest.args...))
	if _, failed := errors.AsType[lineError](err); failed {
		rows, err = t.db.query(ctx, sqlOf("SELECT "+t.results(true)+string(rest.sql), rest.args...))
	}
	if slices.ContainsFunc(rows, func(r []record.Value) bool { return len(r) != width }) {
		return nil, fmt.Errorf("a row from %v does not have the expected %d columns", t.db, width)
	}
	return rows, err
}

// pageRows is the number of rows that one query of a scan reads. With rows of the
// largest size, that is half of what a node returns at most.
const pageRows = 2000

// scan calls fn with all rows that pass the filter, page by page. No request is open
// while fn runs, and the pages are not of one moment.
func (t *table) scan(ctx context.Context, fn func([][]record.Value) error) error {
	order := quoteAll(t.definition.key)
	var after []record.Value
	for {
		s := sqlOf(" FROM " + t.name() + " WHERE " + t.condition())
		if after != nil {
			s.add(" AND (" + order + ") > ")
			t.addList(&s, after)
		}
		s.add(fmt.Sprintf(" ORDER BY %s LIMIT %d", order, pageRows))
		rows, err := t.query(ctx, s, len(t.columns))
		if err == nil {
			err = fn(rows)
		}
		if err != nil || len(rows) < pageRows {
			return err
		}
		after = nil
		for _, name := range t.definition.key { // this side's order of the key
			at := slices.IndexFunc(t.columns, func(c string) bool { return sameName(c, name) })
			after = append(after, rows[pageRows-1][at])
		}
	}
}

// storedRow is the result of a lookup for one key. The zero value means no row.
type storedRow struct {
	cells    []record.Value
	inFilter bool   // the row passes the filter
	digest   digest // set by pair.read
}

// lookup reads the rows with the given keys, also those outside of the filter.
func (t *table) lookup(ctx context.Context, keys []key) (map[key]storedRow, error) {
	// With a plain VALUES list, older versions of SQLite read the whole table.
	s := sqlOf(fmt.Sprintf(", CASE WHEN %s THEN 1 ELSE 0 END FROM %s WHERE (%s) IN (SELECT * FROM (VALUES ",
		t.condition(), t.name(), quoteAll(t.columns[:t.keys])))
	for i, k := range keys {
		if i > 0 {
			s.add(", ")
		}
		t.addList(&s, k.values())
	}
	s.add("))")
	rows, err := t.query(ctx, s, len(t.columns)+1)
	out := make(map[key]storedRow, len(rows))
	for _, r := range rows {
		out[keyOf(r[:t.keys])] = storedRow{cells: r[:len(t.columns)], inFilter: r[len(t.columns)].Int == 1}
	}
	return out, err
}

// addKey adds the condition that selects a row by its key.
func (t *table) addKey(s *statement, k key) {
	s.add("(" + quoteAll(t.columns[:t.keys]) + ") = ")
	t.addList(s, k.values())
}

// holds returns the condition that the table has exactly this row, or none if row is nil.
func (t *table) holds(k key, row []record.Value) statement {
	s := sqlOf("EXISTS (SELECT 1 FROM " + t.name() + " WHERE ")
	if row == nil {
		s = sqlOf("NOT " + string(s.sql))
	}
	t.addKey(&s, k)
	for i := t.keys; i < len(row); i++ {
		s.add(" AND +" + quote(t.columns[i]) + " COLLATE BINARY IS ")
		t.db.bind(&s, row[i])
	}
	s.add(")")
	return s
}

// change returns the statement that turns the row old into next if a condition holds. Nil stands for
// no row. Columns that are not copied keep their values.
func (t *table) change(k key, old, next []record.Value, condition statement) (s statement) {
	switch {
	case old == nil:
		s.add("INSERT INTO " + t.name() + " (" + quoteAll(t.columns) + ") SELECT * FROM (VALUES ")
		t.addList(&s, next)
		s.add(") WHERE ")
		s.join(condition)
		return s
	case next == nil:
		s.add("DELETE FROM " + t.name())
	default:
		s.add("UPDATE " + t.name() + " SET (" + quoteAll(t.columns[t.keys:]) + ") = ")
		t.addList(&s, next[t.keys:])
	}
	s.add(" WHERE ")
	t.addKey(&s, k)
	s.add(" AND ")
	s.join(condition)
	return s
}

// upsert returns the statement that writes a row, whatever the table has.
func (t *table) upsert(row []record.Value) statement {
	s := sqlOf("INSERT INTO " + t.name() + " (" + quoteAll(t.columns) + ") VALUES ")
	t.addList(&s, row)
	s.add(" ON CONFLICT (" + quoteAll(t.columns[:t.keys]) + ") DO ")
	if len(t.columns) == t.keys {
		s.add("NOTHING")
		return s
	}
	separator := "UPDATE SET "
	for _, c := range t.columns[t.keys:] {
		s.add(separator + quote(c) + " = excluded." + quote(c))
		separator = ", "
	}
	return s
}
