package sim

import (
	"slices"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/schema"
)

// The tables of every cluster: one of each kind, and one that nodes with an older schema do
// not have.
const (
	owned  = "things"
	shared = "notes"
	ranked = "marks"
	late   = "late"
)

// poison is the lowest value that the constraint of some nodes refuses.
const poison = 1 << 40

func text(name string) schema.Column { return schema.Column{Name: name, Type: "TEXT", NotNull: true} }

func number(name string) schema.Column {
	return schema.Column{Name: name, Type: "INTEGER", NotNull: true, Default: record.Of(0)}
}

func tables() []schema.Table {
	val := []schema.Column{number("val")}
	return []schema.Table{
		schema.Table{Name: owned, Kind: record.Owned, Key: []schema.Column{text("owner"), text("id")}, Columns: val}.WithIDs(),
		schema.Table{Name: shared, Kind: record.Shared, Key: []schema.Column{text("id")}, Columns: val}.WithIDs(),
		schema.Table{Name: ranked, Kind: record.Ranked, Key: []schema.Column{text("id")}, Columns: []schema.Column{number("num"), number("val")}, RankBy: []string{"num"}}.WithIDs(),
		schema.Table{Name: late, Kind: record.Shared, Key: []schema.Column{text("id")}, Columns: val}.WithIDs(),
	}
}

// definition says which of the optional parts the tables have.
type definition struct {
	sized   bool // the column size, in two tables
	lacking bool // the table late is dropped
}

// size is the optional column.
var size = number("size")

func (d definition) sizes(table string) bool { return d.sized && (table == owned || table == shared) }

// cells returns the columns of a row beside its key.
func (d definition) cells(table string, val int) []record.Value {
	if d.sizes(table) {
		return []record.Value{record.Of(val % 100), record.Of(val)}
	}
	return []record.Value{record.Of(val)}
}

// of returns those of the tables that exist under the definition, with their columns.
func (d definition) of(tables []schema.Table) (out []schema.Table) {
	for _, t := range tables {
		if d.sizes(t.Name) {
			t.Columns = slices.Concat([]schema.Column{size}, t.Columns)
			t = t.WithIDs()
		}
		if t.Name != late || !d.lacking {
			out = append(out, t)
		}
	}
	return out
}

// define changes the tables of one node.
func (p *process) define(to definition) {
	for _, r := range p.shards {
		if r.definition == to {
			continue
		}
		if r.definition = to; !p.Up() {
			continue
		}
		if slices.ContainsFunc(p.fleet.of(p.Cluster), func(o *process) bool { return p.lacks(o) && o.shards[0].definition != to }) {
			p.fleet.hit(HitRedefined)
		}
		r.defineTables()
	}
}

// defineTables gives the store its tables again. It then judges again what it withholds.
func (r *replica) defineTables() {
	must(r.Store.(interface{ Define([]schema.Table) error }).Define(r.of(r.history.tables)))
	r.Changed("defines")
}
