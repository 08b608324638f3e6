package pgcatalog

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"hash/fnv"
	"maps"
	"slices"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/serve/sql/postgres/pgvalue"
)

// model is the users' schema in PostgreSQL's terms.
type model struct {
	relations []*relation
	byOID     map[int64]*relation
}

// relation is a table, a view, an index or a CHECK. A key is an index and a constraint with one OID.
type relation struct {
	oid        int64
	name       string
	kind       string    // r, v, i or c
	table      *relation // of an index or a CHECK
	columns    []column
	unique     bool
	constraint string // p for a primary key, u for UNIQUE, c for CHECK; else empty
	condition  string // of a partial index or a CHECK; the SELECT of a view
}

// column is a column of a table or an index.
type column struct {
	Name, Declared string
	NotNull        int
	Default        *string // or the expression of a generated column
	Key            int     // position in the primary key, from 1

	merged     bool // of a merged table, where times have their own types
	generated  bool
	number     int    // position in the table, from 1; 0 for an expression
	definition string // in an index
	descending bool
}

func (c column) typ() pgvalue.Type {
	if c.merged {
		return pgvalue.OfColumn(c.Declared).OrText()
	}
	return pgvalue.OfDeclared(c.Declared).OrText()
}

// schemaQuery has one row for each table, so that a table comes whole from one region.
const schemaQuery = `SELECT t.tbl_name, max(t.sql) FILTER (WHERE t.type <> 'index'),
	(SELECT json_group_array(json_object('Name', name, 'Declared', type, 'NotNull', "notnull", 'Default', dflt_value, 'Key', pk) ORDER BY cid)
		FROM pragma_table_xinfo(t.tbl_name)),
	json_group_object(t.name, t.sql) FILTER (WHERE t.type = 'index')
FROM sqlite_schema t WHERE t.type IN ('table', 'view', 'index') AND t.name NOT GLOB '_fb_*' AND t.tbl_name NOT GLOB '_fb_*' AND t.name NOT GLOB 'sqlite_*'
	AND t.tbl_name NOT GLOB '_agreed_*' AND t.tbl_name NOT GLOB '_followe[dr]*'
GROUP BY t.tbl_name`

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
		if s.Merged {
			t.columns = append(t.columns, regionColumn(t.columns))
			for i := range t.columns {
				t.columns[i].merged = true
			}
		}
		if strings.HasPrefix(t.sql, "CREATE VIEW") {
			m.add(&relation{name: name, kind: "v", columns: t.columns, condition: viewSelect(t.sql)})
			continue
		}
		r := m.add(&relation{name: name, kind: "r", columns: t.columns})
		m.addKey(r)
		m.addClauses(r, lex(t.sql))
		for _, index := range slices.Sorted(maps.Keys(t.indexes)) {
			m.addIndex(r, index, lex(t.indexes[index]))
		}
	}
	return m, nil
}

// regionColumn returns the column that a merged table has besides its own. It ends the primary key,
// because two regions may use the same key, and an ORM would take their rows for one.
func regionColumn(own []column) column {
	region := column{Name: "region", Declared: "TEXT", NotNull: 1}
	for _, c := range own {
		if strings.EqualFold(c.Name, "region") {
			region.Name = "fleet_region"
		}
		if c.Key > 0 {
			region.Key = max(region.Key, c.Key+1)
		}
	}
	return region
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
		m.add(&relation{name: table.name + "_pkey", kind: "i", table: table, columns: key, unique: true, constraint: "p"})
	}
}
