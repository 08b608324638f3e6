// Package schema describes tables: their columns, the ids that records use for
// tables and columns, and the rules for what is refused. It contains only data.
//
// The subpackages turn schema files into replicated definitions. Package internal/engine/store/ddl
// applies those to a node's database.
//
//	sqlfile       parses schema files into tables
//	schemarecord  represents the definition of a table as one replicated record
//	schemaplan    computes which definitions a load of schema files changes, and refuses unsafe changes
package schema

import (
	"slices"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
)

// Column is a stored column.
type Column struct {
	Name    string       // in lower case (ASCII only), because SQLite ignores case in names
	Spelled string       // the name as declared; empty if equal to Name
	Type    string       // upper case, as declared
	NotNull bool         // ignored for key columns, which are never NULL
	Default record.Value // constant default, as the column stores it; NULL if there is none or it is an expression
	Expr    string       // default expression; only the writing node evaluates it, and the result replicates; empty for none
	Collate string       // in upper case; empty means BINARY, which key columns require
	ID      record.ColumnID
}

// Absent returns the value of c in a row whose record has no cell for c.
func (c Column) Absent() record.Value { return c.Default }

// Missing returns the value that c shows for a record without a cell for c: the
// default, or the zero value of the type if the default is NULL and c is NOT
// NULL.
func (c Column) Missing(strict bool) record.Value {
	v := c.Absent()
	if v.Type != record.Null || !c.NotNull {
		return v
	}
	switch (Table{Strict: strict}).Affinity(c.Type) {
	case AffinityText:
		return record.Of("")
	case AffinityBlob:
		return record.Of([]byte{})
	case AffinityReal:
		return record.Of(0.0)
	}
	return record.Of(0)
}

// Generated is a generated column. Each node computes it, so it has no cells
// and no id.
type Generated struct {
	Name    string // lower case
	Spelled string // the name as declared; empty if equal to Name
	Type    string // upper case, as declared
	Expr    string // expression as written, without parentheses and comments
	Stored  bool
	NotNull bool
	Collate string // in upper case; empty means BINARY
}

// Check is a CHECK constraint of a column or table.
type Check struct {
	Name string // name of its CONSTRAINT without quotes; empty for none
	Expr string // expression as written, without parentheses and comments
}

// Checks returns constraints without names.
func Checks(exprs ...string) []Check {
	var out []Check
	for _, e := range exprs {
		out = append(out, Check{Expr: e})
	}
	return out
}

// Index is an additional index. It is never unique.
type Index struct {
	Name    string // in lower case; unique in the database
	Spelled string // the name as declared; empty if equal to Name
	Terms   string // indexed terms as written, without parentheses and comments
	Where   string // condition of a partial index; empty for none
}

// Table is one table. Its rows have the key columns in key order, followed by
// the other stored columns in declared order.
type Table struct {
	Name         string // in lower case (ASCII only)
	Spelled      string // the name as declared; empty if equal to Name
	Kind         record.Kind
	Key          []Column    // in an owned table, the first one is the owner
	Columns      []Column    // the stored columns that are not in the key
	Generated    []Generated // columns without cells
	Order        []string    // names of all columns in the order of SELECT *; nil: key, columns, generated
	RankBy       []string    // in a ranked table: the columns that decide between records; all are NOT NULL
	Evicts       bool        // in a ranked table: a row (node, boot, …) removes the owned rows of that node up to that boot
	Checks       []Check
	Indexes      []Index
	Strict       bool
	WithoutRowID bool     // as declared; replicated tables are always created WITHOUT ROWID
	Local        []string // in a local table (kind zero): the CREATE TABLE and CREATE INDEX statements, as written
	NoFile       bool     // in a node's record of its loads: an earlier load had the table, and the last one did not
	ID           record.TableID
}

// MaxTables limits the tables that users define.
const MaxTables = 500

// WithIDs returns t with the ids that result from its name, kind and columns.
func (t Table) WithIDs() Table { return t.WithID(t.Identity(0)) }

// Identity returns the id that results from the name, kind and key of t. number
// is zero, except for tables that a release with data format 5 or older has
// dropped and created again.
func (t Table) Identity(number uint64) record.TableID {
	key := make([]record.KeyColumn, len(t.Key))
	for i, c := range t.Key {
		key[i] = record.KeyColumn{Name: c.Name, Type: c.Type}
	}
	return record.NewTableID(t.Name, t.Kind, key, number)
}

// WithID returns t with a given id, and with the column ids that result from
// it.
func (t Table) WithID(id record.TableID) Table {
	t.ID, t.Key, t.Columns = id, slices.Clone(t.Key), slices.Clone(t.Columns)
	for _, cols := range [][]Column{t.Key, t.Columns} {
		for i := range cols {
			cols[i].ID = cols[i].Identity(id, 0)
		}
	}
	return t
}

// Identity returns the id that results from the column's table, name, type and
// default. number is as in [Table.Identity].
func (c Column) Identity(table record.TableID, number uint64) record.ColumnID {
	def, expr := c.Default, c.Expr != ""
	if expr {
		def = record.Of(c.Expr)
	}
	return record.NewColumnID(table, c.Name, c.Type, def, expr, number)
}

// Width returns the number of values in a row of t.
func (t Table) Width() int { return len(t.Key) + len(t.Columns) }

// Names returns the column names in row order.
func (t Table) Names() []string {
	var out []string
	for _, c := range slices.Concat(t.Key, t.Columns) {
		out = append(out, c.Name)
	}
	return out
}

// SameRows reports whether rows of t and u have the same columns in the same
// order, compared by id and name.
func (t Table) SameRows(u Table) bool {
	same := func(a, b Column) bool { return a.ID == b.ID && a.Name == b.Name }
	return t.ID == u.ID && slices.EqualFunc(t.Key, u.Key, same) && slices.EqualFunc(t.Columns, u.Columns, same)
}

// Index returns the position of a column in a row, or -1.
func (t Table) Index(name string) int {
	for i := range t.Key {
		if t.Key[i].Name == name {
			return i
		}
	}
	for i := range t.Columns {
		if t.Columns[i].Name == name {
			return len(t.Key) + i
		}
	}
	return -1
}

// ColumnOrder returns the names of all columns in the order of SELECT *.
func (t Table) ColumnOrder() []string {
	out := t.Names()
	for _, g := range t.Generated {
		out = append(out, g.Name)
	}
	if len(t.Order) == len(out) {
		return t.Order
	}
	return out
}

// Normal returns t without Order if that is the default order.
func (t Table) Normal() Table {
	plain := t
	if plain.Order = nil; slices.Equal(plain.ColumnOrder(), t.Order) {
		return plain
	}
	return t
}

// IntegerKey reports whether SQLite would treat the key as a rowid: it would
// accept only integers, and choose a missing one. That is so for a single key
// column of type INTEGER in a table that is not declared WITHOUT ROWID.
func (t Table) IntegerKey() bool {
	return len(t.Key) == 1 && t.Key[0].Type == "INTEGER" && !t.WithoutRowID
}
