// Package schemarecord represents the schema as data: the definition of each
// table is one record, which replicates like any other row.
//
// A definition contains the whole table: its kind, columns, CHECKs and indexes,
// as the text of a schema file. Its number is higher than that of every earlier
// definition for the same table name. Of two definitions of one table, the one
// with the higher number wins as a whole; if the numbers are equal, the one
// that was created first. So nodes that have received the same definitions have
// the same tables, in whatever order the definitions arrived. [Set.Overruled]
// tells what the losing definition had changed.
//
// When a table is dropped, its definition and its rows are kept, and so are the
// values of dropped columns. The ids of tables and columns are derived from
// their names, types and defaults. So a table or column that is created again
// with the same definition has its old rows and values.
//
// Text from another node is never run as SQL. [Read] parses it like a schema
// file, and package schema generates new statements from the result.
package schemarecord

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/schema"
)

// Definition is the definition of one table.
type Definition struct {
	Table   schema.Table // the table, or what it was before it was dropped; with ids
	Number  uint64
	Dropped bool
	Made    int64    // creation time in Unix milliseconds, by the clock of the node that wrote it
	Changes []Change // the last change of each part, oldest first

	// Again is for columns that a release with data format 5 or older has dropped
	// and created again. It maps the id that the column would get today to the id
	// that it has.
	Again map[record.ColumnID]record.ColumnID
}

// Change is the last change of one part of a table.
type Change struct {
	What   What        `json:"what"`
	Name   string      `json:"name"`
	Number uint64      `json:"number"`        // even: the part exists; odd: it was dropped
	SQL    string      `json:"sql,omitempty"` // of a dropped part; for existing parts the table has it
	Who    string      `json:"who,omitempty"` // user who made the change
	Node   record.Node `json:"node"`          // node that wrote the change
	At     int64       `json:"at"`            // Unix milliseconds, by the clock of that node
}

// Exists reports whether the part exists after the change.
func (c Change) Exists() bool { return c.Number%2 == 0 }

// WithTable returns d with t as its table, which is not dropped. The table keeps
// its id.
func (d Definition) WithTable(t schema.Table) Definition {
	before := d.parts()
	after := PartsOf(t)
	for _, p := range before {
		if !slices.ContainsFunc(after, p.sameName) {
			d.recordChange(p, false)
		}
	}
	for _, p := range after {
		if !slices.Contains(before, p) {
			d.recordChange(p, true)
		}
	}
	d.Dropped = false
	return d.setTable(t)
}

// parts returns the parts that exist. A dropped table keeps its columns and indexes.
func (d Definition) parts() []Part {
	switch {
	case d.Table.ID == 0:
		return nil
	case d.Dropped:
		return PartsOf(d.Table)[1:]
	}
	return PartsOf(d.Table)
}

// Drop returns d with its table dropped.
func (d Definition) Drop() Definition {
	d.recordChange(PartsOf(d.Table)[0], false)
	d.Dropped = true
	return d
}

// setTable returns d with t as its table, and sets the ids.
func (d Definition) setTable(t schema.Table) Definition {
	id := d.Table.ID
	if id == 0 {
		id = t.Identity(0)
	}
	d.Table = t.Normal().WithID(id)
	for i, c := range d.Table.Columns {
		if id, ok := d.Again[c.ID]; ok {
			d.Table.Columns[i].ID = id
		}
	}
	return d
}

// maxChanges limits the changes that a definition remembers.
const maxChanges = 500

// recordChange records the change of a part. there is true if the part exists
// after the change.
func (d *Definition) recordChange(p Part, there bool) {
	c := Change{What: p.What, Name: p.Name, SQL: p.SQL}
	if was := d.Last(p); was != nil {
		c.Number = was.Number + 1
	}
	if c.Exists() != there {
		c.Number++
	}
	d.Changes = slices.DeleteFunc(slices.Clone(d.Changes), func(c Change) bool { return c.What == p.What && c.Name == p.Name })
	d.Changes = append(d.Changes, c)
	if len(d.Changes) > maxChanges {
		d.Changes = d.Changes[1:]
	}
}

// Last returns the last change of a part, or nil if none is remembered.
func (d Definition) Last(p Part) *Change {
	i := slices.IndexFunc(d.Changes, func(c Change) bool { return c.What == p.What && c.Name == p.Name })
	if i < 0 {
		return nil
	}
	return &d.Changes[i]
}

// TableName is the name of the engine's table of definitions. It replicates and
// heals like a user's table, but users cannot write it, and lists of tables
// omit it.
const TableName = "_fb_tables"

