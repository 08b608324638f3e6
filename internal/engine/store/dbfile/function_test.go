package dbfile_test

import (
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/engine/schema/sqlfile"
	"github.com/firebreak-dev/firebreak/internal/engine/store/dbfile"
)

func inMemory(t testing.TB) *dbfile.Conn {
	c, err := dbfile.OpenDSN(":memory:")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	return c
}

func TestAddedFunctions(t *testing.T) {
	c := inMemory(t)
	series := func(args string) string { return "(SELECT group_concat(value) FROM generate_series(" + args + "))" }
	contains := func(a, b string) string { return "corro_json_contains('" + a + "', '" + b + "')" }
	for expr, want := range map[string]string{
		series("1, 3"): "1,2,3", series("0, 10, 4"): "0,4,8", series("3, 1, -1"): "3,2,1", series("1, 2, 0"): "1,2",
		series("3, 1"): "NULL", series("1, 3, -1"): "NULL", series("1, NULL"): "NULL", series("4294967295"): "4294967295",
		series("9223372036854775806, 9223372036854775807"):                                     "9223372036854775806,9223372036854775807",
		series("-1, -9223372036854775808, -9223372036854775808"):                               "-1",
		"(SELECT count(*) FROM generate_series(1, b.value) a, generate_series(1, 3) b)":        "6",
		"(SELECT value FROM generate_series(1, 9, 2) WHERE value < 6 ORDER BY 1 DESC LIMIT 1)": "5",

		contains(`{}`, `{"a": 1}`): "1", contains(`{"a": 1}`, `{}`): "0", contains(`{"a": null}`, `{}`): "0", contains(`{}`, `[]`): "0",
		contains(`{"a": {"b": "\u0078"}}`, `{"c": 1, "a": {"b": "x", "d": 2}}`): "1",
		contains(`{"a": [1]}`, `{"a": [1, 2]}`):                                 "0",
		contains(`[{"a": 1}]`, `[{"a": 1, "b": 2}]`):                            "0",
		contains(`[{"a": 1, "b": 2}]`, `[{"b": 2, "a": 1}]`):                    "1",
		contains(`1`, `1.0`): "0", contains(`1.50`, `15e-1`): "1", contains(`1`, `"1"`): "0", contains(`"a"`, `{}`): "0",
		contains(`9007199254740993`, `9007199254740992`): "0",
		"corro_json_contains('{}', NULL)":                "NULL",
		contains(`{}`, `{} x`):                           "error: argument 2 is not JSON",
		contains(``, `{}`):                               "error: argument 1 is not JSON",
		"corro_json_contains(jsonb('{}'), '{}')":         "error: argument 1 is not text",
		"corro_json_contains(json(jsonb('{}')), '{}')":   "1",
		"corro_json_contains('{}', hex(zeroblob(1e6)))":  "error: over the limit",

		"(SELECT CASE WHEN json_valid(v) THEN corro_json_contains('{}', v) END FROM (SELECT 'x' AS v))": "NULL",

		"soundex('Tymczak')": "T522", "soundex('Pfister')": "P236", "soundex(' lee')": "L000", "soundex(NULL)": "?000",
	} {
		row, err := c.Row("SELECT coalesce(CAST(" + expr + " AS TEXT), 'NULL')")
		if text, fails := strings.CutPrefix(want, "error: "); fails && (err == nil || !strings.Contains(err.Error(), text)) || !fails && (err != nil || row[0].Data != want) {
			t.Errorf("%s = %v, %v; want %s", expr, row, err, want)
		}
	}
}

func TestSchemaFilesCannotDependOnAddedFunctions(t *testing.T) {
	const table = "CREATE TABLE t (k TEXT NOT NULL PRIMARY KEY, v TEXT"
	for _, rest := range []string{
		" CHECK (corro_json_contains('{}', v)))", ", g AS (SOUNDEX(v)))", "); CREATE INDEX i ON t (soundex(v))",
		"); CREATE INDEX i ON t (v) WHERE corro_json_contains('{}', v)",
	} {
		if _, err := sqlfile.ParseSQL(table + rest); err == nil || !strings.Contains(err.Error(), "call it in your queries") {
			t.Errorf("%s: %v", rest, err)
		}
	}
}

func FuzzJSONContainsItself(f *testing.F) {
	for _, text := range []string{`{"a": [1, 2.0, {"b": null}], "a": 1e999}`, `"\ud800"`, `[`, "1\x00"} {
		f.Add(text)
	}
	c := inMemory(f)
	f.Fuzz(func(t *testing.T, text string) {
		if row, err := c.Row("SELECT corro_json_contains(?1, ?1)", text); err == nil && row[0].Int != 1 {
			t.Errorf("%q does not contain itself", text)
		}
	})
}
