package corrosion

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/engine/schema"
	"github.com/firebreak-dev/firebreak/internal/engine/sqltext"
)

// definition is a table as sqlite_schema describes it. Package sqlfile cannot read
// it, because that refuses tables which Firebreak cannot replicate, and a user may
// follow such a table into a corrected one.
type definition struct {
	name       string // as declared
	sql        string
	indexes    map[string]string // statements, by name in lower case
	columns    []column
	key        []string
	replicated bool // cr-sqlite keeps a clock for it
}

type column struct {
	name      string // empty if there is no such column
	affinity  schema.Affinity
	generated bool
}

// readDefinitions returns the users' tables of a side, by name in lower case.
func readDefinitions(ctx context.Context, s database) (map[string]*definition, error) {
	rows, err := s.query(ctx, sqlOf("SELECT type, name, tbl_name, sql FROM sqlite_schema "+
		"WHERE type IN ('table', 'index') AND sql IS NOT NULL ORDER BY type DESC"))
	if err != nil {
		return nil, fmt.Errorf("read the schema: %w", err)
	}
	all := map[string]*definition{}
	for _, r := range rows {
		if len(r) != 4 {
			return nil, fmt.Errorf("read the schema: a row from %v has an unexpected number of columns (%d)", s, len(r))
		}
		if name := schema.Lower(r[1].Data); r[0].Data == "table" {
			all[name] = parseDefinition(r[1].Data, r[3].Data)
		} else if d := all[schema.Lower(r[2].Data)]; d != nil {
			d.indexes[name] = r[3].Data
		}
	}
	for name := range all {
		if table, ok := ClockOf(name); ok && all[table] != nil {
			all[table].replicated = true
		}
	}
	maps.DeleteFunc(all, func(name string, _ *definition) bool {
		_, isAgent := s.(*Agent)
		if isAgent && strings.HasPrefix(name, "fleet_") { // reserved in Firebreak only
			return strings.Contains(name, "__crsql_")
		}
		return IsInternal(name) || strings.HasPrefix(name, "sqlite_")
	})
	return all, nil
}

func withoutComments(tokens []sqltext.Token) []sqltext.Token {
	return slices.DeleteFunc(tokens, func(t sqltext.Token) bool { return t.Kind == sqltext.Comment })
}

// find returns the position of the first of the words outside of parentheses, or the
// number of tokens.
func find(tokens []sqltext.Token, words ...string) int {
	for i := 0; i < len(tokens); i++ {
		if slices.ContainsFunc(words, tokens[i].Is) {
			return i
		} else if tokens[i].Is("(") {
			i = sqltext.Closing(tokens, i)
		}
	}
	return len(tokens)
}

// listIn returns the items of the first list in parentheses.
func listIn(tokens []sqltext.Token) [][]sqltext.Token {
	at := find(tokens, "(")
	if at >= len(tokens)-1 {
		return nil
	}
	inside, _ := sqltext.Inside(tokens, at)
	return slices.DeleteFunc(sqltext.Split(inside, ","), func(item []sqltext.Token) bool { return len(item) == 0 })
}

// isConstraint reports whether an item of a CREATE TABLE is a constraint, and not a column.
func isConstraint(item []sqltext.Token) bool {
	return find(item, "CONSTRAINT", "PRIMARY", "UNIQUE", "CHECK", "FOREIGN") == 0
}

// parseDefinition finds the columns and the key in a CREATE TABLE statement.
func parseDefinition(name, sql string) *definition {
	d := &definition{name: name, sql: sql, indexes: map[string]string{}}
	for _, item := range listIn(withoutComments(sqltext.Lex(sql))) {
		primary := find(item, "PRIMARY")
		if isConstraint(item) {
			for _, term := range listIn(item[primary:]) {
				d.key = append(d.key, term[0].Ident())
			}
			continue
		}
		rest := item[1:]
		declared := rest[:find(rest,
			"CONSTRAINT", "PRIMARY", "NOT", "NULL", "UNIQUE", "CHECK", "DEFAULT", "COLLATE",
			"REFERENCES", "GENERATED", "AS")]
		d.columns = append(d.columns, column{
			name: item[0].Ident(), affinity: schema.Table{}.Affinity(schema.Upper(sqltext.Text(declared))),
			generated: find(rest, "AS") < len(rest),
		})
		if primary < len(item) {
			d.key = []string{item[0].Ident()}
		}
	}
	return d
}

func sameName(a, b string) bool { return schema.Lower(a) == schema.Lower(b) }

func (d *definition) column(name string) column {
	if i := slices.IndexFunc(d.columns, func(c column) bool { return sameName(c.name, name) }); i >= 0 {
		return d.columns[i]
	}
	return column{}
}

func (d *definition) inKey(name string) bool {
	return slices.ContainsFunc(d.key, func(k string) bool { return sameName(k, name) })
}

// indexName returns the name of an index if the table is called as.
func (d *definition) indexName(index, as string) string {
	if sameName(as, d.name) && !strings.HasPrefix(index, "fleet_") {
		return index
	}
	return as + "_" + index
}

// body returns the tokens of a CREATE statement from its first parenthesis on.
func body(sql string) []sqltext.Token {
	tokens := withoutComments(sqltext.Lex(sql))
	return tokens[find(tokens, "("):]
}

// source returns a schema file that makes the table under a name, with the given indexes. It leaves
// out the columns in without, and the constraints of the table that mention them.
func (d *definition) source(as string, without, indexes []string) string {
	if sameName(as, d.name) {
		as = d.name
	}
	tokens := body(d.sql)
	var items []string
	for _, item := range listIn(tokens) {
		text := sqltext.Text(item)
		if !slices.ContainsFunc(without, func(c string) bool {
			return isConstraint(item) && sqltext.Mentions(text, c) || !isConstraint(item) && sameName(item[0].Ident(), c)
		}) {
			items = append(items, text)
		}
	}
	options := tokens[min(sqltext.Closing(tokens, 0)+1, len(tokens)):]
	out := "CREATE TABLE " + schema.Quote(as) + " (" + strings.Join(items, ", ") + ") " + sqltext.Text(options) + ";\n"
	for _, name := range indexes {
		create := "CREATE INDEX "
		if strings.HasPrefix(d.indexes[name], "CREATE UNIQUE") { // SQLite stores these words in upper case
			create = "CREATE UNIQUE INDEX "
		}
		out += create + schema.Quote(d.indexName(name, as)) + " ON " + schema.Quote(as) + " " + sqltext.Text(body(d.indexes[name])) + ";\n"
	}
	return out
}

// ClockOf returns the replicated table for which cr-sqlite keeps a clock under this name, in either
// format of its metadata.
func ClockOf(name string) (table string, isClock bool) {
	if table, ok := strings.CutSuffix(name, "__crsql_v2_clock"); ok {
		return table, true
	}
	return strings.CutSuffix(name, "__crsql_clock")
}

// IsInternal reports whether a table belongs to a database engine or to
// Firebreak's own API, and not to users.
func IsInternal(name string) bool {
	name = strings.ToLower(name)
	for _, p := range []string{"crsql_", "__corro_", "_fb_", "_litestream_", "fleet_"} {
		if strings.HasPrefix(name, p) {
			return true
		}
	}
	return strings.Contains(name, "__crsql_")
}
