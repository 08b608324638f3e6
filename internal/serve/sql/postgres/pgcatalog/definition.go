package pgcatalog

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/engine/schema"
	"github.com/firebreak-dev/firebreak/internal/engine/sqltext"
)

// addClauses finds CHECK, UNIQUE and generated columns in a CREATE TABLE. It leaves out foreign keys,
// which only local tables can have, and which the store does not enforce.
func (m *model) addClauses(table *relation, ts []sqltext.Token) {
	items, _ := parenthesized(ts)
	count := map[string]int{}
	for _, item := range items {
		for i := 0; i < len(item); i++ {
			name := func(kind string) string {
				if i >= 2 && item[i-2].Is("CONSTRAINT") {
					return item[i-1].Ident()
				}
				count[kind]++
				return table.name + "_" + kind + strconv.Itoa(count[kind])
			}
			inside, end := sqltext.Inside(item, i+1)
			text := sqltext.Text(inside)
			switch {
			case item[i].Is("CHECK"):
				m.add(&relation{name: name("check"), kind: "c", constraint: "c", table: table, condition: text})
			case item[i].Is("UNIQUE"):
				if inside == nil {
					inside = item[:1]
				}
				m.add(&relation{name: name("key"), kind: "i", constraint: "u", unique: true, table: table, columns: table.keys(sqltext.Split(inside, ","))})
			case item[i].Is("AS"):
				if c := table.column(item[0].Ident()); c != nil {
					c.Default, c.generated = &text, true
				}
			}
			i = end
		}
	}
}

// addIndex adds the index of a CREATE INDEX.
func (m *model) addIndex(table *relation, name string, ts []sqltext.Token) {
	items, after := parenthesized(ts)
	r := &relation{name: name, kind: "i", table: table, columns: table.keys(items), unique: len(ts) > 1 && ts[1].Is("UNIQUE")}
	if len(after) > 0 { // WHERE
		r.condition = sqltext.Text(after[1:])
	}
	m.add(r)
}

// keys returns the columns of an index on the table r.
func (r *relation) keys(items [][]sqltext.Token) (columns []column) {
	for _, item := range items {
		n := len(item)
		descending := n > 1 && item[n-1].Is("DESC")
		if descending || n > 1 && item[n-1].Is("ASC") {
			n--
		}
		c := column{Name: "expr", definition: sqltext.Text(item[:n])}
		if n == 1 || n == 3 && item[1].Is("COLLATE") {
			if of := r.column(item[0].Ident()); of != nil {
				c = *of
			}
		}
		c.descending = descending
		columns = append(columns, c)
	}
	return columns
}

func (r *relation) column(name string) *column {
	for i := range r.columns {
		if schema.Lower(r.columns[i].Name) == schema.Lower(name) {
			return &r.columns[i]
		}
	}
	return nil
}

// viewSelect returns the SELECT of a CREATE VIEW.
func viewSelect(sql string) string {
	for _, t := range lex(sql) {
		if t.Is("AS") {
			return strings.TrimSpace(sql[t.End:])
		}
	}
	return ""
}

func lex(sql string) []sqltext.Token {
	return slices.DeleteFunc(sqltext.Lex(sql), func(t sqltext.Token) bool { return t.Kind == sqltext.Comment })
}

// parenthesized returns the items of the first list in parentheses, and what follows it.
func parenthesized(ts []sqltext.Token) (items [][]sqltext.Token, after []sqltext.Token) {
	open := slices.IndexFunc(ts, func(t sqltext.Token) bool { return t.Is("(") })
	if open < 0 {
		return nil, nil
	}
	inside, end := sqltext.Inside(ts, open)
	return sqltext.Split(inside, ","), ts[end+1:]
}

// keyList returns the columns of an index as its definition has them.
func (r *relation) keyList() string {
	parts := make([]string, len(r.columns))
	for i, c := range r.columns {
		if parts[i] = c.definition; c.descending {
			parts[i] += " DESC"
		}
	}
	return "(" + strings.Join(parts, ", ") + ")"
}

func (r *relation) indexDefinition() string {
	sql := fmt.Sprintf("INDEX %s ON public.%s USING btree %s", quoteIdent(r.name), quoteIdent(r.table.name), r.keyList())
	if r.unique {
		sql = "UNIQUE " + sql
	}
	if r.condition != "" {
		sql += " WHERE " + r.condition
	}
	return "CREATE " + sql
}
