package mergedfetch

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/engine/schema"
	"github.com/firebreak-dev/firebreak/internal/engine/sqltext"
	"github.com/firebreak-dev/firebreak/internal/engine/store/sqlite/mergedsql"
)

// definitionValue and definitionFrom select the definitions of the tables in the JSON list ?1. They
// need only SQL, so nodes of every release can answer.
const (
	definitionValue = `json_object('Name', lower(s.name), 'SQL', s.sql, 'Columns',
		json((SELECT json_group_array(json_array(name, type, dflt_value)) FROM pragma_table_xinfo(s.name))))`
	definitionFrom = `sqlite_schema AS s WHERE s.type IN ('table', 'view') AND lower(s.name) IN (SELECT value FROM json_each(?1))`
)

// Limits of one definition, far above what a replicated table may have.
const (
	maxDefinition = 256 << 10 // bytes
	maxColumns    = 500
)

// definitions has the columns of a region's tables, by the table's name in lower case. The slices
// never change.
type definitions map[string][]mergedsql.Column

func (d definitions) equal(other definitions) bool { return maps.EqualFunc(d, other, slices.Equal) }

// mentioned returns the sorted names in a statement. Its tables are among them.
func mentioned(sql string) []string {
	names := []string{}
	for _, t := range sqltext.Lex(sql) {
		if t.Kind != sqltext.Word && t.Kind != sqltext.Name {
			continue
		}
		if name := schema.Lower(t.Ident()); !strings.HasPrefix(name, schema.Reserved) {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// parseDefinition reads what a region sent for definitionValue. None of its text runs as SQL.
func parseDefinition(text string) (table string, columns []mergedsql.Column, err error) {
	var d struct {
		Name, SQL string
		Columns   [][3]string
	}
	if len(text) > maxDefinition {
		return "", nil, fmt.Errorf("it is over the limit of %d bytes", maxDefinition)
	}
	if err := json.Unmarshal([]byte(text), &d); err != nil {
		return "", nil, err
	}
	if len(d.Columns) == 0 || len(d.Columns) > maxColumns {
		return "", nil, fmt.Errorf("it has %d columns, want 1 to %d", len(d.Columns), maxColumns)
	}
	collations, strict := parseCreate(d.SQL)
	for _, c := range d.Columns {
		if strings.Contains(c[0], "\x00") || find(columns, c[0]) >= 0 {
			return "", nil, errors.New("the name of a column is invalid or repeated")
		}
		affinity := schema.Table{Strict: strict}.Affinity(schema.Upper(c[1]))
		columns = append(columns, mergedsql.Column{Name: c[0], Affinity: affinity, Collation: collations[schema.Lower(c[0])], Type: c[1], Default: c[2]})
	}
	return d.Name, columns, nil
}

// parseCreate returns the collations of a table's columns, which no pragma tells, and whether the
// table is STRICT. The only view is built in, and has neither.
func parseCreate(sql string) (collations map[string]string, strict bool) {
	tokens := slices.DeleteFunc(sqltext.Lex(sql), func(t sqltext.Token) bool { return t.Kind == sqltext.Comment })
	open := slices.IndexFunc(tokens, func(t sqltext.Token) bool { return t.Is("(") })
	if open < 2 || open == len(tokens)-1 || !tokens[1].Is("TABLE") {
		return nil, false
	}
	inside, end := sqltext.Inside(tokens, open)
	collations = map[string]string{}
	for _, column := range sqltext.Split(inside, ",") {
		parts := sqltext.Split(column, "COLLATE")
		if len(parts) < 2 || len(parts[len(parts)-1]) == 0 {
			continue
		}
		if name := schema.Upper(parts[len(parts)-1][0].Ident()); name == "NOCASE" || name == "RTRIM" {
			collations[schema.Lower(column[0].Ident())] = name
		}
	}
	return collations, slices.ContainsFunc(tokens[end:], func(t sqltext.Token) bool { return t.Is("STRICT") })
}

// find returns the position of a column, or -1.
func find(columns []mergedsql.Column, name string) int {
	return slices.IndexFunc(columns, func(c mergedsql.Column) bool {
		return strings.EqualFold(c.Name, name) && schema.Lower(c.Name) == schema.Lower(name) // the first test is only quicker
	})
}
