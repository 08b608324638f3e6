// Package layout maps replicated tables to tables of SQLite: the statements that the engine runs
// on each, and the conversion between records and rows.
package layout

import (
	"fmt"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/schema"
)

// MaxNode is the longest name of a node, in bytes.
const MaxNode = 63

// Table is a table with the statements that the engine runs on it. Kind zero stands for a local
// table, which has no metadata.
type Table struct {
	schema.Table
	User   bool // defined by users, with definitions that replicate
	Hidden bool // it was dropped, or another table has its name: records are kept and not shown
	Former bool // only in an earlier configuration: records are kept and passed on, and this node writes none
	Engine bool // internal: users cannot write it, and its changes are not in the feed

	Metadata    string            // name of the table with its metadata, quoted
	Stored      []Column          // columns beyond the key, by id
	Keys        []schema.Affinity // affinities of the key columns
	RankAt      []int             // indexes of the rank columns in a row
	HasMetadata atomic.Bool       // an owned table has rows in its metadata table

	GetRow          string // SELECT of a row by key
	GetMetadata     string // SELECT of the metadata by key
	GetWithMetadata string // SELECT of metadata and row by key; no result if there is no row
	Insert          string // arguments: row
	Update          string // arguments: columns, key
	Remove          string // arguments: key
	PutMetadata     string // arguments: metadata, key
	RemoveMetadata  string // arguments: key
	Upsert          string // arguments: row
	Replace         string // arguments: row; empty if indexes make it slower than an update
	UpdateUnindexed string // arguments: columns without an index, key; empty if all or none have one

	indexedAt, unindexedAt []int // indexes in a row of the columns with and without an index
}

// Columns of the metadata beside a shared or ranked row: number of the incarnation and sequence of
// the changeset that wrote it, its wall time, the rank, when the tombstone arrived (zero for a
// row), and cells that the row does not show. Beside an owned row there are only such cells, as
// the position of its node says the rest.
const (
	metadataColumns = `_fb_w, _fb_v, _fb_wall, _fb_ord, _fb_del, _fb_more`
	ownedColumns    = `_fb_more`
)

// Indexes in a row that begins with metadataColumns.
const (
	MetaIncarnation = iota
	MetaSequence
	MetaWall
	MetaOrder
	MetaDeleted
	MetaMore
	MetaWidth
)

// MetadataColumns returns the columns of t's metadata.
func (t *Table) MetadataColumns() string {
	if t.Kind == record.Owned {
		return ownedColumns
	}
	return metadataColumns
}

// NewTable prepares the statements for a table.
func NewTable(s schema.Table) *Table {
	t := &Table{Table: s, Metadata: schema.Quote("_fb_rows_" + s.Name), Stored: columnsOf(s)}
	for _, k := range s.Key {
		t.Keys = append(t.Keys, s.Affinity(k.Type))
	}
	for _, n := range s.RankBy {
		t.RankAt = append(t.RankAt, s.Index(n))
	}
	name, cols := schema.Quote(s.Name), QuoteAll(s.Names())
	key, rest := cols[:len(s.Key)], cols[len(s.Key):]
	where := Equal(key, "", " AND ")
	t.GetRow = fmt.Sprintf("SELECT %s FROM %s WHERE %s", List(cols), name, where)
	t.Insert = fmt.Sprintf("INSERT INTO %s (%s) VALUES (%s)", name, List(cols), Placeholders(len(cols)))
	t.Upsert = upsertSQL(s)
	t.Replace = fmt.Sprintf("INSERT OR REPLACE INTO %s (%s) VALUES (%s)", name, List(cols), Placeholders(len(cols)))
	t.Remove = fmt.Sprintf("DELETE FROM %s WHERE %s", name, where)
	if len(rest) > 0 {
		t.Update = fmt.Sprintf("UPDATE %s SET %s WHERE %s", name, Equal(rest, "", ", "), where)
	}
	if s.Kind == 0 {
		return t
	}
	t.addUpdateUnindexed()
	t.GetMetadata = fmt.Sprintf("SELECT %s FROM %s WHERE %s", t.MetadataColumns(), t.Metadata, where)
	t.GetWithMetadata = t.Scan(len(key), true)
	width := strings.Count(t.MetadataColumns(), ",") + 1
	t.PutMetadata = fmt.Sprintf("INSERT OR REPLACE INTO %s (%s, %s) VALUES (%s)", t.Metadata, t.MetadataColumns(), List(key), Placeholders(width+len(key)))
	t.RemoveMetadata = fmt.Sprintf("DELETE FROM %s WHERE %s", t.Metadata, where)
	return t
}

// FitsKey refuses a key that SQLite would refuse because of the type of an INTEGER PRIMARY KEY.
func (t *Table) FitsKey(key []record.Value) error {
	if len(key) == 1 && key[0].Type != record.Integer && t.IntegerKey() {
		return fmt.Errorf("table %s: key %v is not an integer: datatype mismatch", t.Name, key[0])
	}
	return nil
}

