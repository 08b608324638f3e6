package postgres_test

import (
	"context"
	"fmt"
	"math"
	"os"
	"runtime"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgtype"

	"github.com/firebreak-dev/firebreak/internal/engine/store/sqlite"
	"github.com/firebreak-dev/firebreak/internal/fleet/coverage"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/postgres"
)

func TestValuesReturnAsTheyWereWritten(t *testing.T) {
	inEachMode(t, func(t *testing.T, c *client) {
		want := [][]any{
			{"", int64(math.MinInt64), math.Inf(-1), []byte{}, false},
			{"007", int64(math.MaxInt64), 0.1 + 0.2, []byte{0, 0xff, '\\'}, true},
			{`it's \x41 -- $1 ünï`, int64(-1), 5e-324, nil, nil},
		}
		for _, row := range want {
			if tag := c.run("INSERT INTO things (id, n, r, b, ok) VALUES ($1, $2, $3, $4, $5)", row...); tag != "INSERT 0 1" {
				t.Errorf("tag is %q", tag)
			}
		}
		rows, _ := c.Query(t.Context(), "SELECT id, n, r, b, ok FROM public.things ORDER BY id")
		got, err := pgx.CollectRows(rows, func(r pgx.CollectableRow) ([]any, error) { return r.Values() })
		if diff := cmp.Diff(want, got); err != nil || diff != "" {
			t.Errorf("%v (-want +got):\n%s", err, diff)
		}
		c.want("[text integer real blob integer]", "SELECT typeof(id), typeof(n), typeof(r), typeof(b), typeof(ok) FROM things WHERE id = $1", "007")
	})
}

func TestParametersGetTheTypeOfTheirPlace(t *testing.T) {
	inEachMode(t, func(t *testing.T, c *client) {
		c.run(`INSERT INTO things (id, n, b, doc) VALUES ('1', 1, x'01', '{"n": 5}'), ('a,"b', 2, x'02', '{}'), ('c', 3, NULL, '{}')`)
		c.want("[3]", "SELECT count(*) FROM things HAVING count(*) > $1", 2)
		c.want("[c]", "SELECT id FROM things WHERE n > $2 ORDER BY n DESC LIMIT $1", 1, 0)
		c.want("[1]", "SELECT id FROM things WHERE (doc ->> 'n')::int = $1", 5)
		c.want("[1]", "SELECT id FROM things WHERE doc ->> 'n' = $1", "5")
		c.want("[true false]", `SELECT 'a' = ANY(value), 'a' <> ALL(value) FROM (SELECT '["a"]' AS value)`)
		c.want("[[255]]", "UPDATE things SET b = coalesce($1, b) WHERE n = 1 RETURNING b", []byte{255})
		c.want(`[1] [2]`, "SELECT n FROM things WHERE id = ANY($1) ORDER BY n", []string{"1", `a,"b`})
		c.want(`[1] [3]`, "SELECT n FROM things WHERE n <> ALL($1) ORDER BY n", []int64{2})
		c.want(`[2]`, "SELECT n FROM things WHERE b = ANY($1)", [][]byte{{2}})
		c.want(``, "SELECT n FROM things WHERE n = ANY($1)", []int64{})
		c.want(`[2] [3]`, "SELECT n FROM things WHERE n = ANY(ARRAY[2, 3]) ORDER BY n")
		c.want(`[4 c]`, "UPDATE things SET n = n + $1 WHERE id = $2 RETURNING n, id", 1, "c")
	})
}

func TestComputedColumnsScanIntoTheirGoTypes(t *testing.T) {
	c := serveNode(t).connect(prepared)
	c.run("INSERT INTO things (id, n, r, x) VALUES ('a', 1, 0.5, 1), ('b', 4, 1, 2.5)")
	var count, sum int
	var mean, mixed float64
	var many bool
	err := c.QueryRow(t.Context(), "SELECT * FROM (SELECT count(*) AS c, sum(n) AS n, avg(r) mean, sum(x) AS mixed, count(*) > 1 AS many FROM things)").
		Scan(&count, &sum, &mean, &mixed, &many)
	if got := fmt.Sprint(count, sum, mean, mixed, many, err); got != "2 5 0.75 3.5 true <nil>" {
		t.Errorf("got %s", got)
	}
	c.want("[true]", "SELECT true")
	described, err := c.Prepare(t.Context(), "", "SELECT a.id, b.id, b.* FROM mine AS a, mine AS b")
	var names []string
	for _, f := range described.Fields {
		names = append(names, f.Name)
	}
	if got := fmt.Sprint(names, err); got != "[id id worker id] <nil>" {
		t.Errorf("columns are %s", got)
	}
}

