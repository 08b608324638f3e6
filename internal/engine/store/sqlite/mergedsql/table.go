package mergedsql

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/engine/schema"
	"github.com/firebreak-dev/firebreak/internal/engine/store/dbfile/native"
)

// Table is a table that a statement may read.
type Table struct {
	Name    string
	Columns []Column // one without a name, or with a name that is taken, gets another (name_2)
	Parts   []Part   // each row has a value for each Stored column
}

// Part is the rows of one region, whose name is its label.
type Part = native.Part

// Column is a column of a table. Its affinity affects comparisons, and never converts a value.
type Column struct {
	Name      string
	Affinity  schema.Affinity
	Collation string // NOCASE, RTRIM, or empty for BINARY
	Source    Source
	Hidden    bool // a statement may name the column, but * leaves it out

	Type, Default string // as declared, for the review of a statement
}

// Numeric reports whether a comparison with the column converts text to a number.
func (c Column) Numeric() bool {
	return c.Affinity == schema.AffinityNumeric || c.Affinity == schema.AffinityReal
}

// Source says where the values of a column are.
type Source int

// The sources.
const (
	Stored Source = iota // in the rows
	Label                // in the label of the part
	Absent               // nowhere, because the statement does not need them
)

// RegionColumn returns the column that tells the region of each row of a table.
func RegionColumn(others []Column) Column {
	c := Column{Name: "region", Affinity: schema.AffinityText, Source: Label, Hidden: true}
	for slices.ContainsFunc(others, func(o Column) bool { return schema.Lower(o.Name) == c.Name }) {
		c.Name = "fleet_" + c.Name
	}
	return c
}

// Answers returns the table "rows", which has the regions' answers to a statement. Its first
// column is the region.
func Answers(columns []string, parts []Part) Table {
	stored := untyped(columns)
	return Table{
		Name: "rows", Columns: append([]Column{RegionColumn(stored)}, stored...),
		Parts: slices.SortedFunc(slices.Values(parts), func(a, b Part) int { return cmp.Compare(a.Label, b.Label) }),
	}
}

func untyped(names []string) []Column {
	columns := make([]Column, len(names))
	for i, name := range names {
		columns[i].Name = name
	}
	return columns
}

// sizeOf returns about the bytes of all rows.
func sizeOf(tables []Table) (size int) {
	for _, t := range tables {
		for _, p := range t.Parts {
			size += p.Rows.Size() + p.Rows.Count()
		}
	}
	return size
}

var typeNames = [...]string{schema.AffinityBlob: "BLOB", schema.AffinityText: "TEXT", schema.AffinityNumeric: "NUMERIC", schema.AffinityReal: "REAL"}

func (t Table) toNative(describe bool) native.Table {
	out := native.Table{Name: t.Name, Parts: t.Parts, Describes: describe}
	var definitions []string
	taken := map[string]bool{}
	stored := 0
	for _, c := range t.Columns {
		definition := schema.Quote(uniqueName(c.Name, taken)) + " " + typeNames[c.Affinity]
		if c.Hidden {
			definition += " HIDDEN"
		}
		definitions = append(definitions, definition+" COLLATE "+schema.Quote(cmp.Or(c.Collation, binary)))
		out.Numeric = append(out.Numeric, c.Numeric())
		switch c.Source {
		case Label:
			out.Sources = append(out.Sources, native.Label)
		case Absent:
			out.Sources = append(out.Sources, native.Absent)
		default:
			out.Sources = append(out.Sources, stored)
			stored++
		}
	}
	out.Declaration = "CREATE TABLE t (" + strings.Join(definitions, ", ") + ")"
	return out
}

func uniqueName(wanted string, taken map[string]bool) string {
	wanted = cmp.Or(wanted, "column")
	name := wanted
	for n := 2; taken[schema.Lower(name)]; n++ {
		name = fmt.Sprintf("%s_%d", wanted, n)
	}
	taken[schema.Lower(name)] = true
	return name
}