// Scan returns a SELECT of the rows whose first n key columns are given, in the order of the key.
// If side is set, the metadata of a shared or ranked row comes before its columns.
func (t *Table) Scan(n int, side bool) string {
	cols := QuoteAll(t.Names())
	key := cols[:len(t.Key)]
	if !side || t.Kind == record.Owned {
		return fmt.Sprintf("SELECT %s FROM %s%s ORDER BY %s", List(cols), schema.Quote(t.Name), whereKey(key[:n], ""), List(key))
	}
	return fmt.Sprintf("SELECT %s, %s FROM %s t CROSS JOIN %s r ON %s%s ORDER BY %s", metadataColumns, List(Prefix("t.", cols)),
		schema.Quote(t.Name), t.Metadata, SameKey(key, "t.", "r."), whereKey(key[:n], "t."), List(Prefix("t.", key)))
}

func whereKey(key []string, p string) string {
	if len(key) == 0 {
		return ""
	}
	return " WHERE " + Equal(key, p, " AND ")
}

// DDL returns the statements that create the metadata table, and the triggers that capture changes
// by SQL. The triggers call functions that only the engine's writing connection has, so other
// programs cannot write the table.
func (t *Table) DDL() []string {
	name := schema.Quote(t.Name)
	keyDefs := make([]string, len(t.Key))
	keys := make([]string, len(t.Key))
	for i, k := range t.Key {
		keys[i] = schema.Quote(k.Name)
		keyDefs[i] = keys[i] + " " + k.Type + " NOT NULL"
		if t.Strict && k.Type == "ANY" {
			keyDefs[i] = keys[i] + " NOT NULL" // outside of STRICT tables, a column of type ANY would turn text into numbers
		}
	}
	side := `_fb_more BLOB NOT NULL`
	if t.Kind != record.Owned {
		side = `_fb_w INTEGER NOT NULL, _fb_v INTEGER NOT NULL, _fb_wall INTEGER NOT NULL, _fb_ord BLOB, _fb_del INTEGER NOT NULL, _fb_more BLOB`
	}
	out := []string{fmt.Sprintf(`CREATE TABLE IF NOT EXISTS %s (%s, %s, PRIMARY KEY (%s)) WITHOUT ROWID`, t.Metadata, strings.Join(keyDefs, ", "), side, List(keys))}
	cols := QuoteAll(t.Names())
	old, key := List(Prefix("OLD.", cols)), List(Prefix("NEW.", keys))
	lit := "'" + strings.ReplaceAll(t.Name, "'", "''") + "'"
	for _, tr := range [][3]string{
		{"insert", "INSERT", key}, {"update", "UPDATE", old + ", " + key}, {"delete", "DELETE", old},
	} {
		out = append(out, fmt.Sprintf("CREATE TRIGGER IF NOT EXISTS %s AFTER %s ON %s WHEN _fb_capture() BEGIN SELECT _fb_touch(%s, '%s', %s); END",
			schema.Quote("_fb_on_"+tr[0]+"_"+t.Name), tr[1], name, lit, tr[0], tr[2]))
	}
	return out
}

// Internal reports whether users neither see t nor get its changes.
func (t *Table) Internal() bool { return t.Engine || t.Hidden }

// QuoteAll quotes names.
func QuoteAll(names []string) []string {
	out := make([]string, len(names))
	for i, n := range names {
		out[i] = schema.Quote(n)
	}
	return out
}

// List joins names by commas.
func List(names []string) string { return strings.Join(names, ", ") }

// Placeholders returns n question marks, separated by commas.
func Placeholders(n int) string { return strings.Join(slices.Repeat([]string{"?"}, n), ", ") }

// Prefix puts p before each name.
func Prefix(p string, names []string) []string {
	out := make([]string, len(names))
	for i, n := range names {
		out[i] = p + n
	}
	return out
}

// Equal returns "name = ?" for each name, with p before the name, joined by sep.
func Equal(names []string, p, sep string) string {
	out := make([]string, len(names))
	for i, n := range names {
		out[i] = p + n + " = ?"
	}
	return strings.Join(out, sep)
}

// SameKey returns the condition that two rows have the same key. A and b go before the names of
// their columns.
func SameKey(key []string, a, b string) string {
	out := make([]string, len(key))
	for i, k := range key {
		out[i] = a + k + " = " + b + k
	}
	return strings.Join(out, " AND ")
}

// upsertSQL returns the statement that writes a whole row. If the row exists, columns that s does
// not know stay as they are.
func upsertSQL(s schema.Table) string {
	cols := QuoteAll(s.Names())
	sql := fmt.Sprintf("INSERT INTO %s (%s) VALUES (%s) ON CONFLICT (%s) DO ", schema.Quote(s.Name), List(cols), Placeholders(len(cols)), List(cols[:len(s.Key)]))
	rest := slices.Clone(cols[len(s.Key):])
	if len(rest) == 0 {
		return sql + "NOTHING"
	}
	for i, c := range rest {
		rest[i] = c + " = excluded." + c
	}
	return sql + "UPDATE SET " + List(rest)
}