func TestMixedColumnNeverGivesAWrongValue(t *testing.T) {
	p := serveNode(t)
	c := p.connect(simple)
	c.run("INSERT INTO things (id, n, x) VALUES ('a', 1, 9007199254740993), ('b', 0, 0.5), ('c', 0, NULL), ('d', 0, NULL)")
	c.run("UPDATE things SET n = column2 FROM (VALUES ('b', 'two'), ('c', 2.5), ('d', x'ff')) WHERE id = column1") // no declaration tells these types
	c.want(`[1] [two] [2.5] [\xff]`, "SELECT n FROM things ORDER BY id")
	c.want("[1] [2.5]", "SELECT n FROM things WHERE id IN ('a', 'c') ORDER BY id")
	var exact pgtype.Numeric
	if err := c.QueryRow(t.Context(), "SELECT x FROM things ORDER BY id").Scan(&exact); err != nil || exact.Int.Int64() != 9007199254740993 {
		t.Errorf("beside a real number, a large integer is %v, %v", exact.Int, err)
	}

	// This client relies on the description, in which n is a bigint.
	statement, err := c.Prepare(t.Context(), "mixed", "SELECT n FROM things ORDER BY id")
	if err != nil {
		t.Fatal(err)
	}
	result := c.PgConn().ExecStatement(t.Context(), statement, nil, nil, []int16{pgx.BinaryFormatCode}).Read()
	if e := wantCode(t, "42804", result.Err); len(result.Rows) > 0 || !strings.Contains(e.Hint, "AS TEXT") {
		t.Errorf("%d rows came with the error, and the hint %q", len(result.Rows), e.Hint)
	}
	p.connect(prepared).want("[1] [two] [2.5]", "SELECT CAST(n AS TEXT) FROM things WHERE id < 'd' ORDER BY id")

	for _, text := range []string{"printf('%s', x'61ff')", "'a' || char(0) || 'b'"} {
		c.fails("22021", "SELECT "+text)
		c.want("[97]", "SELECT unicode(CAST("+text+" AS BLOB))")
	}
}

func TestErrorsHaveTheirCodesAndTheSessionGoesOn(t *testing.T) {
	inEachMode(t, func(t *testing.T, c *client) {
		c.run("INSERT INTO things (id) VALUES ('a')")
		for _, e := range [][2]string{
			{"42P01", "SELECT * FROM nope"},
			{"42703", "SELECT nope FROM things"},
			{"42703", `DELETE FROM things WHERE "nope" <> 1`},
			{"42883", "SELECT nope(1) FROM things"},
			{"42601", "SELEC 1"},
			{"42601", "SELECT (1"},
			{"42601", "SELECT 'a"},
			{"42601", "SELECT * FROM things WHERE id = ?"},
			{"23505", "INSERT INTO things (id) VALUES ('a')"},
			{"23502", "INSERT INTO things (n) VALUES (1)"},
			{"23514", "UPDATE things SET n = 13"},
			{"42501", "INSERT INTO mine VALUES ('w2', 'a')"},
			{"42501", "SELECT load_extension('x')"},
			{"42704", "SET firebreak.regions = 'iad'"},
			{"22023", "BEGIN ISOLATION LEVEL READ NOTHING"},
			{"0A000", "SET client_encoding = 'LATIN1'"},
			{"0A000", "SELECT 1::interval"},
			{"22023", "SET statement_timeout = 'soon'"},
			{"54000", "INSERT INTO things (id) SELECT value FROM generate_series(1, 70) RETURNING zeroblob(1000000)"},
			{"54000", "SELECT 1 -- " + strings.Repeat("x", 1<<20)},
		} {
			c.fails(e[0], e[1])
			c.want("[1]", "SELECT count(*) FROM things")
		}
		for _, sql := range []string{"COPY things FROM STDIN", "LISTEN x", "CREATE TABLE t (a)", "TRUNCATE things", "DECLARE c SCROLL CURSOR FOR SELECT 1"} {
			if e := c.fails("0A000", sql); !strings.HasPrefix(e.Message, strings.Fields(sql)[0]) || e.Hint == "" {
				t.Errorf("%s: %q, with the hint %q", sql, e.Message, e.Hint)
			}
		}
		_, err := c.CopyFrom(t.Context(), pgx.Identifier{"things"}, []string{"id"}, pgx.CopyFromRows([][]any{{"b"}}))
		wantCode(t, "0A000", err)
		c.want("[1]", "SELECT count(*) FROM things")
	})
}

func TestSettingsFollowTransactions(t *testing.T) {
	c := serveNode(t).connect(simple, "options=-c%20application_name%3Dmy%5C%20tool")
	c.want("[my tool]", "SHOW application_name")
	c.run("BEGIN; SET application_name = 'undone'; ROLLBACK")
	c.run("SET LOCAL application_name = 'short'; SELECT 1")
	c.want("[my tool]", "SHOW application_name")
	c.run("SET LOCAL application_name = 'useless'")
	c.run("SET application_name TO kept; SET extra_float_digits = 3; SET lock_timeout = 5")
	if got := c.PgConn().ParameterStatus("application_name"); got != "kept" {
		t.Errorf("the client was told %q", got)
	}
	if diff := cmp.Diff([]string{"SET LOCAL has no effect outside of a transaction", "the setting lock_timeout has no effect"}, c.warnings); diff != "" {
		t.Error(diff)
	}
	c.run("CLOSE ALL; UNLISTEN *; DISCARD ALL")
	c.want("[my tool]", "SHOW application_name")
	c.want("[read committed]", "SHOW TRANSACTION ISOLATION LEVEL")
}

