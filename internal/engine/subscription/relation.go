package subscription

import (
	"slices"

	"github.com/firebreak-dev/firebreak/internal/engine/schema"
	"github.com/firebreak-dev/firebreak/internal/engine/sqltext"
)

// relation is a source in FROM with the table that has its rows.
type relation struct {
	source
	label string       // the alias without quotes, in lower case
	table schema.Table // zero for a function
	view  *schema.View // nil unless the source is a view
}

// relations are the sources of a query, in the order of FROM.
type relations []relation

// column is a stored column of a relation.
type column struct {
	relation int
	at       int // index in a row of its table
}

// pureFunctions are the table-valued functions whose rows depend on their arguments only.
var pureFunctions = []string{"json_each", "json_tree", "jsonb_each", "jsonb_tree", "generate_series"}

// resolve finds the table of each source. It returns nil if a source is unknown, such as a view without
// a description, or if two have the same alias.
func resolve(from []source, tables map[string]schema.Table, views []schema.View) relations {
	var out relations
	for _, src := range from {
		r := relation{source: src, label: bare(sqltext.Lex(src.alias)[0])}
		name := src.name
		if i := slices.IndexFunc(views, func(v schema.View) bool { return v.Name == name }); i >= 0 {
			r.view = &views[i]
			name = r.view.Table
		}
		known := slices.Contains(pureFunctions, name)
		if !src.function {
			r.table, known = tables[name]
		}
		if !known || slices.ContainsFunc(out, func(o relation) bool { return o.label == r.label }) {
			return nil
		}
		out = append(out, r)
	}
	return out
}

// keySQL returns the key columns as the query can name them.
func (r relation) keySQL() []string {
	var out []string
	for _, k := range r.table.Key {
		out = append(out, r.alias+"."+schema.Quote(k.Name))
	}
	return out
}

// comparable returns the index of a column whose values the query compares as they are stored. It
// returns -1 for any other column.
func (r relation) comparable(name string) int {
	at := r.table.Index(name)
	if at < 0 || columnAt(r.table, at).Collate != "" || r.view != nil && slices.Contains(r.view.Computed, name) {
		return -1
	}
	return at
}

func columnAt(t schema.Table, at int) schema.Column {
	if at < len(t.Key) {
		return t.Key[at]
	}
	return t.Columns[at-len(t.Key)]
}

// find returns the comparable column that a name means. label is empty if the name is not qualified. It then
// means the first relation that has it: SQLite refuses an ambiguous name, unless USING joins it.
func (rs relations) find(label, name string) (column, bool) {
	for i, r := range rs {
		switch {
		case label != "" && label != r.label:
		case r.function:
			return column{}, false // its columns are unknown
		case slices.Contains(r.table.ColumnOrder(), name):
			at := r.comparable(name)
			return column{i, at}, at >= 0
		}
	}
	return column{}, false
}

// column returns the comparable column that the tokens name, if they are nothing but a name.
func (rs relations) column(ts []sqltext.Token) (column, bool) {
	label := ""
	if len(ts) == 3 && ts[1].Is(".") {
		label = bare(ts[0])
		ts = ts[2:]
	}
	if len(ts) != 1 || ts[0].Kind != sqltext.Word && ts[0].Kind != sqltext.Name || ts[0].Is("NULL") {
		return column{}, false
	}
	return rs.find(label, bare(ts[0]))
}

// link says that a row of a joined relation matches only the rows of an earlier relation that have the
// same values in some columns.
type link struct {
	parent int   // index of the earlier relation
	theirs []int // indexes of the columns in its rows
	own    []int // indexes of the equal columns in rows of the joined relation
}

// link returns the link of relation i with the most columns. It uses only those columns of i that usable
// accepts. The link has no columns if the join condition has no such equality.
func (rs relations) link(i int, usable func(name string) bool) link {
	links := make([]link, i)
	var best link
	for _, pair := range rs.equalColumns(i) {
		own := pair[0]
		theirs := pair[1]
		if own.relation != i || theirs.relation >= i || rs.affinity(own) != rs.affinity(theirs) || !usable(columnAt(rs[i].table, own.at).Name) {
			continue
		}
		l := &links[theirs.relation]
		*l = link{parent: theirs.relation, theirs: append(l.theirs, theirs.at), own: append(l.own, own.at)}
		if len(l.own) > len(best.own) {
			best = *l
		}
	}
	return best
}

func (rs relations) affinity(c column) schema.Affinity {
	t := rs[c.relation].table
	return t.Affinity(columnAt(t, c.at).Type)
}

// equalColumns returns the pairs of columns that the join condition of relation i equates. If one of
// them belongs to relation i, some pair has it first.
func (rs relations) equalColumns(i int) (pairs [][2]column) {
	r := rs[i]
	names := r.using
	if r.natural {
		names = r.table.ColumnOrder()
	}
	for _, name := range names {
		theirs, ok := rs[:i].find("", name)
		if at := r.comparable(name); ok && at >= 0 {
			pairs = append(pairs, [2]column{{i, at}, theirs})
		}
	}
	return append(pairs, rs.equated(r.on)...)
}

// equated returns the pairs of columns that a condition equates, in both orders.
func (rs relations) equated(condition []sqltext.Token) (pairs [][2]column) {
	for _, cond := range conjuncts(condition) {
		left, right := sides(cond)
		a, isColumn := rs.column(left)
		if b, ok := rs.column(right); ok && isColumn {
			pairs = append(pairs, [2]column{a, b}, [2]column{b, a})
		}
	}
	return pairs
}

// sides splits a condition at its first = or ==. Both sides are empty if it has none.
func sides(cond []sqltext.Token) (left, right []sqltext.Token) {
	i := slices.IndexFunc(cond, func(t sqltext.Token) bool { return t.Is("=") })
	if i < 0 {
		return nil, nil
	}
	right = cond[i+1:]
	if len(right) > 0 && right[0].Is("=") {
		right = right[1:]
	}
	return cond[:i], right
}