// TableOf returns the schema of the table of definitions.
func TableOf() schema.Table {
	col := func(name, typ string) schema.Column { return schema.Column{Name: name, Type: typ, NotNull: true} }
	return schema.Table{
		Name: TableName, Kind: record.Ranked,
		Key:     []schema.Column{col("id", "INTEGER")},
		Columns: []schema.Column{col("name", "TEXT"), col("number", "INTEGER"), col("low", "BLOB"), col("body", "TEXT")},
		RankBy:  []string{"number", "low"},
	}.WithIDs()
}

// body is the JSON in the last column.
type body struct {
	SQL     string                              `json:"sql"`
	Dropped bool                                `json:"dropped,omitempty"`
	Made    int64                               `json:"made"`
	Changes []Change                            `json:"changes,omitempty"`
	Again   map[record.ColumnID]record.ColumnID `json:"again,omitempty"`
}

// MaxBody limits the size of a definition in bytes, because a row travels as
// one record.
const MaxBody = record.MaxRow - 1024

// Row converts d to a row. If the changes do not fit, it omits the oldest.
func (d Definition) Row() []record.Value {
	b := body{d.Table.Source(), d.Dropped, d.Made, slices.Clone(d.Changes), d.Again}
	for i := range b.Changes {
		if b.Changes[i].Exists() {
			b.Changes[i].SQL = ""
		}
	}
	text := b.text()
	for len(text) > MaxBody && len(b.Changes) > 0 {
		b.Changes = b.Changes[(len(b.Changes)+9)/10:]
		text = b.text()
	}
	return []record.Value{
		record.Of(int64(d.Table.ID)), record.Of(d.Table.Name), record.Of(int64(d.Number)), record.Of(rankWithinNumber(d.Made, text)), record.Of(string(text)),
	}
}

func (b body) text() []byte {
	var text bytes.Buffer
	w := json.NewEncoder(&text)
	w.SetEscapeHTML(false)
	_ = w.Encode(b) // writing to a buffer cannot fail, and every value of body is valid JSON
	return text.Bytes()
}

// rankWithinNumber orders definitions with equal numbers: the one that was
// created first is the highest.
func rankWithinNumber(made int64, body []byte) []byte {
	sum := sha256.Sum256(body)
	return append(binary.BigEndian.AppendUint64(nil, ^uint64(made)), sum[:8]...)
}

// MaxNumber limits the number of a definition.
const MaxNumber = 1 << 40

// Read parses a row. parse parses the text of a schema file, with the same
// rules as for files of this node. Read validates both the row and the text,
// because they come from other nodes.
func Read(row []record.Value, parse func(sql string) ([]schema.Table, error)) (Definition, error) {
	d, err := read(row, parse)
	if err != nil {
		return d, fmt.Errorf("read table definition: %w", err)
	}
	return d, nil
}

func read(row []record.Value, parse func(sql string) ([]schema.Table, error)) (d Definition, err error) {
	types := []record.Type{record.Integer, record.Text, record.Integer, record.Blob, record.Text}
	if !slices.EqualFunc(row, types, func(v record.Value, t record.Type) bool { return v.Type == t }) {
		return d, errors.New("its fields have the wrong types")
	}
	id, name, number, text := record.TableID(row[0].Int), row[1].Data, row[2].Int, row[4].Data
	var b body
	if err := json.Unmarshal([]byte(text), &b); err != nil {
		return d, err
	}
	if b.Made < 0 || number < 1 || number > MaxNumber || row[3].Data != string(rankWithinNumber(b.Made, []byte(text))) {
		return d, errors.New("its rank, which orders conflicting definitions, does not match its content")
	}
	tables, err := parse(b.SQL)
	if err != nil {
		return d, err
	}
	if len(tables) != 1 || tables[0].Name != name || tables[0].Kind != record.Owned && tables[0].Kind != record.Shared {
		return d, fmt.Errorf("its SQL does not define table %s", name)
	}
	if !idMatches(id, tables[0]) {
		return d, fmt.Errorf("its id does not match table %s", name)
	}
	d = Definition{Number: uint64(number), Dropped: b.Dropped, Made: b.Made, Changes: b.Changes, Again: b.Again}
	d.Table.ID = id
	d = d.setTable(tables[0])
	seen := map[record.ColumnID]bool{}
	for _, c := range d.Table.Columns {
		if seen[c.ID] {
			return d, fmt.Errorf("two columns of table %s have the same id", name)
		}
		seen[c.ID] = true
	}
	return d, nil
}

// idMatches reports whether id can belong to t. Releases with data format 5 or
// older gave a table a new id each time that it was dropped and created again,
// at most 500 times.
func idMatches(id record.TableID, t schema.Table) bool {
	for n := uint64(0); n <= 1000; n += 2 {
		if t.Identity(n) == id {
			return true
		}
	}
	return false
}
