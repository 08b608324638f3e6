package schemaplan

import (
	"slices"

	"github.com/firebreak-dev/firebreak/internal/engine/schema"
	"github.com/firebreak-dev/firebreak/internal/engine/schema/schemarecord"
	"github.com/firebreak-dev/firebreak/internal/engine/sqltext"
)

// respelled returns the load with its tables in the spelling of the region's definitions, wherever
// they have the same tokens. The ids of tables and columns depend on the text of types and
// defaults, so the first spelling has to stay. The differ can then compare texts.
func (l Load) respelled() Load {
	l.Files, l.Loaded = slices.Clone(l.Files), slices.Clone(l.Loaded)
	for _, tables := range [][]schema.Table{l.Files, l.Loaded} {
		for i, t := range tables {
			if d, ok := definitionOf(l.Now, t); ok {
				tables[i] = respell(t, d)
			}
		}
	}
	for i, was := range l.Loaded {
		if is := find(l.Files, was.Name); is != nil && (is.Kind == 0 || is.Identity(0) == was.Identity(0)) {
			l.Loaded[i] = respell(was, schemarecord.Definition{Table: *is})
		}
	}
	return l
}

// definitionOf returns the definition with the name, kind and key of t, in any spelling. It prefers
// one that is not dropped, and then one that spells the key like t.
func definitionOf(set *schemarecord.Set, t schema.Table) (best schemarecord.Definition, ok bool) {
	sameKey := func(a, b schema.Column) bool { return a.Name == b.Name && sqltext.Same(a.Type, b.Type, nil) }
	for _, d := range set.All() {
		if d.Table.Name != t.Name || d.Table.Kind != t.Kind || !slices.EqualFunc(d.Table.Key, t.Key, sameKey) {
			continue
		}
		if !ok || best.Dropped && !d.Dropped || best.Dropped == d.Dropped && d.Table.Identity(0) == t.Identity(0) && best.Table.Identity(0) != t.Identity(0) {
			best, ok = d, true
		}
	}
	return best, ok
}

// respell returns t with the texts of d that differ only in their spelling.
func respell(t schema.Table, d schemarecord.Definition) schema.Table {
	like, names := d.Table, append(slices.Clone(t.ColumnOrder()), t.Name)
	same := func(a, b string) bool { return sqltext.Same(a, b, names) }
	if t.Kind == 0 {
		if slices.EqualFunc(t.Local, like.Local, same) {
			t.Local = like.Local
		}
		return t
	}
	var columns []string // dropped ones too, because their values return with the same id
	for _, c := range slices.Concat(like.Key, like.Columns) {
		columns = append(columns, c.SQL())
	}
	for _, c := range d.Changes {
		if c.What == schemarecord.Column && !c.Exists() {
			columns = append(columns, c.SQL)
		}
	}
	t.Key, t.Columns = slices.Clone(t.Key), slices.Clone(t.Columns)
	for _, list := range [][]schema.Column{t.Key, t.Columns} {
		for i, c := range list {
			list[i] = respellColumn(c, columns)
		}
	}
	t.Generated = replaceSame(t.Generated, like.Generated, func(a, b schema.Generated) bool { return a.Name == b.Name && same(a.SQL(), b.SQL()) })
	t.Indexes = replaceSame(t.Indexes, like.Indexes, func(a, b schema.Index) bool { return a.Name == b.Name && same(a.SQL(t.Name), b.SQL(t.Name)) })
	sameCheck := func(a, b schema.Check) bool { return same(a.SQL(), b.SQL()) }
	if slices.EqualFunc(t.Checks, like.Checks, sameCheck) {
		t.Checks = like.Checks
	}
	return t.WithIDs()
}

// replaceSame returns a copy of list in which each element is replaced by the same one of like.
func replaceSame[T any](list, like []T, same func(a, b T) bool) []T {
	list = slices.Clone(list)
	for i, a := range list {
		if j := slices.IndexFunc(like, func(b T) bool { return same(a, b) }); j >= 0 {
			list[i] = like[j]
		}
	}
	return list
}

// respellColumn returns c with the type and default as one of the column definitions spells them.
// These are results of [schema.Column.SQL].
func respellColumn(c schema.Column, definitions []string) schema.Column {
	own, name := c.SQL(), schema.Quote(c.Name)
	for _, sql := range definitions {
		if len(sql) < len(name) || schema.Lower(sql[:len(name)]) != name || !sqltext.Same(own, sql, []string{c.Name}) {
			continue
		}
		ts := sqltext.Lex(sql)
		if n := len(sqltext.Lex(c.Type)); n > 0 && n < len(ts) {
			c.Type = sql[ts[1].Pos:ts[n].End]
		}
		if at := slices.IndexFunc(ts, func(t sqltext.Token) bool { return t.Is("DEFAULT") }); c.Expr != "" {
			expr, _ := sqltext.Inside(ts, at+1)
			c.Expr = sqltext.Text(expr)
		}
		break
	}
	return c
}
