//go:build integration

package fileimport_test

import (
	"maps"
	"os/exec"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/firebreak-dev/firebreak/internal/ops/data/fileimport"
)

const otherSQL = `
CREATE TABLE machines (id TEXT PRIMARY KEY, app TEXT, port INTEGER, doc TEXT, name TEXT AS (json_extract(doc, '$.name')));
INSERT INTO machines (id, app, port, doc) SELECT printf('m%05d', x), 'app' || (x % 7), x, CASE WHEN x % 3 THEN '{"name":"n' || x || '"}' END
	FROM (WITH RECURSIVE n(x) AS (SELECT 0 UNION ALL SELECT x + 1 FROM n WHERE x < 2499) SELECT x FROM n);
CREATE TABLE types (id TEXT PRIMARY KEY, i, r, t, b);
INSERT INTO types VALUES ('a', 9223372036854775807, 1e300, 'tëxt', x'00ff'), ('b', -5, -0.0, '', x''), ('c', NULL, 9e999, 'x' || char(0) || 'y', NULL);
CREATE TABLE pairs (b, a, PRIMARY KEY (b, a));
INSERT INTO pairs VALUES (2, 'x'), (1, 'y');
CREATE VIEW v AS SELECT 1;
CREATE TRIGGER trig AFTER INSERT ON types BEGIN SELECT nosuch(); END;
`

func TestImportOfADatabaseKeepsEveryValue(t *testing.T) {
	n := startTarget(t)
	path := n.SQLiteFile(otherSQL)
	want := map[string]fileimport.Counts{
		"machines": {Rows: 2500, Written: 2500, Changed: 2500},
		"types":    {Rows: 3, Written: 3, Changed: 3},
		"pairs":    {Rows: 2, Written: 2, Changed: 2},
	}
	if got := n.sqlite(path); got.code != 0 || !maps.Equal(got.tables, want) {
		t.Errorf("%v\nwant %v", got, want)
	}
	for _, sql := range []string{
		"id, typeof(i), i, typeof(r), r = 1e300, r = 9e999, r = 0, typeof(t), length(t), hex(t), typeof(b), hex(b) FROM types ORDER BY id",
		"count(*), sum(port), count(doc), count(name), max(id) FROM machines", "a, b FROM pairs ORDER BY a",
	} {
		sql = "SELECT json_array(" + strings.Replace(sql, " FROM", ") FROM", 1)
		there, err := exec.Command("sqlite3", "-list", "-noheader", path, sql).Output()
		if err != nil {
			t.Fatal(err)
		}
		rows, err := n.Query(sql)
		here := ""
		for _, row := range rows {
			here += row[0].Data + "\n"
		}
		if diff := cmp.Diff(string(there), here); diff != "" || err != nil {
			t.Errorf("%s: %v (-there +here):\n%s", sql, err, diff)
		}
	}
	again := n.sqlite(path)
	if c := again.tables; again.code != 0 || c["machines"].Changed != 0 || c["types"].Changed != 0 || c["machines"].Written != 2500 {
		t.Errorf("the same again changes rows: %v", again)
	}
}
