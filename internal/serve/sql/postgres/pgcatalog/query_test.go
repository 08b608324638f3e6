package pgcatalog_test

import (
	"context"
	"errors"
	"path/filepath"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/jackc/pgx/v5/pgtype"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/postgres/pgcatalog"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/postgres/pgvalue"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/postgres/sqlstate"
)

func wantRows(t *testing.T, s pgcatalog.Session, sql string, want ...string) {
	t.Helper()
	result, err := pgcatalog.Query(t.Context(), s, sql, nil)
	if err != nil {
		t.Fatalf("%s: %v", sql, err)
	}
	if diff := cmp.Diff(want, lines(result)[1:]); diff != "" {
		t.Errorf("%s (-want +got):\n%s", sql, diff)
	}
}

func TestDefinitionsComeFromTheSchema(t *testing.T) {
	s := session(t, `
		CREATE TABLE t (a TEXT NOT NULL, b INTEGER NOT NULL CHECK (b > 0), "index" BOOLEAN, doc JSON,
			twice INTEGER GENERATED ALWAYS AS (CAST(b AS INTEGER) * 2), PRIMARY KEY (b, a));
		CREATE INDEX part ON t ("index" DESC, lower(a), A COLLATE NOCASE) WHERE b IN (1, 2);`)
	wantRows(t, s, `SELECT column_name, data_type, generation_expression FROM information_schema.columns`,
		"a|text|NULL", "b|bigint|NULL", "index|boolean|NULL", "doc|text|NULL", "twice|bigint|CAST(b AS INTEGER) * 2")
	wantRows(t, s, `SELECT indexrelid::regclass, indkey, indoption, pg_get_indexdef(indexrelid) FROM pg_index ORDER BY indisprimary`,
		`part|3 0 1|1 0 0|CREATE INDEX part ON public.t USING btree ("index" DESC, lower(a), a) WHERE b IN (1, 2)`,
		`t_pkey|2 1|0 0|CREATE UNIQUE INDEX t_pkey ON public.t USING btree (b, a)`)
	wantRows(t, s, `SELECT conname, conkey, pg_get_constraintdef(oid) FROM pg_constraint ORDER BY 1`,
		"t_check1|NULL|CHECK (b > 0)", "t_pkey|{2,1}|PRIMARY KEY (b, a)")
}

func TestLocalTablesShowTheirUniqueKeys(t *testing.T) {
	s := session(t, "-- firebreak: local\nCREATE TABLE _fbx (a TEXT UNIQUE, b DECIMAL(10, 2), CONSTRAINT both_ UNIQUE (b, a));")
	wantRows(t, s, `SELECT conname, contype, conkey, pg_get_constraintdef(oid) FROM pg_constraint ORDER BY 1`,
		"_fbx_key1|u|{1}|UNIQUE (a)", "both_|u|{2,1}|UNIQUE (b, a)")
}

func TestTheTablesOfAFollowerAreNotListed(t *testing.T) {
	s := session(t, "-- firebreak: local\nCREATE TABLE _agreed_t (a);\n-- firebreak: local\nCREATE TABLE _followed (a);")
	wantRows(t, s, `SELECT count(*) FROM pg_tables WHERE tablename IN ('_agreed_t', '_followed')`, "0")
}

func TestViewsShowTheirSelect(t *testing.T) {
	s := session(t)
	s.Read = func(context.Context, string) ([][]record.Value, error) {
		return [][]record.Value{{record.Of("V"), record.Of("CREATE VIEW V (a) AS\nSELECT 1 AS one"), record.Of(`[{"Name": "a"}]`), record.Of("{}")}}, nil
	}
	wantRows(t, s, `SELECT viewname, definition, view_definition FROM pg_views, information_schema.views`, "V|SELECT 1 AS one|SELECT 1 AS one")
}

func TestReadOnlySessionsHaveNoPrivilegeToWrite(t *testing.T) {
	const sql = `SELECT has_table_privilege('t', 'insert'), has_table_privilege(user, 't', 'UPDATE, SELECT'), has_schema_privilege('public', 'CREATE')`
	s := session(t)
	wantRows(t, s, sql, "t|t|f")
	s.Settings["transaction_read_only"] = "on"
	wantRows(t, s, sql, "f|t|f")
}

func TestRegionsWithDifferentSchemasShowEachTableOnce(t *testing.T) {
	const old, newer = `CREATE TABLE m (id TEXT NOT NULL PRIMARY KEY);`,
		`CREATE TABLE m (id TEXT NOT NULL PRIMARY KEY, added TEXT); CREATE TABLE a (id TEXT NOT NULL PRIMARY KEY);`
	s := session(t, old, newer, old)
	wantRows(t, s, `SELECT table_name, column_name FROM information_schema.columns ORDER BY 1, ordinal_position`, "a|id", "m|id", "m|added")

	// A tool that has looked up a table before the change still finds it.
	const sql = `SELECT 'm'::regclass::oid`
	before, err := pgcatalog.Query(t.Context(), session(t, old), sql, nil)
	if err != nil {
		t.Fatal(err)
	}
	wantRows(t, s, sql, lines(before)[1])
}

