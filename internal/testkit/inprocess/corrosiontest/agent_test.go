package corrosiontest_test

import (
	"bufio"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/testkit/inprocess/corrosiontest"
)

const machines = "CREATE TABLE machines (id TEXT NOT NULL PRIMARY KEY, port INTEGER)"

func request(t *testing.T, method, url, contentType, body string) *http.Response {
	t.Helper()
	req, err := http.NewRequestWithContext(t.Context(), method, url, strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	req.Header.Set("Content-Type", contentType)
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { resp.Body.Close() })
	return resp
}

func TestMockAnswersLikeTheAgent(t *testing.T) {
	a := corrosiontest.Start(t, corrosiontest.Config{Schema: machines})
	if got := request(t, "POST", a.URL()+"/v1/queries", "", `"SELECT 1"`).StatusCode; got != 415 {
		t.Errorf("without a content type: %d", got)
	}
	for _, c := range []struct {
		route, body string
		status      int
		want        string
	}{
		{"transactions", `[["INSERT INTO machines VALUES (?, ?)", ["m1", 80]]]`, 200, `"version":1`},
		{"transactions", `["UPDATE machines SET port = 1 WHERE 0"]`, 200, `"version":null`},
		{"transactions", `["INSERT INTO machines VALUES ('m2', 1)", "INSERT INTO nosuch VALUES (1)"]`, 500, "no such table"},
		{"transactions", `[["INSERT INTO machines VALUES (?, 1)", [{"k": 1}]]]`, 422, ""},
		{"transactions", `["SELECT 1"]`, 500, "results"},
		{"transactions", `[]`, 400, "at least 1"},
		{"transactions", `nonsense`, 400, ""},
		{"queries", `"SELECT count(*), 9e999, 9223372036854775807, 2.0, x'00ff', x'' FROM machines"`, 200, `{"row":[1,[1,null,9223372036854775807,2.0,[0,255],[]]]}`},
		{"queries", `"SELECT abs(id) FROM (SELECT 1 AS id UNION ALL SELECT -9223372036854775808)"`, 200, "[1]]}\n" + `{"error":"integer overflow"}`},
		{"queries", `"SELECT 'a' UNION ALL SELECT CAST(x'ff' AS TEXT)"`, 200, `["a"]]}` + "\n" + `{"error":"invalid utf-8`},
		{"updates/nosuch", ``, 400, "not found"},
		{"queries", `"DELETE FROM machines"`, 400, "not readonly"},
		{"subscriptions", `"SELECT id FROM \"machines\""`, 400, "not found"},
		{"subscriptions?from=1", `"SELECT id FROM machines"`, 400, "error"},
		{"migrations", `[]`, 404, ""},
	} {
		resp := request(t, "POST", a.URL()+"/v1/"+c.route, "application/json", c.body)
		if text, _ := io.ReadAll(resp.Body); resp.StatusCode != c.status || !strings.Contains(string(text), c.want) {
			t.Errorf("%s %s: %d %s, want %d %s", c.route, c.body, resp.StatusCode, text, c.status, c.want)
		}
	}
}

func TestSubscriptionOutlastsARestartUnlessItIsForgotten(t *testing.T) {
	a := corrosiontest.Start(t, corrosiontest.Config{Schema: machines})
	first := request(t, "POST", a.URL()+"/v1/subscriptions", "application/json", `"SELECT id, port FROM machines"`)
	if got := first.Header.Get("Content-Type"); got != "" {
		t.Errorf("a stream has the content type %s", got)
	}
	a.Exec("INSERT INTO machines VALUES ('m1', 1)")
	a.Stop()
	a.Exec("UPDATE machines SET id = 'm2'")
	a.Exec("DELETE FROM machines")
	a.Resume()
	url := a.URL() + "/v1/subscriptions/" + first.Header.Get("corro-query-id")
	lines := bufio.NewScanner(request(t, "GET", url+"?from=1", "", "").Body)
	for _, want := range []string{`{"change":["update",1,["m2",1],2]}`, `{"change":["delete",1,["m2",1],3]}`} {
		if lines.Scan(); lines.Text() != want {
			t.Errorf("got %s, want %s", lines.Text(), want)
		}
	}
	a.Forget()
	if got := request(t, "GET", url, "", "").StatusCode; got != 404 {
		t.Errorf("a forgotten subscription answers %d", got)
	}
}

func TestSchemaIsPrintedAnewAndRealsGetOtherDigits(t *testing.T) {
	a := corrosiontest.Start(t, corrosiontest.Config{Schema: `create table t (id VARCHAR(20) not null primary key, -- a comment
		r REAL default -1 check (r<>1.5), at DEFAULT (unixepoch()), g TEXT as (upper(id)), s TEXT AS (r))`})
	a.Exec("INSERT INTO t (id, r) VALUES ('a', 1.0 / 3)")
	text, _ := io.ReadAll(request(t, "POST", a.URL()+"/v1/queries", "application/json",
		`"SELECT sql, s FROM sqlite_schema, t WHERE name = 't'"`).Body)
	const want = `"CREATE TABLE t (id VARCHAR (20) NOT NULL PRIMARY KEY, r REAL DEFAULT - 1 CHECK (r <> 1.5), ` +
		`at DEFAULT (unixepoch ()), g TEXT AS (upper (id)), s TEXT AS (r))","0.33333333333333"`
	if !strings.Contains(string(text), want) {
		t.Errorf("got %s, want %s", text, want)
	}
}

func TestStreamsSeeWritesAtTheNextTick(t *testing.T) {
	a := corrosiontest.Start(t, corrosiontest.Config{Schema: machines, Lag: true})
	lines := bufio.NewScanner(request(t, "POST", a.URL()+"/v1/subscriptions?skip_rows=true", "application/json", `"SELECT id, port FROM machines"`).Body)
	a.Exec("INSERT INTO machines VALUES ('m1', 1)")
	a.Exec("UPDATE machines SET port = 2")
	a.Tick()
	if lines.Scan(); lines.Text() != `{"change":["insert",1,["m1",2],1]}` {
		t.Errorf("got %s", lines.Text())
	}
}

func TestAgentsMergeByColumn(t *testing.T) {
	all := corrosiontest.StartCluster(t, corrosiontest.Config{Schema: "CREATE TABLE t (id INTEGER NOT NULL PRIMARY KEY, x, y)"}, 2)
	a, b := all[0], all[1]
	a.Exec("INSERT INTO t VALUES (1, 0, 0), (2, 0, 0), (3, 0, 0)")
	b.Pull(a)
	a.Exec("UPDATE t SET x = 2")
	a.Exec("UPDATE t SET x = 1")
	b.Exec("UPDATE t SET y = 5, x = iif(id = 2, 9, x)")
	b.Exec("DELETE FROM t WHERE id = 3")
	a.Pull(b)
	b.Pull(a)
	for _, agent := range all {
		got := fmt.Sprint(agent.Rows("SELECT * FROM t"), agent.Rows("SELECT db_version FROM crsql_db_versions ORDER BY 1"))
		if got != "[[1 1 5] [2 1 5]] [[2] [3]]" {
			t.Errorf("rows and versions: %s", got)
		}
	}
}