func TestChangedColumnsMakeTheClientPrepareAgain(t *testing.T) {
	db := openDB(t, 0)
	alter := func(sql ...string) {
		t.Helper()
		request := sqlite.Request{LocalTables: true}
		for _, s := range sql {
			request.Statements = append(request.Statements, sqlite.Statement{SQL: s})
		}
		if _, _, err := db.Exec(t.Context(), request); err != nil {
			t.Fatal(err)
		}
	}
	alter("CREATE TABLE t (a INTEGER, b INTEGER)", "INSERT INTO t VALUES (1, 2)")
	c := serve(t, nodeOf(db)).connect(prepared)
	c.want("[1 2]", "SELECT * FROM t")
	alter("DROP TABLE t", "CREATE TABLE t (b INTEGER, a INTEGER)", "INSERT INTO t VALUES (2, 1)")
	c.fails("0A000", "SELECT * FROM t")
	c.want("[2 1]", "SELECT * FROM t")
}

// started is a Reader that tells when it gets the endless query.
type started struct {
	postgres.Reader
	running chan struct{}
}

func (s started) Read(ctx context.Context, q postgres.Query, out *postgres.Result) error {
	if q.SQL == endless {
		s.running <- struct{}{}
	}
	return s.Reader.Read(ctx, q, out)
}

func TestCancelEndsOnlyTheStatementWithItsKey(t *testing.T) {
	cfg, running := nodeOf(openDB(t, 0)), make(chan struct{})
	cfg.Reader = started{cfg.Reader, running}
	p := serve(t, cfg)
	c, ended := p.connect(simple), make(chan error)
	start := func() {
		go func() { _, err := c.rows(endless); ended <- err }()
		<-running
	}
	start()
	if err := c.PgConn().CancelRequest(t.Context()); err != nil {
		t.Fatal(err)
	}
	if e := wantCode(t, "57014", <-ended); !strings.Contains(e.Message, "canceled") {
		t.Errorf("error is %q", e.Message)
	}

	c.run("SET statement_timeout = 300")
	start()
	c.PgConn().SecretKey()[0]++
	if err := c.PgConn().CancelRequest(t.Context()); err != nil {
		t.Fatal(err)
	}
	if e := wantCode(t, "57014", <-ended); !strings.Contains(e.Message, "too long") {
		t.Errorf("after a request with a wrong key, the error is %q", e.Message)
	}
}

func manyRows(n, size int) string {
	return fmt.Sprintf("WITH RECURSIVE c(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM c LIMIT %d) SELECT i, printf('%%%dd', i) FROM c", n, size)
}

func liveHeap() int {
	var m runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&m)
	return int(m.HeapAlloc)
}

func TestClientsThatDoNotReadHoldNoReaderAndLittleMemory(t *testing.T) {
	cfg := nodeOf(openDB(t, 0))
	cfg.Dir = t.TempDir()
	p, before := serve(t, cfg), liveHeap()
	var rows pgx.Rows
	for range 5 { // the database has four readers
		if rows, _ = p.connect(simple).Query(t.Context(), manyRows(20_000, 1000)); !rows.Next() {
			t.Fatal(rows.Err())
		}
	}
	if grown := liveHeap() - before; grown > 10<<20 {
		t.Errorf("100 MB of unread rows take %d MB of memory", grown>>20)
	}
	if files, _ := os.ReadDir(cfg.Dir); len(files) > 0 {
		t.Errorf("a crash would leave %v", files)
	}
	n, text := 1, ""
	for rows.Next() {
		if n++; rows.Scan(nil, &text) != nil || text != fmt.Sprintf("%1000d", n) {
			t.Fatalf("row %d is %q", n, strings.TrimSpace(text))
		}
	}
	if n != 20_000 || rows.Err() != nil {
		t.Errorf("%d rows, %v", n, rows.Err())
	}
}

func TestNodeThatIsBehindWarns(t *testing.T) {
	behind := func() coverage.Part { return coverage.Part{State: coverage.Stale, Detail: "catching up"} }
	c := serve(t, postgres.Config{Reader: postgres.Node{DB: openDB(t, 0), Coverage: behind}}).connect()
	c.want("[0]", "SELECT count(*) FROM things")
	if len(c.warnings) != 1 || !strings.Contains(c.warnings[0], "catching up") {
		t.Errorf("warnings are %q", c.warnings)
	}
}
