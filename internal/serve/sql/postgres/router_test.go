package postgres_test

import (
	"context"
	"slices"
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/engine/store/sqlite"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/postgres"
)

// regions is a router for the regions nrt and ams, which have the same rows. No app runs there.
// It answers a merged query from one of them.
type regions struct{ db *sqlite.DB }

func (r regions) Read(ctx context.Context, q postgres.Query, out *postgres.Result) error {
	for _, name := range []string{"nrt", "ams"} {
		if q.Scope.App != "" || len(q.Scope.Regions) > 0 && !slices.Contains(q.Scope.Regions, name) {
			continue
		}
		_, err := r.db.Query(ctx, sqlite.Query{SQL: q.SQL, Args: q.Args, Timeout: q.Timeout}, func(columns []string, row store.Row) error {
			if row == nil {
				out.SetColumns(columns)
				return nil
			}
			return out.Add(name, row)
		})
		if err != nil || q.Scope.Any || q.Scope.Merged {
			return err
		}
	}
	return nil
}

func serveRouter(t *testing.T) port {
	db := openDB(t, 0)
	serve(t, nodeOf(db)).connect().run("INSERT INTO things (id, n) VALUES ('a', 1), ('b', 2)")
	return serve(t, postgres.Config{Reader: regions{db}, Router: true})
}

func (c *client) wantColumns(want, sql string) {
	c.t.Helper()
	rows, _ := c.Query(c.t.Context(), sql)
	var names []string
	for _, f := range rows.FieldDescriptions() {
		names = append(names, f.Name)
	}
	if rows.Close(); rows.Err() != nil || strings.Join(names, " ") != want {
		c.t.Errorf("%s: columns are %q, %v; want %s", sql, names, rows.Err(), want)
	}
}

func TestRouterPutsTheRegionFirst(t *testing.T) {
	p := serveRouter(t)
	for _, mode := range []string{prepared, untyped, simple} {
		c := p.connect(mode)
		c.want("[ams a] [ams b] [nrt a] [nrt b]", ids)
		c.want("[ams 1] [nrt 1]", "SELECT count(*) FROM things WHERE n > $1", 1)
		c.wantColumns("region id", ids)
		c.wantColumns("fleet_region Region", "SELECT id AS Region FROM things")
		c.want("[3]", "SELECT 1 + $1::int", 2)
		c.run("BEGIN; SET LOCAL firebreak.regions = 'nrt'")
		c.want("[nrt a] [nrt b]", ids)
		c.run("RESET ALL; SET LOCAL firebreak.app = web")
		c.wantColumns("region n", "SELECT n FROM things")
		c.want("", "PRAGMA table_info(things)")
		c.run("COMMIT")
		c.fails("42703", `SELECT id FROM things WHERE "region" = 'ams'`)
		c.fails("42704", "SET firebreak.region = 'nrt'")
		c.fails("22023", "SET firebreak.regions = 'no/name'")
		c.fails("25006", "DELETE FROM things")
	}
}

func TestReduceSeesTheRowsOfAllRegions(t *testing.T) {
	p := serveRouter(t)
	for _, mode := range []string{prepared, untyped, simple} {
		c := p.connect(mode)
		c.want("[ams 1] [ams 2] [nrt 1] [nrt 2]", "SELECT n FROM things")
		const reduce = "BEGIN; SET LOCAL firebreak.reduce = $$SELECT sum(n), min(region) || '!' FROM rows$$"
		c.run(reduce)
		if mode == prepared {
			c.fails("0A000", "SELECT n FROM things") // the client has kept the other columns
			c.run("ROLLBACK; " + reduce)
		}
		c.want("[6 ams!]", "SELECT n FROM things")
		c.want("[1]", "SELECT 1")
		if e := c.fails("42703", ids); !strings.HasPrefix(e.Message, "firebreak.reduce: ") {
			t.Errorf("error is %q", e.Message)
		}
	}
}
