package sqlite

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/schema"
	"github.com/firebreak-dev/firebreak/internal/engine/schema/schemarecord"
	"github.com/firebreak-dev/firebreak/internal/engine/schema/sqlfile"
	"github.com/firebreak-dev/firebreak/internal/engine/store/dbfile"
	"github.com/firebreak-dev/firebreak/internal/engine/store/layout"
)

// In format 5, every table, column, generated column and index of users was a row of _fb_schema.
// Its number was even if the part existed, and odd if it was dropped. A table or column that was
// dropped and created again got a new id.

var schemaTable5 = record.NewTableID("_fb_schema", record.Ranked, []record.KeyColumn{{Name: "what", Type: "TEXT"}, {Name: "parent", Type: "INTEGER"}, {Name: "name", Type: "TEXT"}, {Name: "base", Type: "INTEGER"}}, 0)

// part5 is a row of _fb_schema.
type part5 struct {
	schemarecord.Change
	parent record.TableID // table of a part; zero if this is a table
	table  schema.Table   // the table with its key, or only the part
	places []int          // positions of the columns in the table
	from   stored         // changeset that wrote the row
}

// rest5 reads values that were written one after the other.
type rest5 struct {
	data string
	err  error
}

func (r *rest5) next() (v record.Value) {
	if r.err == nil {
		v, r.data, r.err = record.CutValue(r.data)
	}
	return v
}

func (r *rest5) text() string { return r.next().Data }
func (r *rest5) flag() bool   { return r.next().Int != 0 }

func (r *rest5) each(fn func()) {
	n := r.next().Int
	if n > int64(len(r.data)) {
		r.err = errors.New("the data is truncated")
	}
	for ; n > 0 && r.err == nil; n-- {
		fn()
	}
}

func (r *rest5) column() schema.Column {
	return schema.Column{Name: r.text(), Spelled: r.text(), Type: r.text(), NotNull: r.flag(), Default: r.next(), Expr: r.text(), Collate: r.text()}
}

func (r *rest5) generated() schema.Generated {
	return schema.Generated{Name: r.text(), Spelled: r.text(), Type: r.text(), Expr: r.text(), Stored: r.flag(), NotNull: r.flag(), Collate: r.text()}
}

func (r *rest5) index() schema.Index {
	return schema.Index{Name: r.text(), Spelled: r.text(), Terms: r.text(), Where: r.text()}
}

// part reads a part of the table with the name t.
func (r *rest5) part(what schemarecord.What) (t schema.Table, places []int) {
	place := func() { places = append(places, int(r.next().Int)) }
	switch what {
	case schemarecord.Table:
		t.Name, t.Spelled, t.Kind, t.Strict, t.WithoutRowID = r.text(), r.text(), record.Kind(r.next().Int), r.flag(), r.flag()
		r.each(func() { place(); t.Key = append(t.Key, r.column()) })
		r.each(func() { t.Checks = append(t.Checks, schema.Check{Name: r.text(), Expr: r.text()}) })
	case schemarecord.Column:
		place()
		t.Columns = []schema.Column{r.column()}
	case schemarecord.Generated:
		place()
		t.Generated = []schema.Generated{r.generated()}
	case schemarecord.Index:
		t.Indexes = []schema.Index{r.index()}
	}
	return t, places
}

// tables reads a list of tables.
func (r *rest5) tables() (out []schema.Table) {
	columns := func() (out []schema.Column) {
		r.each(func() {
			id := record.ColumnID(r.next().Int)
			c := r.column()
			c.ID = id
			out = append(out, c)
		})
		return out
	}
	texts := func() (out []string) {
		r.each(func() { out = append(out, r.text()) })
		return out
	}
	for r.data != "" && r.err == nil {
		t := schema.Table{Name: r.text(), Spelled: r.text(), Kind: record.Kind(r.next().Int), ID: record.TableID(r.next().Int), Strict: r.flag(), WithoutRowID: r.flag()}
		t.Key, t.Columns = columns(), columns()
		r.each(func() { t.Generated = append(t.Generated, r.generated()) })
		t.Order = texts()
		r.each(func() { t.Checks = append(t.Checks, schema.Check{Name: r.text(), Expr: r.text()}) })
		r.each(func() { t.Indexes = append(t.Indexes, r.index()) })
		if t.Local = texts(); t.Kind == record.Ranked {
			t.RankBy, t.Evicts = texts(), r.flag()
		}
		out = append(out, t)
	}
	return out
}

// kept reads the tables that were saved under a name, and saves them in the current format.
func (u *upgrade) kept(name string) ([]schema.Table, error) {
	row, err := u.c.Row(sqlKept, name)
	if err != nil || row == nil {
		return nil, err
	}
	r := rest5{data: row[0].Data}
	tables := r.tables()
	if r.err != nil {
		return nil, fmt.Errorf("%w: read its table list: %w", ErrDamaged, r.err)
	}
	return tables, writeTables(u.c, name, tables)
}

