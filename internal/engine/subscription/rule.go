package subscription

import (
	"slices"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/schema"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
)

// rule says what a watch must check after a change of a table. It has one of three effects:
//   - With whole, the whole query runs.
//   - With a lookup, the query runs for the rows of a relation that have the changed row's values in
//     some columns. Those rows may have changed too, but then they have a check of their own.
//   - Otherwise the query runs for the row of a relation that has the changed row's key.
type rule struct {
	table      string
	equality   *equality          // only rows that fulfil it matter; may be nil
	dependency *schema.Dependency // only changes that matter to it do; may be nil

	whole    bool
	relation int
	lookup   *lookup
}

// wholeRules returns rules that run the whole query after any change.
func wholeRules(tables []string) []rule {
	var out []rule
	for _, t := range tables {
		out = append(out, rule{table: t, whole: true})
	}
	return out
}

// rules returns the rules for all changes that reach the query through relation i. e is the equality that
// WHERE demands of that relation, or nil.
func (rs relations) rules(i int, e *equality) []rule {
	r := rs[i]
	if r.function {
		return nil
	}
	own := rule{relation: i}
	if r.left { // its row replaces a row of NULLs, which does not have its key
		own = rs.linkRule(rs.link(i, func(string) bool { return true }))
	}
	own.table = r.table.Name
	own.equality = e
	return append([]rule{own}, rs.dependencyRules(i)...)
}

// linkRule returns a rule that checks the rows to which a changed row is linked.
func (rs relations) linkRule(l link) rule {
	if len(l.own) == 0 {
		return rule{whole: true}
	}
	return rule{relation: l.parent, lookup: newLookup(rs[l.parent].table, l.theirs, l.own)}
}

// dependencyRules returns the rules for the dependencies of relation i, if it is a view.
func (rs relations) dependencyRules(i int) (out []rule) {
	r := rs[i]
	if r.view == nil {
		return nil
	}
	for n := range r.view.Dependencies {
		d := &r.view.Dependencies[n]
		l := link{parent: i}
		for _, name := range d.Shared {
			l.theirs = append(l.theirs, r.table.Index(name))
		}
		l.own = l.theirs
		if r.left {
			l = rs.link(i, func(name string) bool { return slices.Contains(d.Shared, name) })
		}
		one := rs.linkRule(l)
		one.table = d.Table
		one.dependency = d
		out = append(out, one)
	}
	return out
}

// matters reports whether a change may affect a view through a dependency.
func matters(d *schema.Dependency, c *store.Change) bool {
	return c.Table == d.Table && (!c.OldKnown || d.Matters(c.Old, c.New))
}

// mark is one thing that a watch must check.
type mark struct {
	rule   *rule
	values string // a record.Key, or the values for the rule's lookup in canonical encoding
}

// mark adds what the rule demands after a change. It returns false if the whole query must run.
func (r *rule) mark(c *store.Change, marks map[mark]struct{}) bool {
	switch {
	case r.table != c.Table, r.dependency != nil && !matters(r.dependency, c):
		return true
	case r.whole:
		return false
	case r.lookup == nil:
		marks[mark{r, string(c.Key)}] = struct{}{}
		return true
	}
	rows := []store.Row{c.Old, c.New}
	if !c.OldKnown {
		key, err := c.Key.Columns()
		if err != nil {
			return false
		}
		rows = []store.Row{key} // a row begins with its key
	}
	for _, row := range rows {
		if row == nil {
			continue
		}
		values, ok := encodeColumns(row, r.lookup.from)
		if !ok {
			return false
		}
		marks[mark{r, values}] = struct{}{}
	}
	return true
}

// encodeColumns encodes some values of a row. It returns false if the row lacks one, or if they are too
// large to wait in memory.
func encodeColumns(row store.Row, columns []int) (string, bool) {
	var b []byte
	for _, at := range columns {
		if at >= len(row) || len(b)+len(row[at].Data) > maxIdentity {
			return "", false
		}
		b = record.AppendValue(b, row[at])
	}
	return string(b), true
}
