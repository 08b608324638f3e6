package sqlite

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/schema"
	"github.com/firebreak-dev/firebreak/internal/engine/sqltext"
	"github.com/firebreak-dev/firebreak/internal/engine/store/dbfile"
	"github.com/firebreak-dev/firebreak/internal/engine/store/layout"
)

// createTables creates or extends tables. It returns the tables to which it has added columns.
func createTables(c *dbfile.Conn, tables []*layout.Table) (wider []*layout.Table, err error) {
	for _, t := range tables {
		added, err := createTable(c, t)
		if err != nil {
			return nil, fmt.Errorf("table %s: %w", t.Name, err)
		}
		if added {
			wider = append(wider, t)
		}
	}
	return wider, nil
}

// createTable creates t with its indexes, metadata table and triggers, or adds what is missing.
// Added reports whether an existing table got new columns.
func createTable(c *dbfile.Conn, t *layout.Table) (added bool, err error) {
	have, err := dbfile.Columns(c, t.Name)
	if err != nil {
		return false, err
	}
	if t.Kind == 0 {
		return false, createLocal(c, t, have)
	}
	if len(have) == 0 {
		err = c.Script(t.SQL())
	} else {
		added, err = alterTable(c, t, have)
	}
	if err == nil {
		err = layout.CreateIndexes(c, t)
	}
	if err != nil {
		return added, err
	}
	// Triggers name the columns, so they are created again.
	if err := dropTriggers(c, t.Name); err != nil {
		return added, err
	}
	return added, c.Script(t.DDL()...)
}

// isReplicated reports whether a table in the file has a metadata table.
func isReplicated(c *dbfile.Conn, table string) (bool, error) {
	r, err := c.Row(`SELECT count(*) FROM sqlite_schema WHERE type = 'table' AND name = ?`, "_fb_rows_"+table)
	return err == nil && r[0].Int > 0, err
}

// createLocal runs the statements of a local table that create what is missing.
func createLocal(c *dbfile.Conn, t *layout.Table, have map[string]string) error {
	if len(have) == 0 {
		if len(t.Local) == 0 {
			return fmt.Errorf("it has no CREATE TABLE statement")
		}
		return c.Script(t.Local...)
	}
	if was, err := isReplicated(c, t.Name); err != nil {
		return err
	} else if was {
		return fmt.Errorf("it is replicated in the database but local in the schema; give the local table another name")
	}
	for _, n := range t.ColumnOrder() {
		if _, ok := have[n]; !ok || len(have) != len(t.ColumnOrder()) {
			return fmt.Errorf("the local table has different columns in the database and in the schema; run DROP TABLE %s, or give the new table another name", t.Name)
		}
	}
	for _, sql := range t.Local[min(1, len(t.Local)):] {
		if err := c.Script(ifNotExists(sql)); err != nil {
			return err
		}
	}
	return nil
}

// ifNotExists adds IF NOT EXISTS to a CREATE INDEX statement.
func ifNotExists(sql string) string {
	for _, t := range sqltext.Lex(sql) {
		switch {
		case t.Is("IF"):
			return sql
		case t.Is("INDEX"):
			return sql[:t.End] + " IF NOT EXISTS " + sql[t.End:]
		}
	}
	return sql
}

