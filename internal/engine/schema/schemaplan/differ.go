package schemaplan

import (
	"fmt"
	"slices"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/schema"
	"github.com/firebreak-dev/firebreak/internal/engine/schema/schemarecord"
	"github.com/firebreak-dev/firebreak/internal/engine/sqltext"
)

// differ computes one plan.
type differ struct {
	Load
	next *schemarecord.Set // Now with the definitions of the plan
	plan Plan
	errs []error
}

func (d *differ) refuse(rule schema.Rule, table, do, why string, args ...any) {
	d.errs = append(d.errs, &schema.Refusal{Rule: rule, Table: table, Why: fmt.Sprintf(why, args...), Remedy: do})
}

func (d *differ) note(table, format string, args ...any) {
	d.plan.Notes = append(d.plan.Notes, Note{table, fmt.Sprintf(format, args...)})
}

// define adds a new definition and its steps to the plan.
func (d *differ) define(def schemarecord.Definition, steps ...Step) {
	def.Number, def.Made = d.next.Next(def.Table.Name), 0
	if def.Number > schemarecord.MaxNumber {
		d.refuse(schema.RuleNumber, def.Table.Name, "use another table name", "its definition has been changed too many times")
		return
	}
	d.next = d.next.With(def)
	d.plan.Define = slices.DeleteFunc(d.plan.Define, func(o schemarecord.Definition) bool { return o.Table.ID == def.Table.ID })
	d.plan.Define = append(d.plan.Define, def)
	d.plan.Steps = append(d.plan.Steps, steps...)
}

// Advice in notes and refusals.
const (
	forceAdvice    = "to apply the files anyway, run 'firebreak schema apply DIR --node HOST:PORT'; to keep the current schema, change the files to match it"
	recreateAdvice = "remove it in one schema load and add it back in the next"
)

// dropAdvice says how to make room for another definition of a table.
func dropAdvice(table string) string {
	return fmt.Sprintf("first drop the existing table: replace its CREATE TABLE with DROP TABLE IF EXISTS %s; and run 'firebreak schema apply DIR --node HOST:PORT'", schema.Quote(table))
}

// table compares one table. was is the table as this node last loaded it, is
// the one in the files; one of them may be nil.
func (d *differ) table(was, is *schema.Table) {
	switch {
	case is == nil && !slices.Contains(d.Drop, was.Name):
		d.keep(*was)
	case is == nil && was.Kind == 0:
		d.plan.Steps = append(d.plan.Steps, Step{Act: DropLocal, Table: was.Name, SQL: "DROP TABLE " + schema.Quote(was.Name), Local: *was})
	case is == nil:
		d.drop(*was, DropTable)
	case is.Kind == record.Ranked:
		d.refuse(schema.RuleRanked, is.Name, "mark it `owned by COLUMN`, or remove the comment to make it a shared table", "ranked tables are reserved for Firebreak itself")
	case was == nil && is.Kind == 0:
		d.plan.Steps = append(d.plan.Steps, Step{Act: CreateLocal, Table: is.Name, SQL: is.Local[0], Local: *is})
	case was != nil && was.Kind != is.Kind && (was.Kind == 0 || is.Kind == 0):
		d.refuse(schema.RuleKindChange, is.Name, "give the new table another name", "its kind cannot change from %s to %s", kindWord(was.Kind), kindWord(is.Kind))
	case is.Kind == 0:
		if !slices.Equal(was.Local, is.Local) {
			d.refuse(schema.RuleLocalChange, is.Name, dropAdvice(is.Name)+" (its rows are lost), or give it another name", "a local table cannot be changed")
		}
	default:
		d.replicated(was, *is)
	}
}

func kindWord(k record.Kind) string {
	if k == 0 {
		return "local"
	}
	return k.String()
}

// keep remembers a table whose file is missing, if the table still exists. If the file returns, it
// is compared as if it had never been away.
func (d *differ) keep(was schema.Table) {
	if def, known := d.Now.Matching(was); was.Kind == 0 || known && !def.Dropped {
		was.NoFile = true
		d.plan.Kept = append(d.plan.Kept, was)
	}
}

// settle ends the conflicts of the tables that the files define or drop, in favour of the
// definitions that result from the plan.
func (d *differ) settle() {
	for _, def := range d.next.All() {
		name := def.Table.Name
		if find(d.Files, name) == nil && !slices.Contains(d.Drop, name) {
			continue
		}
		if shown, there := d.next.Named(name); there && shown.Table.ID != def.Table.ID && find(d.Files, name) != nil {
			d.drop(def.Table, Settle)
			def, _ = d.next.Matching(def.Table)
		}
		for _, c := range d.next.Overruled(d.Overruled) {
			if c.ID == def.Table.ID {
				def = def.Confirm(c.Change)
				d.define(def, Step{Act: Settle, Table: name, Name: c.Name})
				d.note(name, "%v stays out of effect, because these files say otherwise", c)
			}
		}
	}
}

// drop drops a table, if it still exists.
func (d *differ) drop(was schema.Table, act Act) {
	def, known := d.next.Matching(was)
	if !known || def.Dropped {
		return
	}
	d.define(def.Drop(), Step{Act: act, Table: was.Name, SQL: "DROP TABLE " + schema.Quote(was.Name)})
}