// parts reads all definitions.
func (u *upgrade) parts() (out []part5, err error) {
	there, err := dbfile.Columns(u.c, "_fb_schema")
	if err != nil || len(there) == 0 {
		return nil, err
	}
	sql := `SELECT what, parent, t.name, number, who, body, w.node, _fb_w, _fb_v, _fb_wall FROM _fb_schema t
		JOIN _fb_rows__fb_schema USING (what, parent, name, base) JOIN _fb_writers w ON w.id = _fb_w ORDER BY _fb_wall, _fb_w, _fb_v, what, name, base`
	err = u.c.Rows(u.ctx, sql, nil, func(row []record.Value) error {
		p := part5{parent: record.TableID(row[1].Int), from: stored{incarnation: row[7].Int, sequence: record.Sequence(row[8].Int), wall: row[9].Int}}
		p.Change = schemarecord.Change{
			What: schemarecord.What(row[0].Data), Name: row[2].Data, Number: uint64(row[3].Int), Who: row[4].Data, Node: record.Node(row[6].Data), At: row[9].Int,
		}
		r := rest5{data: row[5].Data}
		if p.table, p.places = r.part(p.What); r.err != nil {
			return fmt.Errorf("%w: the definition of %s %s: %w", ErrDamaged, p.What, p.Name, r.err)
		}
		if p.What == schemarecord.Table {
			p.table.ID = p.table.Identity(p.Number &^ 1)
		}
		out = append(out, p)
		return nil
	})
	return out, err
}

// definitions writes one definition for each table, from its parts. Nodes that had the same parts
// write the same definitions.
func (u *upgrade) definitions() error {
	parts, err := u.parts()
	if err != nil {
		return err
	}
	t := layout.NewTable(schemarecord.TableOf())
	if err := u.c.Script(t.SQL() + ";" + t.DDL()[0]); err != nil {
		return err
	}
	highest := map[string]uint64{}
	slices.SortStableFunc(parts, func(a, b part5) int { return -cmp.Compare(a.table.ID, b.table.ID) }) // of tables with the same name, the one with the lowest id was in effect
	for _, top := range parts {
		if top.What != schemarecord.Table {
			continue
		}
		for n := uint64(0); n <= top.Number; n += 2 {
			d, from := assemble5(top, top.table.Identity(n), parts)
			d.Dropped = n+1 <= top.Number
			if !d.Dropped {
				d.Number = max(d.Number, highest[d.Table.Name]+1)
				highest[d.Table.Name] = d.Number
			}
			if err := u.define(t, d, from); err != nil {
				return err
			}
		}
	}
	return u.c.Script(`DROP TABLE IF EXISTS _fb_schema; DROP TABLE IF EXISTS _fb_rows__fb_schema`)
}

// assemble5 makes the definition of a table from its parts. From is the changeset that wrote the
// latest part.
func assemble5(top part5, id record.TableID, parts []part5) (d schemarecord.Definition, from stored) {
	t := top.table
	t.ID, from = id, top.from
	d = schemarecord.Definition{Number: 2 + top.Number, Made: top.At, Changes: []schemarecord.Change{top.Change}, Again: map[record.ColumnID]record.ColumnID{}}
	place := map[string]int{}
	for i, k := range t.Key {
		place[k.Name] = top.places[i]
	}
	mine := slices.DeleteFunc(slices.Clone(parts), func(p part5) bool { return p.What == schemarecord.Table || p.parent != id })
	rank := func(p part5) uint64 { // of columns with the same name, the one with the lowest id was in effect
		if p.What == schemarecord.Column {
			return uint64(p.table.Columns[0].Identity(id, p.Number&^1))
		}
		return 0
	}
	slices.SortStableFunc(mine, func(a, b part5) int { return cmp.Or(cmp.Compare(a.What, b.What), cmp.Compare(rank(a), rank(b))) })
	for _, p := range mine {
		only := p.table
		only.Name, only.Key = t.Name, t.Key
		p.SQL = schemarecord.PartsOf(only)[1].SQL
		d.Number += 1 + p.Number
		if p.At >= d.Made {
			d.Made, from = p.At, p.from
		}
		_, taken := place[p.Name]
		if p.What == schemarecord.Column && p.Number > 1 {
			d.Again[only.Columns[0].Identity(id, 0)] = only.Columns[0].Identity(id, p.Number&^1)
		}
		if there := p.Exists() && !(taken && p.What != schemarecord.Index); there {
			t.Columns, t.Generated, t.Indexes = append(t.Columns, only.Columns...), append(t.Generated, only.Generated...), append(t.Indexes, only.Indexes...)
			if p.What != schemarecord.Index {
				place[p.Name] = p.places[0]
			}
		} else {
			p.Number |= 1
		}
		d.Changes = append(d.Changes, p.Change)
	}
	t.Order = t.ColumnOrder()
	slices.SortStableFunc(t.Order, func(a, b string) int { return cmp.Compare(place[a], place[b]) })
	at := func(name string) int { return slices.Index(t.Order, name) }
	slices.SortFunc(t.Columns, func(a, b schema.Column) int { return cmp.Compare(at(a.Name), at(b.Name)) })
	slices.SortFunc(t.Generated, func(a, b schema.Generated) int { return cmp.Compare(at(a.Name), at(b.Name)) })
	d.Table = t
	return d, from
}

// define writes a definition. It leaves out parts that SQLite refuses, as they were not in effect.
func (u *upgrade) define(t *layout.Table, d schemarecord.Definition, from stored) error {
	row := d.Row()
	for _, without := range []func(){
		func() {},
		func() { d.Table.Indexes = nil },
		func() { d.Table.Generated, d.Table.Order = nil, nil },
		func() { d.Table.Checks = nil },
	} {
		without()
		row = d.Row()
		if _, err := schemarecord.Read(row, sqlfile.ParseSQL); err == nil && len(row[4].Data) <= schemarecord.MaxBody {
			break
		}
	}
	r, err := t.Encode(row, "")
	if err != nil {
		return err
	}
	from.order = r.Order
	var side dbfile.Batch
	addMetadata(&side, &from, row[:1])
	_, _, err = u.c.Many(t.PutMetadata, &side)
	return errors.Join(err, u.c.Write(t.Insert, row))
}