func TestOnlyQuestionsAboutTablesNeedTheRegions(t *testing.T) {
	s, dead := session(t), sqlstate.Partial.Errorf("region iad did not answer")
	s.Read = func(context.Context, string) ([][]record.Value, error) { return nil, dead }
	wantRows(t, s, `SELECT current_setting('server_version'), pg_backend_pid(), typname FROM pg_type WHERE oid = 20`, "15.0|7|int8")
	for _, sql := range []string{`SELECT * FROM pg_tables`, `SELECT to_regclass('machines')`} {
		if _, err := pgcatalog.Query(t.Context(), s, sql, nil); !errors.Is(err, dead) {
			t.Errorf("%s: %v, want the region's error", sql, err)
		}
	}
}

func TestColumnsAndParametersHaveTypes(t *testing.T) {
	const sql = `SELECT relname, NOT relhasindex, count(*), reltuples, array_agg(relkind)
		FROM pg_class WHERE relname = $1 AND oid > $2 AND relhasindex = $3 AND relnatts = ANY($4) GROUP BY 1, 2, 4`
	result, err := pgcatalog.Query(t.Context(), session(t, fleetSchema), sql, make([]record.Value, 4))
	if err != nil {
		t.Fatal(err)
	}
	got := pgcatalog.Params(sql, 4)
	for _, c := range result.Columns {
		got = append(got, c.Type)
	}
	want := []pgvalue.Type{pgvalue.Text, pgvalue.Int8, pgvalue.Bool, pgvalue.Int8.Array(),
		pgvalue.Text, pgvalue.Bool, pgvalue.Int8, pgvalue.Float8, pgvalue.Text.Array()}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("types of parameters, then of columns (-want +got):\n%s", diff)
	}
}

func TestWhatTheCatalogCannotAnswerIsAnError(t *testing.T) {
	s := session(t, fleetSchema)
	for sql, want := range map[string]sqlstate.Code{
		`SELECT * FROM pg_catalog.pg_locks`:                                             sqlstate.UnknownTable,
		`SELECT * FROM pg_class, machines`:                                              sqlstate.UnknownTable,
		`SELECT 'nothing'::regclass`:                                                    sqlstate.UnknownTable,
		`SELECT * FROM pg_class, sqlite_schema`:                                         sqlstate.UnknownTable,
		`SELECT 1 FROM pg_class LEFT JOIN pg_trigger t ON true WHERE relfrozenxid > 0`:  sqlstate.UnknownColumn,
		`SELECT 1 FROM pg_trigger t RIGHT JOIN pg_class ON true WHERE relfrozenxid > 0`: sqlstate.UnknownColumn,
		`SELECT greatest(1, t.oid) FROM pg_class LEFT JOIN pg_trigger t ON true`:        sqlstate.UnknownFunction,
		`SELECT json_agg(proname) FROM pg_proc`:                                         sqlstate.UnknownFunction,
		`SELECT "relnam" FROM pg_class`:                                                 sqlstate.UnknownColumn,
		`SELECT pg_sleep(1)`:                                                            sqlstate.UnknownFunction,
		`SELECT current_setting('nothing')`:                                             sqlstate.UnknownObject,
		`SELECT 1 FROM pg_class WHERE oid = 'machines'`:                                 sqlstate.BadText,
		`SELECT 1 FROM pg_class WHERE relname ~ '('`:                                    sqlstate.BadData,
		`SELECT 1 FROM pg_class WHERE relname SIMILAR TO 'm%'`:                          sqlstate.NotSupported,
		`SELECT version(); SELECT 1`:                                                    sqlstate.NotSupported,
		`SELECT * FROM pg_am, generate_series(1, 1000000)`:                              sqlstate.OverLimit,
	} {
		_, err := pgcatalog.Query(t.Context(), s, sql, nil)
		if e, ok := errors.AsType[*sqlstate.Error](err); !ok || e.Code != want {
			t.Errorf("%s: %#v, want code %s", sql, err, want)
		}
	}
}

// FuzzQuery wants an error with a code, or an answer that a client can get.
func FuzzQuery(f *testing.F) {
	s := session(f, fleetSchema)
	paths, _ := filepath.Glob("testdata/*.txt")
	for _, path := range paths {
		_, _, all := examples(f, path)
		for _, e := range all {
			f.Add(e.sql, "machines")
		}
	}
	f.Fuzz(func(t *testing.T, sql, arg string) {
		pgcatalog.Asks(sql)
		result, err := pgcatalog.Query(t.Context(), s, sql, []record.Value{record.Of(arg), record.Of(arg), record.Int(1)})
		if _, ok := errors.AsType[*sqlstate.Error](err); err != nil && !ok {
			t.Fatalf("error without a code: %v", err)
		}
		lines(result)
	})
}

func TestArraysReachClientsInBothFormats(t *testing.T) {
	result, err := pgcatalog.Query(t.Context(), session(t), `SELECT ARRAY['a b', NULL, 'null', '"\', ''], ARRAY[1, 2], ARRAY[true], '{}'::text[]`, nil)
	if err != nil {
		t.Fatal(err)
	}
	want := [][]any{{"a b", nil, "null", `"\`, ""}, {int64(1), int64(2)}, {true}, {}}
	for i, c := range result.Columns {
		binary, err := pgvalue.AppendBinary(nil, c.Type, result.Rows[0][i])
		if err != nil {
			t.Fatal(err)
		}
		for format, data := range [][]byte{pgvalue.AppendText(nil, c.Type, result.Rows[0][i]), binary} {
			var got []any
			if err := pgtype.NewMap().Scan(uint32(c.Type), int16(format), data, &got); err != nil || !cmp.Equal(want[i], got) {
				t.Errorf("column %d in format %d: %#v, %v; want %#v", i, format, got, err, want[i])
			}
		}
	}
}
