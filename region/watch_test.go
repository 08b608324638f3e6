package region_test

import (
	"context"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"testing"
	"time"

	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

func TestEveryAPISaysWhichChangesRunAWholeQuery(t *testing.T) {
	t.Parallel()
	n := newCluster(t, "w1").nodes["w1"]
	base := "http://" + n.addr.HTTP
	header := func(res *http.Response, err error) string {
		t.Helper()
		if err != nil || res.StatusCode != http.StatusOK {
			t.Fatal(res, err)
		}
		defer res.Body.Close()
		return res.Header.Get("Firebreak-Rerun-Tables")
	}
	for sql, want := range map[string]string{
		"SELECT id FROM fleet_machines": "",
		"SELECT id, status FROM fleet_current LEFT JOIN fleet_health USING (worker, id)": "fleet_workers",
		"SELECT count(*) FROM fleet_current":                                             "fleet_machines, fleet_workers",
	} {
		stream, err := n.daemon.WatchQuery(t.Context(), &regionv1.WatchQueryRequest{Sql: sql})
		if err != nil {
			t.Fatal(err)
		}
		first, err := stream.Recv()
		if err != nil {
			t.Fatal(err)
		}
		for api, got := range map[string]string{
			"gRPC":    strings.Join(first.GetOpened().GetRerunTables(), ", "),
			"/v1":     header(http.Post(base+"/v1/subscriptions", "application/json", strings.NewReader(strconv.Quote(sql)))),
			"/api/v1": header(http.Get(base + "/api/v1/watch?sql=" + url.QueryEscape(sql))),
		} {
			if got != want {
				t.Errorf("%s, %s: got %q, want %q", api, sql, got, want)
			}
		}
	}
}

// Columns are added and removed while clients watch a table. Each row is sent with the
// columns that it has, to existing and to new watches.
func TestWatchedTablesChangeTheirColumns(t *testing.T) {
	t.Parallel()
	n := newCluster(t, "w1").nodes["w1"]
	api := n.openAPI()
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()
	load := func(columns string) {
		t.Helper()
		sql := "CREATE TABLE flags (name TEXT NOT NULL PRIMARY KEY, " + columns + ")"
		if _, err := n.daemon.ApplySchema(ctx, &regionv1.ApplySchemaRequest{Files: schemaFile(sql)}); err != nil {
			t.Fatal(err)
		}
		eventually(t, "the table has "+columns, func() bool {
			s, err := n.daemon.SchemaStatus(ctx, &regionv1.SchemaStatusRequest{})
			return err == nil && len(s.GetTables()) == 1 && len(s.GetPending()) == 0
		})
	}
	write := func(sql string) {
		t.Helper()
		api.ok("POST", "/api/v1/exec", `{"statements": [{"sql": "`+sql+`"}]}`)
	}
	expect := func(e *events, event, want string) {
		t.Helper()
		if _, data := e.until(event); data != want {
			t.Errorf("%s: %s, want %s", event, data, want)
		}
	}
	load("a TEXT, b TEXT")
	write("INSERT INTO flags VALUES ('x', 'a1', 'b1')")
	first := n.events(ctx, "/api/v1/watch?table=flags", "")
	expect(first, "row", `{"row":{"name":"x","a":"a1","b":"b1"}}`)
	first.until("synced")

	load("a TEXT, b TEXT, c TEXT")
	write("INSERT INTO flags (name, a, b, c) VALUES ('y', 'a2', 'b2', 'c2')")
	expect(first, "row", `{"row":{"name":"y","a":"a2","b":"b2","c":"c2"}}`)

	load("b TEXT, c TEXT")
	second := n.events(ctx, "/api/v1/watch?table=flags", "")
	expect(second, "row", `{"row":{"name":"x","b":"b1","c":null}}`)
	expect(second, "row", `{"row":{"name":"y","b":"b2","c":"c2"}}`)
	write("DELETE FROM flags WHERE name = 'x'")
	expect(first, "deleted", `{"deleted":{"name":"x"}}`)
}
