package pgcatalog

import (
	_ "embed"
	"encoding/json"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/store/sqlite/mergedsql"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/postgres/pgcatalog/pgselect"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/postgres/pgvalue"
)

//go:embed catalog.sql
var catalogSQL string

// views has the SELECT of each view of catalog.sql, and "" for each relation that is always empty.
var views = sync.OnceValue(func() map[string]string {
	views := map[string]string{}
	for _, view := range strings.Split(catalogSQL, "CREATE VIEW ")[1:] {
		name, sql, _ := strings.Cut(view, " AS")
		views[name] = sql
	}
	for name := range strings.FieldsSeq(empty) {
		views[name] = ""
	}
	return views
})

// empty lists the relations of things that a Firebreak schema cannot have.
const empty = `pg_auth_members pg_available_extensions pg_collation pg_default_acl pg_depend pg_enum
	pg_event_trigger pg_extension pg_foreign_data_wrapper pg_foreign_server pg_foreign_table pg_inherits pg_matviews
	pg_opclass pg_partitioned_table pg_policies pg_policy pg_proc pg_publication pg_publication_namespace
	pg_publication_rel pg_range pg_rewrite pg_sequence pg_sequences pg_statistic_ext pg_subscription
	pg_trigger information_schema.parameters information_schema.referential_constraints
	information_schema.routines information_schema.sequences information_schema.triggers`

func find(schema, name string) (view string, ok bool) {
	if schema != "" && schema != "pg_catalog" {
		name = schema + "." + name
	}
	view, ok = views()[name]
	return view, ok
}

// bases has the columns of the tables that the views read. They are in the schema "base".
var bases = map[string]string{
	"relation": "oid:int name:text kind:text width:int indexed:bool checks:int",
	"field":    "relation:int number:int name:text type:int required:bool initial:text generated:bool",
	"part":     "oid:int name:text kind:text relation:int width:int is_unique:bool contype:text keys:vector options:vector condition:text",
	"type":     "oid:int name:text shown:text size:int category:text array_oid:int element:int",
	"setting":  "name:text value:text",
	"portal":   "name:text held:bool",
	"database": "oid:int name:text",
	"keyword":  "word:text",
}

// Relation implements [pgselect.Catalog].
func (c *catalog) Relation(schema, name string) (pgselect.Relation, bool) {
	if schema != "base" || bases[name] == "" {
		view, ok := find(schema, name)
		return pgselect.Relation{View: view}, ok
	}
	c.needed[name] = true
	r := pgselect.Relation{SQL: name}
	for column := range strings.FieldsSeq(bases[name]) {
		name, kind, _ := strings.Cut(column, ":")
		r.Columns = append(r.Columns, pgselect.Expr{Name: name, Kind: pgselect.Kind(kind)})
	}
	return r, true
}

// baseTables returns the base tables that the statement reads.
func (c *catalog) baseTables() ([]mergedsql.MemoryTable, error) {
	rows := baseRows{}
	if c.needed["relation"] || c.needed["field"] || c.needed["part"] {
		m, err := c.load()
		if err != nil {
			return nil, err
		}
		rows.addModel(m)
	}
	for _, t := range pgvalue.Known {
		rows.add("type", t.OID, t.Name, t.Shown, t.Size, t.Category, t.ArrayOID, 0)
		rows.add("type", t.ArrayOID, "_"+t.Name, t.Shown+"[]", -1, "A", 0, t.OID)
	}
	settings := c.settings()
	for _, name := range slices.Sorted(maps.Keys(settings)) {
		rows.add("setting", name, settings[name])
	}
	for _, name := range slices.Sorted(maps.Keys(c.session.Cursors)) {
		rows.add("portal", name, c.session.Cursors[name])
	}
	for _, word := range keywords {
		rows.add("keyword", word)
	}
	for i, name := range c.session.Databases {
		rows.add("database", 6+i, name)
	}
	if !slices.Contains(c.session.Databases, c.session.Database) {
		rows.add("database", 5, c.session.Database)
	}
	var tables []mergedsql.MemoryTable
	for name := range c.needed {
		t := mergedsql.MemoryTable{Name: name, Rows: rows[name]}
		for i := range strings.Fields(bases[name]) {
			t.Columns = append(t.Columns, "c"+strconv.Itoa(i+1))
		}
		tables = append(tables, t)
	}
	return tables, nil
}

// settings returns those of the session, and the constants that drivers ask for.
func (c *catalog) settings() map[string]string {
	settings := map[string]string{"max_index_keys": "200", "default_table_access_method": "heap"}
	maps.Copy(settings, c.session.Settings)
	return settings
}

type baseRows map[string][][]record.Value

func (b baseRows) add(table string, values ...any) {
	row := make([]record.Value, len(values))
	for i, v := range values {
		row[i] = record.Of(v)
	}
	b[table] = append(b[table], row)
}

func (b baseRows) addModel(m *model) {
	indexed, checks := map[*relation]bool{}, map[*relation]int{}
	for _, r := range m.relations {
		if r.table == nil {
			continue
		}
		keys, options := make([]int, len(r.columns)), make([]int, len(r.columns))
		for i, c := range r.columns {
			if keys[i] = c.number; c.descending {
				options[i] = 1
			}
		}
		b.add("part", r.oid, r.name, r.kind, r.table.oid, len(keys), r.unique, r.constraint, toJSON(keys), toJSON(options), r.condition)
		if r.kind == "c" {
			checks[r.table]++
		} else {
			indexed[r.table] = true
		}
	}
	for _, r := range m.relations {
		if r.kind != "c" {
			b.add("relation", r.oid, r.name, r.kind, len(r.columns), indexed[r], checks[r])
		}
		for i, c := range r.columns {
			isTable := r.table == nil
			var initial any
			if isTable && c.Default != nil {
				initial = *c.Default
			}
			b.add("field", r.oid, i+1, c.Name, int64(c.typ()), isTable && c.NotNull != 0, initial, isTable && c.generated)
		}
	}
}

// toJSON encodes a list of numbers, strings and nils.
func toJSON(list any) string {
	text, _ := json.Marshal(list)
	return string(text)
}
