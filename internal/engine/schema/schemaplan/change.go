package schemaplan

import (
	"fmt"
	"slices"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/schema"
	"github.com/firebreak-dev/firebreak/internal/engine/schema/schemarecord"
)

// change compares an existing table with the files. was is the table as this
// node last loaded it, or nil; is is the table in the files; now is its current
// definition.
func (d *differ) change(was *schema.Table, is schema.Table, now schemarecord.Definition) {
	var before []schemarecord.Part
	if was != nil && was.Identity(0) == is.Identity(0) {
		before = schemarecord.PartsOf(*was)
	}
	after, there := schemarecord.PartsOf(is), schemarecord.PartsOf(now.Table)
	if after[0].SQL != there[0].SQL {
		if before != nil && before[0].SQL == after[0].SQL && !d.Whole {
			d.note(is.Name, "another node defined this table with different CHECKs or options, and that definition is in effect; %s", forceAdvice)
		} else {
			d.otherOptions(now.Table, is)
		}
		return
	}
	c := change{differ: d, def: now, table: now.Table}
	for _, p := range there {
		droppedApart := slices.ContainsFunc(d.Overruled, func(o schemarecord.TableChange) bool {
			return o.ID == now.Table.ID && o.What == p.What && o.Name == p.Name && !o.Exists()
		})
		switch {
		case findPart(after, p) != nil:
		case slices.Contains(before, p), d.Whole && droppedApart:
			c.drop(p)
		case d.Whole:
			d.note(is.Name, "%s %s is not in the schema files, and stays because this node has not loaded it from a file; to drop it, apply the files with it, and then without it", p.What, p.Name)
		}
	}
	for _, p := range after {
		n, w := findPart(there, p), findPart(before, p)
		switch {
		case n != nil && n.SQL == p.SQL:
		case w != nil && w.SQL == p.SQL && !d.Whole && n == nil:
			why := "the region does not have it"
			if now.Last(p) != nil {
				why = "another node has dropped it"
			}
			d.note(is.Name, "%s %s is in the schema files, but %s; %s", p.What, p.Name, why, forceAdvice)
		case w != nil && w.SQL == p.SQL && !d.Whole:
			d.note(is.Name, "%s %s is in the schema files, but another node has defined it differently; %s", p.What, p.Name, forceAdvice)
		case n != nil && p.What == schemarecord.Index:
			c.drop(*n)
			c.add(p, is)
			c.steps = slices.Delete(c.steps, len(c.steps)-2, len(c.steps)-1) // show the replacement of an index as one step
		case n != nil:
			d.otherColumn(is.Name, *n, p)
		default:
			c.add(p, is)
		}
	}
	switch {
	case len(c.steps) == 0:
	case d.First:
		d.note(is.Name, "this node is loading schema files for the first time, and they differ from the region's schema (%s %s …); %s", c.steps[0].Act, c.steps[0].Name, forceAdvice)
	default:
		d.define(now.WithTable(c.table), c.steps...)
	}
}

// findPart returns the part with the kind and name of p, or nil. Columns and
// generated columns share one set of names.
func findPart(parts []schemarecord.Part, p schemarecord.Part) *schemarecord.Part {
	group := func(w schemarecord.What) schemarecord.What {
		if w == schemarecord.Generated {
			return schemarecord.Column
		}
		return w
	}
	i := slices.IndexFunc(parts, func(o schemarecord.Part) bool { return o.Name == p.Name && group(o.What) == group(p.What) })
	if i < 0 {
		return nil
	}
	return &parts[i]
}

// change collects the changes of one table.
type change struct {
	*differ
	def   schemarecord.Definition // current definition
	table schema.Table            // the table with the changes so far
	steps []Step
}

func (c *change) drop(p schemarecord.Part) {
	c.steps = append(c.steps, Step{Act: DropOf[p.What], Table: c.table.Name, Name: p.Name, SQL: p.DropSQL(c.table.Name)})
	c.table = p.Without(c.table)
}

// add adds a part from the files.
func (c *change) add(p schemarecord.Part, is schema.Table) {
	c.steps = append(c.steps, Step{Act: AddOf[p.What], Table: c.table.Name, Name: p.Name, SQL: p.AddSQL(c.table.Name)})
	c.table = p.Add(c.table, is)
	switch last := c.def.Last(p); p.What {
	case schemarecord.Column:
		if last == nil || last.SQL != p.SQL { // otherwise the column returns with its old values
			c.checkNew(c.table.Columns[len(c.table.Columns)-1])
		}
	case schemarecord.Generated:
		if c.table.Generated[len(c.table.Generated)-1].Stored {
			c.refuse(schema.RuleNewStored, is.Name, "make it VIRTUAL, and index it if needed", "new generated column %s is STORED, and would be written into every row", p.Name)
		}
	}
}

// checkNew refuses a new column for which existing rows would have no value.
func (c *change) checkNew(x schema.Column) {
	if x.Expr != "" {
		c.refuse(schema.RuleNewExpression, c.table.Name, "use a constant default, or no default and set the value in each write",
			"new column %s has an expression as default, which every node would compute for itself", x.Name)
	} else if x.NotNull && x.Default.Type == record.Null {
		c.refuse(schema.RuleNewNotNull, c.table.Name, "add a constant DEFAULT, or remove NOT NULL", "new column %s is NOT NULL without a constant default", x.Name)
	}
}

// otherOptions refuses a change of the key, the CHECKs or the options of a
// table.
func (d *differ) otherOptions(now, is schema.Table) {
	do := "create a new table, or " + dropAdvice(is.Name) + ". When the table is added back, rows that satisfy the new definition are restored. The other rows are withheld (kept, but hidden from queries)"
	switch {
	case !slices.Equal(now.Checks, is.Checks):
		d.refuse(schema.RuleCheckChange, is.Name, do, "a CHECK cannot be added, dropped or changed on an existing table, because rows of other nodes might violate it")
	case now.Strict != is.Strict || now.WithoutRowID != is.WithoutRowID:
		d.refuse(schema.RuleOptionChange, is.Name, do, "STRICT and WITHOUT ROWID cannot be changed on an existing table")
	default:
		d.refuse(schema.RuleKeyChange, is.Name, do, "the definition of its primary key columns cannot be changed")
	}
}

// otherColumn refuses a change of a column.
func (d *differ) otherColumn(table string, now, is schemarecord.Part) {
	if now.What == schemarecord.Generated && is.What == schemarecord.Generated {
		d.refuse(schema.RuleGeneratedChange, table, recreateAdvice, "the expression of generated column %s cannot be changed", is.Name)
		return
	}
	d.refuse(schema.RuleColumnChange, table, fmt.Sprintf("%s (its current values are hidden until you restore the old definition), or give the new column another name", recreateAdvice),
		"column %s cannot be changed: it is %s in the database and %s in the schema files", is.Name, now.SQL, is.SQL)
}
