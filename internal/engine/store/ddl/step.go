package ddl

import (
	"fmt"
	"slices"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/schema"
	"github.com/firebreak-dev/firebreak/internal/engine/schema/schemaplan"
	"github.com/firebreak-dev/firebreak/internal/engine/schema/schemarecord"
	"github.com/firebreak-dev/firebreak/internal/engine/sqltext"
	"github.com/firebreak-dev/firebreak/internal/engine/store/layout"
)

// Steps that a plan of a load does not have.
const (
	ActHide    schemaplan.Act = "hide table"
	ActShow    schemaplan.Act = "show table"
	ActRebuild schemaplan.Act = "make table anew"
)

// Step is one step from the tables in the file to the tables that are wanted.
type Step struct {
	Act   schemaplan.Act
	Table *layout.Table     // current table; nil to create one
	Want  schema.Table      // wanted table
	Part  schemarecord.Part // column or index to add or drop
}

// id identifies the step for as long as it is necessary.
func (o Step) id() string { return fmt.Sprintf("%s %016x %s", o.Act, uint64(o.Want.ID), o.Part.Name) }

// heavy reports whether a step blocks writes for a time that grows with the number of rows.
func heavy(a schemaplan.Act) bool {
	return a == ActRebuild || a == schemaplan.DropColumn || a == schemaplan.CreateIndex || a == schemaplan.DropIndex
}

// steps returns the steps from the tables in the file to those that are wanted, in an order in
// which they can be done. Some steps appear only after others are done.
func steps(now *layout.TableSet, want schemarecord.Schema, unknown map[record.TableID]bool) []Step {
	var out []Step
	taken := map[string]bool{}
	for _, t := range now.All {
		if !t.User {
			taken[t.Name] = true
			continue
		}
		wanted := slices.ContainsFunc(want.Tables, func(w schema.Table) bool { return w.ID == t.ID })
		if !t.Hidden && !wanted {
			out = append(out, Step{Act: ActHide, Table: t, Want: t.Table})
		}
		if !t.Hidden {
			taken[t.Name] = true
		}
	}
	for _, w := range want.Tables {
		t := now.ByID[w.ID]
		switch {
		case t != nil && !t.Hidden:
			out = append(out, stepsOf(t, w)...)
		case taken[w.Name]: // the table with this name has to be hidden first
		case t == nil:
			out = append(out, Step{Act: schemaplan.CreateTable, Want: w})
		default:
			out = append(out, Step{Act: ActShow, Table: t, Want: w})
		}
	}
	for _, h := range want.Hidden {
		if now.ByID[h.ID] == nil && unknown[h.ID] {
			out = append(out, Step{Act: schemaplan.CreateTable, Want: h})
		}
	}
	return out
}

// stepsOf returns the steps for a table that stays visible. Indexes and generated columns that
// refer to a column are dropped before it, and may be added again later.
func stepsOf(t *layout.Table, w schema.Table) (out []Step) {
	have, want := schemarecord.PartsOf(t.Table), schemarecord.PartsOf(w)
	if MustRemake(t.Table, w) {
		return []Step{{Act: ActRebuild, Table: t, Want: w}}
	}
	var going []string                       // columns to drop, and generated columns that refer to them
	same := func(p schemarecord.Part) bool { // in format 5, a column that was dropped and added again has another id
		i := t.Index(p.Name) - len(t.Key)
		return p.What != schemarecord.Column || !t.Column(t.Columns[i].ID).Dropping && hasColumn(w, t.Columns[i].ID)
	}
	stays := func(p schemarecord.Part) bool { return slices.Contains(want, p) && same(p) && !mentions(p, going) }
	for range have { // repeated, as generated columns may refer to each other
		for _, p := range have[1:] {
			if p.What != schemarecord.Index && !stays(p) && !slices.Contains(going, p.Name) {
				going = append(going, p.Name)
			}
		}
	}
	for _, what := range []schemarecord.What{schemarecord.Index, schemarecord.Generated, schemarecord.Column} {
		if len(out) > 0 {
			break
		}
		for _, p := range have {
			if p.What == what && !stays(p) {
				out = append(out, Step{schemaplan.DropOf[what], t, w, p})
			}
		}
	}
	for _, what := range []schemarecord.What{schemarecord.Column, schemarecord.Generated, schemarecord.Index} {
		waits := false
		for _, p := range want {
			if p.What != what || slices.Contains(have, p) {
				continue
			}
			waits = true
			if !slices.ContainsFunc(have, func(h schemarecord.Part) bool { return h.Name == p.Name }) && !mentions(p, going) {
				out = append(out, Step{schemaplan.AddOf[what], t, w, p})
			}
		}
		if waits {
			break
		}
	}
	return out
}

// hasColumn reports whether t has the column with an id.
func hasColumn(t schema.Table, id record.ColumnID) bool {
	return slices.ContainsFunc(t.Columns, func(c schema.Column) bool { return c.ID == id })
}

// mentions reports whether an index or generated column refers to one of names.
func mentions(p schemarecord.Part, names []string) bool {
	_, text, _ := strings.Cut(p.SQL, "(")
	return p.What != schemarecord.Column && slices.ContainsFunc(names, func(n string) bool { return sqltext.Mentions(text, n) })
}

// addable reports whether SQLite can add a column to a table that has rows.
func addable(c schema.Column) bool {
	return c.Expr == "" && (!c.NotNull || c.Default.Type != record.Null)
}

// MustRemake reports whether two versions of a table differ in something that SQLite cannot alter.
// That happens when nodes create a table differently at the same time, and when a dropped column
// is added again.
func MustRemake(t, w schema.Table) bool {
	if schemarecord.PartsOf(t)[0] != schemarecord.PartsOf(w)[0] {
		return true
	}
	for _, c := range w.Columns {
		i := slices.IndexFunc(t.Columns, func(o schema.Column) bool { return o.ID == c.ID })
		if i < 0 && !addable(c) || i >= 0 && t.Columns[i].SQL() != c.SQL() {
			return true
		}
	}
	return slices.ContainsFunc(w.Generated, func(g schema.Generated) bool { return g.Stored && !slices.Contains(t.Generated, g) })
}
