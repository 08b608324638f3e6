package cli_test

import (
	"context"
	"encoding/json"
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/host/identity"
	regionpb "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

func TestExecIsOneTransaction(t *testing.T) {
	n := startNode(t)
	got := n.ok("", "exec", `INSERT INTO machines (id, port) VALUES (?, ?), (?, 7) RETURNING id; -- of one
		UPDATE machines SET app = 'a;b' WHERE id = ?`, "m1", "80", "m2", "m1", "-o", "json")
	var a struct {
		Results []struct {
			Affected int64   `json:"rows_affected"`
			Rows     [][]any `json:"rows"`
		}
		Changed  int
		Points   []string
		Standing []string
	}
	if err := json.Unmarshal([]byte(got), &a); err != nil || len(a.Results) != 2 || a.Results[0].Affected != 2 || len(a.Results[0].Rows) != 2 ||
		a.Results[1].Affected != 1 || a.Changed != 2 || len(a.Points) != 1 {
		t.Fatalf("%s %v", got, err)
	}
	n.ok("", "wait", a.Points[0])
	again := n.ok("", "exec", "UPDATE machines SET app = 'a;b' WHERE id = ?", "m1")
	_, standing, _ := strings.Cut(again, "1 rows affected, nothing changed: already written as ")
	if writer, _, _ := strings.Cut(a.Points[0], "@"); !strings.HasPrefix(standing, writer+"@") {
		t.Errorf("the same again: %s", again)
	} else {
		n.ok("", "wait", strings.TrimSpace(standing))
	}
	if minus := n.run("", "exec", "UPDATE machines SET port = ?", "-5"); minus.code != 2 || !strings.Contains(minus.err, "put -- before") {
		t.Errorf("a negative argument: %+v", minus)
	}
	bad := n.run("", "exec", "INSERT INTO machines (id) VALUES ('m3'); INSERT INTO nosuch VALUES (1)")
	if bad.code != 1 || !strings.Contains(bad.err, "statement 2") || !strings.Contains(bad.err, "nosuch") {
		t.Errorf("a transaction of which one statement fails: %v", bad)
	}
	if got := n.rows("SELECT id, app, port FROM machines ORDER BY id"); got != `{"columns":["id","app","port"]}`+"\n"+`{"row":["m1","a;b",80]}`+"\n"+`{"row":["m2","",7]}`+"\n" {
		t.Error(got)
	}
	n.ok("INSERT INTO types VALUES (?, ?, ?, ?, ?);", "exec", "--file", "-", "t1", "9007199254740993", "2.0", `"007"`, `{"blob":"00ff"}`)
	if got := n.rows("SELECT * FROM types"); !strings.Contains(got, `["t1",9007199254740993,2.0,"007",{"blob":"00ff"}]`) {
		t.Error(got)
	}
}

func TestExecRefusesBeforeItAsks(t *testing.T) {
	for _, args := range [][]string{
		{"exec"}, {"exec", ";;"}, {"exec", "INSERT INTO t VALUES (?)"}, {"exec", "DELETE FROM t", "1"}, {"exec", "DELETE FROM t WHERE a = 'x"},
		{"exec", "DELETE FROM t /* open"}, {"exec", "--file", "/none"}, {"exec", "DELETE FROM t", "--node", "x:0"}, {"exec", "DELETE FROM t"},
	} {
		if got := run(t, "", args...); got.code != 2 {
			t.Errorf("%v: %v", args, got)
		}
	}
}

func TestErrorEndsAScriptUnlessToldNotTo(t *testing.T) {
	n := startNode(t)
	script := "SELEC 1;\nDROP TABLE machines;\n.nosuch\n.mode none\nCOMMIT;\nINSERT INTO machines (id) VALUES ('after');\n"
	if got := n.run(script, "sql"); got.code != 1 || strings.Count(got.err, "error:") != 1 {
		t.Error(got)
	}
	if got := n.rows("SELECT count(*) FROM machines"); !strings.Contains(got, "[0]") {
		t.Errorf("a script went on after an error: %s", got)
	}
	if got := n.run(script, "sql", "--keep-going"); got.code != 1 || strings.Count(got.err, "error:") != 5 {
		t.Error(got)
	}
	if got := n.rows("SELECT count(*) FROM machines"); !strings.Contains(got, "[1]") {
		t.Errorf("the script did not go on: %s", got)
	}
	if got := n.run("CREATE TABLE own (k TEXT PRIMARY KEY);", "sql"); got.code != 1 {
		t.Error(got)
	}
	n.ok("CREATE TABLE own (k TEXT PRIMARY KEY); INSERT INTO own VALUES ('x');", "sql", "--local")
}

func TestWatchOfASelectPrintsRowsChangesAndLosses(t *testing.T) {
	n := startNode(t)
	n.Exec("INSERT INTO machines (id, app, port) VALUES ('m1', 'web', 80), ('m2', 'db', 1)")
	if got := n.ok("", "watch", "SELECT id FROM machines ORDER BY id", "--once"); got != "= id\n+ m1\n+ m2\n= synced\n" {
		t.Error(got)
	}
	if got := n.run("", "watch", "SELECT id FROM machines", "--for", "500ms"); !ok(got) || strings.Contains(got.err, "lost") {
		t.Errorf("the end of --for is no loss: %v", got)
	}
	watch := n.background("watch", "SELECT id, port FROM machines WHERE app = ?", "--arg", "web", "-o", "json")
	watch.says(`{"event":"row","row_id":1,"cells":["m1",80]}` + "\n" + `{"event":"synced","change":0}`)
	n.Exec("INSERT INTO machines (id, app) VALUES ('m3', 'web')")
	watch.says(`{"event":"insert","row_id":2,"cells":["m3",null],"change":1}`)
	n.Stop()
	watch.says("lost the connection to the node, trying again")
	if code := watch.stop(); code != 0 {
		t.Errorf("exit %d\n%s", code, watch.text())
	}
}

func TestWatchOfASelectRefuses(t *testing.T) {
	n := startNode(t)
	for sql, want := range map[string]string{"SELECT nosuch FROM machines": "no such column", "DELETE FROM machines": "", "SELECT random() FROM machines": ""} {
		if got := n.run("", "watch", sql); got.code != 1 || !strings.Contains(got.err, want) || got.out != "" {
			t.Errorf("%s: %v", sql, got)
		}
	}
	if got := n.run("", "watch", "web", "--arg", "x"); got.code != 2 {
		t.Error(got)
	}
}

// slowed is a region node whose writes exceed its budget.
type slowed struct{ fakeRegion }

func (*slowed) Exec(context.Context, *regionpb.ExecRequest) (*regionpb.ExecResponse, error) {
	return &regionpb.ExecResponse{Results: []*regionpb.StatementResult{{RowsAffected: 1}}, Written: &regionpb.Written{Changed: 1, DelayedMs: 1500}}, nil
}

func TestExecSaysHowLongTheBudgetDelayedIt(t *testing.T) {
	f := newFleet(t)
	node := f.ServeRegion(&slowed{})
	for _, format := range []string{"json", "ndjson"} {
		got := run(t, "", append([]string{"exec", "DELETE FROM t", "-o", format, "--node", node}, f.as(identity.Operator)...)...)
		if got.code != 0 || !strings.Contains(got.out, `"delayed_ms":1500`) {
			t.Errorf("as %s: %v", format, got)
		}
	}
}

func TestRowsOfOneNodeNameItsRegion(t *testing.T) {
	n := startNode(t)
	if got := n.run("", "query", "SELECT 7", "-o", "ndjson"); !strings.Contains(got.out, `{"region":"iad","row":[7]}`) {
		t.Error(got)
	}
}
