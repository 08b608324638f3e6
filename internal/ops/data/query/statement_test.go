package query_test

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/firebreak-dev/firebreak/internal/ops/data/query"
)

func TestReadsAndWrites(t *testing.T) {
	for sql, want := range map[string]bool{
		"SELECT 1": true, "/* a */ select 1": true, "VALUES (1)": true, "EXPLAIN DELETE FROM t": true, "PRAGMA table_list": true, "": true,
		"WITH a AS (SELECT 1), b(x) AS (VALUES (2)) SELECT * FROM a": true, "WITH a AS (SELECT 1) INSERT INTO t SELECT * FROM a": false,
		"WITH a AS (SELECT 1) UPDATE t SET x = (SELECT 1)": false, "WITH RECURSIVE a AS (SELECT 1) REPLACE INTO t SELECT 1": false,
		"INSERT INTO t SELECT 1": false, "DROP TABLE t": false, "COMMIT": false, "nonsense": false,
	} {
		if got := query.IsRead(sql); got != want {
			t.Errorf("%q reads: %v", sql, got)
		}
	}
}

func TestSplitKnowsTextsNamesAndComments(t *testing.T) {
	stmts, rest := query.Split("SELECT ';', \";\", [;] -- ;\n; /* ; */ ;; INSERT INTO t VALUES ('a\n;') ; SELECT 'open;")
	if diff := cmp.Diff([]string{"SELECT ';', \";\", [;] -- ;", "INSERT INTO t VALUES ('a\n;')"}, stmts); diff != "" || rest != " SELECT 'open;" {
		t.Errorf("%s rest %q", diff, rest)
	}
}
