package pgcatalog

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"hash/fnv"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/engine/schema"
	"github.com/firebreak-dev/firebreak/internal/engine/sqltext"
	"github.com/firebreak-dev/firebreak/internal/serve/postgres/pgvalue"
)

// model is the users' schema in PostgreSQL's terms.
type model struct {
	relations []*relation
	byOID     map[int64]*relation
}

// relation is a table, an index or a CHECK. A primary key is an index and a constraint with one OID.
type relation struct {
	oid             int64
	name            string
	kind            string    // r, i or c
	table           *relation // of an index or a CHECK
	columns         []column
	unique, primary bool
	condition       string // of a partial index or a CHECK
}

// column is a column of a table or an index.
type column struct {
	Name, Declared string
	NotNull        int
	Default        *string // or the expression of a generated column
	Key            int     // position in the primary key, from 1

	generated  bool
	number     int    // position in the table, from 1; 0 for an expression
	definition string // in an index
	descending bool
}

func (c column) typ() pgvalue.Type { return pgvalue.OfDeclared(c.Declared).OrText() }

// schemaQuery has one row for each table, so that a table comes whole from one region.
const schemaQuery = `SELECT t.name, t.sql,
	(SELECT json_group_array(json_object('Name', name, 'Declared', type, 'NotNull', "notnull", 'Default', dflt_value, 'Key', pk) ORDER BY cid)
		FROM pragma_table_xinfo(t.name)),
	(SELECT json_group_object(i.name, i.sql) FROM sqlite_schema i
		WHERE i.type = 'index' AND i.tbl_name = t.name AND i.sql NOT NULL AND i.name NOT GLOB '_fb*')
FROM sqlite_schema t WHERE t.type = 'table' AND t.name NOT GLOB '_fb*' AND t.name NOT GLOB 'sqlite_*'`

// readModel reads the schema. If regions differ about a table, the one with the most columns counts.
func readModel(ctx context.Context, s Session) (*model, error) {
	rows, err := s.Read(ctx, schemaQuery)
	if err != nil {
		return nil, err
	}
	type table struct {
		sql     string
		columns []column
		indexes map[string]string
	}
	tables := map[string]table{}
	for _, row := range rows {
		if len(row) != 4 {
			return nil, fmt.Errorf("read schema: a row has %d values", len(row))
		}
		t := table{sql: row[1].Data}
		if err := errors.Join(json.Unmarshal([]byte(row[2].Data), &t.columns), json.Unmarshal([]byte(row[3].Data), &t.indexes)); err != nil {
			return nil, fmt.Errorf("read schema of %s: %w", row[0].Data, err)
		}
		if len(t.columns) > len(tables[row[0].Data].columns) {
			tables[row[0].Data] = t
		}
	}
	m := &model{byOID: map[int64]*relation{}}
	for _, name := range slices.Sorted(maps.Keys(tables)) {
		t := tables[name]
		r := m.add(&relation{name: name, kind: "r", columns: t.columns})
		m.addKey(r)
		m.addExpressions(r, lex(t.sql))
		for _, index := range slices.Sorted(maps.Keys(t.indexes)) {
			m.addIndex(r, index, lex(t.indexes[index]))
		}
	}
	return m, nil
}

const firstUserOID = 16384

// add gives r an OID. Tools keep OIDs between statements, so it is a hash of the name.
func (m *model) add(r *relation) *relation {
	r.oid = firstUserOID + hash(r.kind+r.name)%2_000_000_000
	for m.byOID[r.oid] != nil {
		r.oid++
	}
	m.relations, m.byOID[r.oid] = append(m.relations, r), r
	return r
}

func hash(name string) int64 {
	h := fnv.New32a()
	h.Write([]byte(name))
	return int64(h.Sum32())
}

// addKey numbers the columns of a table, and adds its primary key.
func (m *model) addKey(table *relation) {
	var key []column
	for i := range table.columns {
		c := &table.columns[i]
		c.number, c.definition = i+1, quoteIdent(c.Name)
		if c.Key > 0 {
			c.NotNull = 1
			key = append(key, *c)
		}
	}
	if key != nil {
		slices.SortFunc(key, func(a, b column) int { return a.Key - b.Key })
		m.add(&relation{name: table.name + "_pkey", kind: "i", table: table, columns: key, unique: true, primary: true})
	}
}

// addExpressions finds the CHECKs and generated columns in a CREATE TABLE.
func (m *model) addExpressions(table *relation, ts []sqltext.Token) {
	items, _ := parenthesized(ts)
	checks := 0
	for _, item := range items {
		for i := 0; i < len(item); i++ {
			inside, end := sqltext.Inside(item, i+1)
			text := sqltext.Text(inside)
			switch {
			case inside == nil:
				continue
			case item[i].Is("CHECK"):
				checks++
				name := table.name + "_check" + strconv.Itoa(checks)
				if i >= 2 && item[i-2].Is("CONSTRAINT") {
					name = item[i-1].Ident()
				}
				m.add(&relation{name: name, kind: "c", table: table, condition: text})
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
	r := &relation{name: name, kind: "i", table: table, unique: len(ts) > 1 && ts[1].Is("UNIQUE")}
	if len(after) > 0 { // WHERE
		r.condition = sqltext.Text(after[1:])
	}
	for _, item := range items {
		n := len(item)
		descending := n > 1 && item[n-1].Is("DESC")
		if descending || n > 1 && item[n-1].Is("ASC") {
			n--
		}
		c := column{Name: "expr", definition: sqltext.Text(item[:n])}
		if n == 1 || n == 3 && item[1].Is("COLLATE") {
			if of := table.column(item[0].Ident()); of != nil {
				c = *of
			}
		}
		c.descending = descending
		r.columns = append(r.columns, c)
	}
	m.add(r)
}

func (r *relation) column(name string) *column {
	for i := range r.columns {
		if schema.Lower(r.columns[i].Name) == schema.Lower(name) {
			return &r.columns[i]
		}
	}
	return nil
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

func (r *relation) constraintDefinition() string {
	if r.primary {
		return "PRIMARY KEY " + r.keyList()
	}
	return "CHECK (" + r.condition + ")"
}
