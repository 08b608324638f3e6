package layout

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/schema"
	"github.com/firebreak-dev/firebreak/internal/engine/sqltext"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/engine/store/dbfile"
)

// An UPDATE writes a page of every index on a column that it sets, even if the value stays the
// same. So rows whose indexed columns do not change are updated by a statement without them.

// indexedColumns returns the names of the columns that the indexes of s depend on.
func indexedColumns(s schema.Table) map[string]bool {
	out := map[string]bool{}
	var need func(sql string)
	need = func(sql string) {
		for _, t := range sqltext.Lex(sql) {
			name := schema.Lower(t.Ident())
			if t.Kind == sqltext.Comment || out[name] {
				continue
			}
			if g := slices.IndexFunc(s.Generated, func(g schema.Generated) bool { return g.Name == name }); g >= 0 {
				out[name] = true
				need(s.Generated[g].Expr)
			} else if s.Index(name) >= 0 {
				out[name] = true
			}
		}
	}
	for _, x := range s.Indexes {
		need(x.Terms + " " + x.Where)
	}
	return out
}

// addUpdateUnindexed sets the statement that updates only columns without an index.
func (t *Table) addUpdateUnindexed() {
	indexed := indexedColumns(t.Table)
	var set []string
	for i, c := range t.Columns {
		if at := len(t.Key) + i; indexed[c.Name] {
			t.indexedAt = append(t.indexedAt, at)
		} else {
			t.unindexedAt = append(t.unindexedAt, at)
			set = append(set, schema.Quote(c.Name))
		}
	}
	if len(set) > 0 && len(t.indexedAt) > 0 {
		t.UpdateUnindexed = fmt.Sprintf("UPDATE %s SET %s WHERE %s", schema.Quote(t.Name), Equal(set, "", ", "), Equal(QuoteAll(t.Names()[:len(t.Key)]), "", " AND "))
	}
}

// SameIndexed reports whether t.UpdateUnindexed turns the row old into row.
func (t *Table) SameIndexed(old, row store.Row) bool {
	return t.UpdateUnindexed != "" && !slices.ContainsFunc(t.indexedAt, func(at int) bool { return !old[at].Equal(row[at]) })
}

// UnindexedValues returns the arguments of t.UpdateUnindexed, without the key.
func (t *Table) UnindexedValues(row store.Row) []record.Value {
	out := make([]record.Value, len(t.unindexedAt))
	for i, at := range t.unindexedAt {
		out[i] = row[at]
	}
	return out
}

// CreateIndexes creates the indexes of t that are missing or differ, and drops those that an
// earlier schema had. It leaves indexes of other programs alone.
func CreateIndexes(c *dbfile.Conn, t *Table) error {
	type made struct {
		table, sql string
		ours       bool
	}
	have := map[string]made{}
	err := c.Rows(context.Background(), `SELECT name, lower(tbl_name), sql, name IN (SELECT name FROM _fb_local_indexes) FROM sqlite_schema WHERE type = 'index' AND sql IS NOT NULL`, nil, func(r []record.Value) error {
		have[schema.Lower(r[0].Data)] = made{r[1].Data, r[2].Data, r[3].Int != 0}
		return nil
	})
	if err != nil {
		return err
	}
	for _, x := range t.Indexes {
		was, there := have[x.Name]
		if there && was.table != t.Name {
			return fmt.Errorf("index %s: table %s already has an index with this name", x.Name, was.table)
		}
		if sql := x.SQL(t.Name); was.sql != sql {
			if err := c.Script("DROP INDEX IF EXISTS " + schema.Quote(x.Name) + "; " + sql); err != nil {
				return fmt.Errorf("index %s: %w", x.Name, err)
			}
		}
		if err := c.Exec(`INSERT OR REPLACE INTO _fb_local_indexes VALUES (?)`, cmp.Or(x.Spelled, x.Name)); err != nil {
			return err
		}
		delete(have, x.Name)
	}
	for name, was := range have {
		if was.table == t.Name && was.ours {
			if err := c.Script("DROP INDEX " + schema.Quote(name)); err != nil {
				return fmt.Errorf("index %s: %w", name, err)
			}
		}
	}
	// REPLACE is twice as fast as UPDATE, but it writes every index, and it would delete other
	// rows to satisfy a unique index. Partial indexes matter little, as they have few rows.
	other, err := c.Row(`SELECT count(*) FROM pragma_index_list(?) WHERE origin <> 'pk' AND ("unique" OR NOT partial)`, t.Name)
	if err == nil && other[0].Int > 0 {
		t.Replace = ""
	}
	return err
}
