package shell_test

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/client"
	"github.com/firebreak-dev/firebreak/internal/ops/data/query"
	"github.com/firebreak-dev/firebreak/internal/ops/data/shell"
	"github.com/firebreak-dev/firebreak/internal/testkit/inprocess/fleettest"
)

func TestScriptRunsOnANodeInEachMode(t *testing.T) {
	node := fleettest.StartDatabase(t)
	got := run(t, node, `
# a note
INSERT INTO machines (id, app)
  VALUES ('m1', 'two
lines');  INSERT INTO machines (id) VALUES ('m;2');
.mode csv
SELECT id, app, port FROM machines ORDER BY id;
.mode line
SELECT id, port FROM machines WHERE id = 'm1';
.mode json
WITH x AS (SELECT 'new' AS id) INSERT INTO machines (id) SELECT id FROM x;
WITH x AS (SELECT 1 AS one) SELECT * FROM x
`)
	for _, want := range []string{"id,app,port\nm1,\"two\nlines\",\nm;2,\"\",\n", "  id = m1\nport = NULL\n", `"rows_affected":1`, `{"columns":["one"],"rows":[[1]]}`} {
		if !strings.Contains(got, want) {
			t.Errorf("no %q in\n%s", want, got)
		}
	}
	if got := run(t, node, ".tables m%\n.schema pairs\n"); !strings.Contains(got, "machines\nmine\n") || strings.Contains(got, "fleet_") || !strings.Contains(got, "PRIMARY KEY") {
		t.Errorf("tables and schema:\n%s", got)
	}
	if got := run(t, node, ".timer on\nSELECT 1;\n"); !strings.Contains(got, "run time: ") {
		t.Error(got)
	}
}

// run runs a script that must succeed, and returns all that the shell has printed.
func run(t *testing.T, node *fleettest.Database, script string) string {
	t.Helper()
	var out strings.Builder
	err := node.Client.Session(t.Context(), func(ctx context.Context, conn *client.Conn) error {
		return shell.Run(ctx, shell.Config{
			DB:    query.Node{Conn: conn, Timeout: time.Minute},
			Lines: shell.NewScript(strings.NewReader(script)), Out: &out, Err: &out, Script: true,
		})
	})
	if err != nil {
		t.Fatalf("%v\n%s", err, &out)
	}
	return out.String()
}

func TestTheTablesOfAFollowerAreNotListed(t *testing.T) {
	db := fleettest.StartDatabase(t)
	db.Exec("CREATE TABLE _agreed_machines (a); CREATE TABLE _followed (a)")
	if got := run(t, db, ".tables\n"); strings.Contains(got, "\n_") || !strings.Contains(got, "machines") {
		t.Error(got)
	}
}