// replicated compares a replicated table that the files contain.
func (d *differ) replicated(was *schema.Table, is schema.Table) {
	last, known := d.Now.Matching(is)
	now, there := d.Now.Named(is.Name)
	asLoaded := was != nil && !d.Whole && schemarecord.Same(*was, is)
	switch {
	case there && (!known || now.Table.ID != last.Table.ID):
		d.otherTable(is, now.Table, asLoaded)
	case there:
		d.change(was, is, now)
	case asLoaded || d.First && known:
		d.note(is.Name, "the table is in the schema files, but another node has dropped it; %s", forceAdvice)
	default:
		d.create(is, last)
	}
	if was != nil && was.Identity(0) != is.Identity(0) {
		d.drop(*was, Settle) // another node's table has the name of this one, so drop this one
	}
}

// otherTable refuses or notes a table whose name another table has.
func (d *differ) otherTable(is, now schema.Table, asLoaded bool) {
	do := dropAdvice(is.Name) + ", or give the new table another name"
	switch {
	case asLoaded:
		d.note(is.Name, "the definition in the schema files is not in effect, because another node defined this table differently: %s; copy that definition into the files, or %s", schemarecord.PartsOf(now)[0].SQL, do)
	case now.Kind != is.Kind:
		d.refuse(schema.RuleKindChange, is.Name, do, "its kind cannot change from %s to %s", kindWord(now.Kind), kindWord(is.Kind))
	default:
		d.refuse(schema.RuleKeyChange, is.Name, do+"; in both cases the new table starts empty", "its primary key cannot be changed")
	}
}

// create creates a table, or restores a dropped one.
func (d *differ) create(is schema.Table, last schemarecord.Definition) {
	if last.Dropped {
		d.note(is.Name, "the table was dropped earlier; creating it again restores its old rows")
	}
	d.define(last.WithTable(is), Step{Act: CreateTable, Table: is.Name, SQL: is.SQL()})
}

// checkResult refuses plans after which a name would be used twice, or a
// dropped column would still be used. It also lists the tables that no file defines.
func (d *differ) checkResult() {
	next, known := d.next.Assemble(), map[schemarecord.Part]bool{}
	for _, x := range d.Now.Assemble().Idle {
		known[x.Part] = true
	}
	for _, x := range next.Idle {
		if rule := schema.RuleLimit; !known[x.Part] {
			if x.Taken {
				rule = schema.RuleNameTaken
			}
			d.refuse(rule, x.Table, "choose another name", "%s %s: %s", x.What, x.Name, x.Why)
		}
	}
	local := slices.DeleteFunc(slices.Clone(d.plan.Kept), func(t schema.Table) bool { return t.Kind != 0 })
	for _, t := range slices.Concat(next.Tables, local) {
		if find(d.Files, t.Name) == nil {
			word := t.Name
			if strings.Trim(word, "abcdefghijklmnopqrstuvwxyz0123456789_") != "" { // quote it for a shell
				word = "'" + strings.ReplaceAll(word, "'", `'\''`) + "'"
			}
			drop := "firebreak schema apply DIR --drop " + word + " --node HOST:PORT"
			d.plan.Missing = append(d.plan.Missing, Note{t.Name, "no schema file defines it, and it stays; to drop it, run: " + drop})
		}
	}
	d.noteRenames()
	for _, s := range d.plan.Steps {
		switch s.Act {
		case CreateLocal:
			if find(next.Tables, s.Table) != nil || slices.ContainsFunc(next.Tables, func(t schema.Table) bool {
				return slices.ContainsFunc(t.Indexes, func(x schema.Index) bool { return x.Name == s.Table })
			}) {
				d.refuse(schema.RuleNameTaken, s.Table, "give the local table another name", "a replicated table or index has the same name")
			}
		case DropColumn, DropComputed:
			if t := find(next.Tables, s.Table); t != nil && !slices.Contains(t.ColumnOrder(), s.Name) {
				if by := usedBy(*t, s.Name); by != "" {
					d.refuse(schema.RuleColumnUsed, s.Table, "drop that first", "column %s is used by %s, which is in another node's schema files", s.Name, by)
				}
			}
		}
	}
}

// noteRenames adds a note where a dropped and a new column look like a
// rename.
func (d *differ) noteRenames() {
	for _, was := range d.plan.Steps {
		for _, is := range d.plan.Steps {
			if was.Act == DropColumn && is.Act == AddColumn && was.Table == is.Table {
				t := schema.Quote(is.Table)
				d.note(is.Table, "column %s is dropped and %s is added, but the values are not copied; to rename a column, load the files with both columns, run UPDATE %s SET %s = %s, then load them without %s",
					was.Name, is.Name, t, schema.Quote(is.Name), schema.Quote(was.Name), was.Name)
			}
		}
	}
}

// usedBy returns what in a table uses a column, or "". It compares names only, so
// it may report something that does not use the column. SQLite would report the
// truth only when the change is applied.
func usedBy(t schema.Table, column string) string {
	for _, x := range t.Indexes {
		if sqltext.Mentions(x.Terms+" "+x.Where, column) {
			return "index " + x.Name
		}
	}
	for _, g := range t.Generated {
		if sqltext.Mentions(g.Expr, column) {
			return "generated column " + g.Name
		}
	}
	for _, c := range t.Checks {
		if sqltext.Mentions(c.Expr, column) {
			return "CHECK (" + c.Expr + ")"
		}
	}
	return ""
}
