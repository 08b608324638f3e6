package schemarecord

import (
	"cmp"
	"slices"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/engine/schema"
)

// What names the kind of a part: a table, a column or an index, for example.
type What string

// The kinds of parts. Table covers the table's own kind, key, CHECKs and
// options.
const (
	Table     What = "table"
	Column    What = "column"
	Generated What = "generated"
	Index     What = "index"
)

// Part is a part of a table with its SQL. Names are normalized, so parts that
// differ only in the case of their names are equal.
type Part struct {
	What      What
	Name, SQL string
}

// sameName reports whether o has the same kind and name as p.
func (p Part) sameName(o Part) bool { return p.What == o.What && p.Name == o.Name }

// PartsOf returns the parts of t: the table itself, then its columns and
// indexes.
func PartsOf(t schema.Table) []Part {
	top := t
	top.Spelled, top.Columns, top.Generated, top.Indexes, top.Order = "", nil, nil, nil, nil
	top.Key = slices.Clone(t.Key)
	for i := range top.Key {
		top.Key[i].Spelled = ""
	}
	out := []Part{{Table, t.Name, strings.TrimSuffix(top.Source(), ";\n")}}
	for _, c := range t.Columns {
		c.Spelled = ""
		out = append(out, Part{Column, c.Name, c.SQL()})
	}
	for _, g := range t.Generated {
		g.Spelled = ""
		out = append(out, Part{Generated, g.Name, g.SQL()})
	}
	for _, x := range t.Indexes {
		x.Spelled = ""
		out = append(out, Part{Index, x.Name, x.SQL(t.Name)})
	}
	return out
}

// Same reports whether two tables have the same parts, in any order.
func Same(a, b schema.Table) bool {
	order := func(t schema.Table) []Part {
		return slices.SortedFunc(slices.Values(PartsOf(t)), func(a, b Part) int {
			return cmp.Or(cmp.Compare(a.What, b.What), cmp.Compare(a.Name, b.Name))
		})
	}
	return slices.Equal(order(a), order(b))
}

// Without returns t without the column or index p.
func (p Part) Without(t schema.Table) schema.Table {
	t.Order = slices.Clone(t.ColumnOrder())
	if p.What == Index {
		t.Indexes = slices.DeleteFunc(slices.Clone(t.Indexes), func(x schema.Index) bool { return x.Name == p.Name })
		return t
	}
	t.Columns = slices.DeleteFunc(slices.Clone(t.Columns), func(c schema.Column) bool { return c.Name == p.Name })
	t.Generated = slices.DeleteFunc(slices.Clone(t.Generated), func(g schema.Generated) bool { return g.Name == p.Name })
	t.Order = slices.DeleteFunc(t.Order, func(name string) bool { return name == p.Name })
	return t
}

// Add returns t with the column or index p of table from. A column becomes the
// last one.
func (p Part) Add(t, from schema.Table) schema.Table {
	t.Order = slices.Clone(t.ColumnOrder())
	for _, x := range from.Indexes {
		if p.What == Index && x.Name == p.Name {
			t.Indexes = append(slices.Clone(t.Indexes), x)
			return t
		}
	}
	for _, c := range from.Columns {
		if c.Name == p.Name {
			t.Columns = append(slices.Clone(t.Columns), c)
		}
	}
	for _, g := range from.Generated {
		if g.Name == p.Name {
			t.Generated = append(slices.Clone(t.Generated), g)
		}
	}
	t.Order = append(t.Order, p.Name)
	return t
}

// AddSQL returns the statement that adds a column or index to a table.
func (p Part) AddSQL(table string) string {
	if p.What == Index {
		return p.SQL
	}
	return "ALTER TABLE " + schema.Quote(table) + " ADD COLUMN " + p.SQL
}

// DropSQL returns the statement that drops a column or index of a table.
func (p Part) DropSQL(table string) string {
	if p.What == Index {
		return "DROP INDEX " + schema.Quote(p.Name)
	}
	return "ALTER TABLE " + schema.Quote(table) + " DROP COLUMN " + schema.Quote(p.Name)
}