// alterTable adds the columns that the table in the file lacks.
func alterTable(c *dbfile.Conn, t *layout.Table, have map[string]string) (added bool, err error) {
	if was, err := isReplicated(c, t.Name); err != nil || !was {
		return false, cmp.Or(err, fmt.Errorf("a local table has the same name; run DROP TABLE %s, or give the new table another name", t.Name))
	}
	for name := range have {
		if !slices.Contains(t.ColumnOrder(), name) {
			return false, fmt.Errorf("column %s is in the database but not in the schema", name)
		}
	}
	for _, k := range slices.Concat(t.Key, t.Columns) {
		got, ok := have[k.Name]
		if ok && got != k.Type {
			return false, fmt.Errorf("column %s is %s in the database and %s in the schema", k.Name, got, k.Type)
		}
		if ok {
			continue
		}
		if k.Expr != "" || k.NotNull && k.Default.Type == record.Null || slices.ContainsFunc(t.Key, func(x schema.Column) bool { return x.Name == k.Name }) {
			return false, fmt.Errorf("column %s cannot be added: give it a constant default, or remove NOT NULL", k.Name)
		}
		if err := addColumn(c, t, k.SQL()); err != nil {
			return added, err
		}
		added = true
	}
	for _, g := range t.Generated {
		if _, ok := have[g.Name]; ok {
			continue
		}
		if g.Stored {
			return added, fmt.Errorf("generated column %s cannot be added STORED; make it VIRTUAL", g.Name)
		}
		if err := addColumn(c, t, g.SQL()); err != nil {
			return added, err
		}
	}
	return added, nil
}

func addColumn(c *dbfile.Conn, t *layout.Table, def string) error {
	return c.Script(fmt.Sprintf("ALTER TABLE %s ADD COLUMN %s", schema.Quote(t.Name), def))
}

// dropViews drops all views.
func dropViews(c *dbfile.Conn) error {
	views, err := c.All(context.Background(), `SELECT name FROM sqlite_schema WHERE type = 'view'`)
	if err != nil {
		return err
	}
	for _, v := range views {
		if err := c.Script("DROP VIEW " + schema.Quote(v[0].Data)); err != nil {
			return err
		}
	}
	return nil
}

// createViews replaces all views by _fb_changes and the configured ones. `all` must include the
// users' tables.
func createViews(c *dbfile.Conn, all []*layout.Table, configured []string) error {
	if err := dropViews(c); err != nil {
		return err
	}
	for _, v := range append([]string{changesView(all)}, configured...) {
		if err := c.Script(v); err != nil {
			return fmt.Errorf("create view: %w", err)
		}
	}
	return nil
}

// changesView returns the statement for the view _fb_changes. It has the changeset of every shared
// row and tombstone, and the node of every owned row.
func changesView(tables []*layout.Table) string {
	const groups = 50 // SQLite limits the terms of a compound SELECT
	const start = `w.node || '/' || w.boot || '/' || printf('%016x', w.bits)`
	var parts, all []string
	for _, t := range tables {
		if t.Kind == 0 || t.Internal() {
			continue
		}
		key := make([]string, len(t.Key))
		for i, k := range t.Key {
			key[i] = "quote(r." + schema.Quote(k.Name) + ")"
		}
		name, text := schema.Literal(record.Of(t.Name)), strings.Join(key, " || ', ' || ")
		if t.Kind == record.Owned {
			parts = append(parts, fmt.Sprintf(`SELECT r.%s AS writer, NULL AS version, NULL AS wall, %s AS "table", %s AS key, 0 AS deleted FROM %s r`,
				schema.Quote(t.Key[0].Name), name, text, schema.Quote(t.Name)))
			continue
		}
		parts = append(parts, fmt.Sprintf(`SELECT %s AS writer, r._fb_v AS version, r._fb_wall AS wall, %s AS "table", %s AS key, r._fb_del > 0 AS deleted `+
			`FROM %s r JOIN _fb_writers w ON w.id = r._fb_w`, start, name, text, t.Metadata))
	}
	for group := range slices.Chunk(parts, groups) {
		all = append(all, "SELECT * FROM ("+strings.Join(group, " UNION ALL ")+")")
	}
	if len(all) == 0 {
		all = []string{"SELECT '' AS writer, 0 AS version, 0 AS wall, '' AS \"table\", '' AS key, 0 AS deleted WHERE 0"}
	}
	return "CREATE VIEW _fb_changes (writer, version, wall, \"table\", key, deleted) AS " + strings.Join(all, " UNION ALL ")
}
