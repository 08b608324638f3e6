package pgcatalog_test

import (
	"context"
	"encoding/json"
	"flag"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/schema/sqlfile"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/engine/store/sqlite"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/postgres/pgcatalog"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/postgres/pgvalue"
)

var rewrite = flag.Bool("rewrite", false, "write the answers into testdata")

const fleetSchema = `
CREATE TABLE machines (id TEXT NOT NULL PRIMARY KEY, app TEXT NOT NULL DEFAULT '', port INTEGER DEFAULT 80, load REAL, meta BLOB);
CREATE INDEX machines_app ON machines (app, port);
CREATE TABLE "Größe ""x""" ("Key" INTEGER NOT NULL, "order" TEXT NOT NULL, "a b" TEXT, PRIMARY KEY ("Key", "order"));`

// session returns a session that reads a real store for each schema, as a router reads regions.
func session(tb testing.TB, schemas ...string) pgcatalog.Session {
	tb.Helper()
	var stores []*sqlite.DB
	for _, sql := range schemas {
		tables, err := sqlfile.ParseSQL(sql)
		if err != nil {
			tb.Fatal(err)
		}
		db, err := sqlite.Open(tb.Context(), sqlite.Config{Path: filepath.Join(tb.TempDir(), "db"), Fleet: "test", Cluster: "region/iad", Node: "w1", Tables: tables})
		if err != nil {
			tb.Fatal(err)
		}
		tb.Cleanup(func() { db.Close() })
		stores = append(stores, db)
	}
	return pgcatalog.Session{
		User: "firebreak", Database: "firebreak", Process: 7, Release: "1.2.3",
		Settings: map[string]string{
			"server_version": "15.0", "server_version_num": "150000", "search_path": `"$user", public`,
			"default_transaction_isolation": "read committed",
		},
		Read: func(ctx context.Context, sql string) (rows [][]record.Value, err error) {
			for _, db := range stores {
				_, err := db.Query(ctx, sqlite.Query{SQL: sql}, func(_ []string, r store.Row) error {
					if r != nil {
						rows = append(rows, append([]record.Value(nil), r...))
					}
					return nil
				})
				if err != nil {
					return nil, err
				}
			}
			return rows, nil
		},
	}
}

// lines returns the names of the columns, and the rows as a client gets them.
func lines(r pgcatalog.Result) []string {
	var names []string
	for _, c := range r.Columns {
		names = append(names, c.Name)
	}
	out := []string{strings.Join(names, "|")}
	for _, row := range r.Rows {
		texts := make([]string, len(row))
		for i, v := range row {
			if texts[i] = "NULL"; v.Type != record.Null {
				texts[i] = string(pgvalue.AppendText(nil, r.Columns[i].Type, v))
			}
		}
		out = append(out, strings.Join(texts, "|"))
	}
	return out
}

// example is a paragraph of a file in testdata: a statement, its arguments, and the answer after "> ".
type example struct {
	question string // all but the answer
	sql      string
	args     []record.Value
}

func examples(tb testing.TB, path string) (file, header string, all []example) {
	tb.Helper()
	data, err := os.ReadFile(path)
	if err != nil {
		tb.Fatal(err)
	}
	paragraphs := strings.Split(string(data), "\n\n")
	for _, p := range paragraphs[1:] {
		var e example
		e.question, _, _ = strings.Cut(strings.TrimSpace(p), "\n> ")
		sql, list, hasArgs := strings.Cut(e.question, "\nargs ")
		var args []string
		if err := json.Unmarshal([]byte(list), &args); hasArgs && err != nil {
			tb.Fatal(err)
		}
		for _, arg := range args {
			e.args = append(e.args, record.Of(arg))
		}
		e.sql = sql
		all = append(all, e)
	}
	return string(data), paragraphs[0], all
}

// The answers were compared with those of PostgreSQL 15 or 18 for the same tables. They differ in what
// only PostgreSQL has, such as its system tables, sizes and privileges, and in the order of unsorted rows.
// All statements are our own. The tests in cmd/firebreak/e2e/clients/pgclients run the real clients.
func TestToolsGetTheirAnswers(t *testing.T) {
	s := session(t, fleetSchema)
	paths, _ := filepath.Glob("testdata/*.txt")
	for _, path := range paths {
		want, got, all := examples(t, path)
		for _, e := range all {
			if !pgcatalog.Asks(e.sql) {
				t.Errorf("not taken for a question to the catalog: %s", e.sql)
			}
			result, err := pgcatalog.Query(t.Context(), s, e.sql, e.args)
			if err != nil {
				t.Errorf("%v: %s", err, e.sql)
			}
			got += "\n\n" + e.question + "\n> " + strings.Join(lines(result), "\n> ")

			described, err := pgcatalog.Query(t.Context(), s, e.sql, make([]record.Value, len(e.args)))
			if diff := cmp.Diff(result.Columns, described.Columns); diff != "" {
				t.Errorf("%s: with NULL for each argument: %v\n%s", e.sql, err, diff)
			}
		}
		if got += "\n"; *rewrite {
			if err := os.WriteFile(path, []byte(got), 0o644); err != nil {
				t.Fatal(err)
			}
		} else if diff := cmp.Diff(want, got); diff != "" {
			t.Errorf("%s (-want +got):\n%s", path, diff)
		}
	}
}
