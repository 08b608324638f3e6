package cli_test

import (
	"encoding/json"
	"path/filepath"
	"strings"
	"testing"

	"google.golang.org/grpc"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/schema/sqlfile"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/engine/store/sqlite"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/lab/plainsqlite"
	"github.com/firebreak-dev/firebreak/internal/serve/adminport"
	"github.com/firebreak-dev/firebreak/internal/serve/killswitch"
	adminpb "github.com/firebreak-dev/firebreak/proto/firebreak/admin/v1"
)

// held starts a node that withholds one record. It returns the path of the
// node's database and the flags that address the node.
func held(t *testing.T) (path string, flags []string) {
	t.Helper()
	f := newFleet(t)
	path = filepath.Join(t.TempDir(), "node.db")
	tables, err := sqlfile.ParseSQL("-- firebreak: owned by worker\nCREATE TABLE jobs (worker TEXT NOT NULL, id TEXT NOT NULL, app TEXT NOT NULL DEFAULT '' CHECK (app <> 'bad'), PRIMARY KEY (worker, id))")
	if err != nil {
		t.Fatal(err)
	}
	db, err := sqlite.Open(t.Context(), sqlite.Config{Path: path, Fleet: "acme", Cluster: "region/iad", Node: "w1", Tables: tables})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = db.Close() })
	var recs []record.Record
	for _, app := range []string{"bad", "web"} {
		r, err := tables[0].Record(store.Row{record.Of("w2"), record.Of("id-" + app), record.Of(app)}, "")
		if err != nil {
			t.Fatal(err)
		}
		recs = append(recs, r)
	}
	w := record.Incarnation{Node: "w2", Boot: 5, Bits: 1}
	if _, err := db.Push(t.Context(), []record.Changeset{{Incarnation: w, Sequence: 1, Records: recs}}); err != nil {
		t.Fatal(err)
	}
	switches, err := killswitch.Open("", nil)
	if err != nil {
		t.Fatal(err)
	}
	addr := f.Serve(identity.ID{Fleet: "acme", Role: identity.Node, Region: "iad", Name: "w1"}, func(s grpc.ServiceRegistrar) {
		adminpb.RegisterAdminServiceServer(s, adminport.NewService(adminport.Info{}, switches).WithStores(func() []adminport.Shard { return []adminport.Shard{{Records: db}} }))
	})
	return path, append([]string{"--node", addr}, f.as(identity.Operator)...)
}

func TestWithheldRecordsAreListedShownReleasedAndDiscarded(t *testing.T) {
	_, flags := held(t)
	withheld := func(args string) outcome { return run(t, "", words("withheld "+args, flags...)...) }
	var list struct {
		Withheld []struct{ Table, Key, Point, Hash, Reason, Detail string }
	}
	got := withheld("list -o json")
	if err := json.Unmarshal([]byte(got.out), &list); err != nil || len(list.Withheld) != 1 {
		t.Fatalf("list: %v, %v", got, err)
	}
	w := list.Withheld[0]
	if w.Table != "jobs" || w.Reason != "constraint" || !strings.HasPrefix(w.Point, "w2/5/") || !strings.Contains(w.Key, "id-bad") || !strings.Contains(w.Detail, "CHECK") {
		t.Errorf("listed %+v", w)
	}
	if got := withheld("list"); got.code != 0 || !strings.Contains(got.out, w.Hash) {
		t.Errorf("as a table: %v", got)
	}
	if got := withheld("show " + w.Hash + " -o json"); got.code != 0 || !strings.Contains(got.out, `"app":"`) {
		t.Errorf("show: %v", got)
	}
	if got := withheld("release " + w.Hash); got.code != 1 || !strings.Contains(got.err, "CHECK") {
		t.Errorf("release of what is still refused: %v", got)
	}
	if got := withheld("discard " + w.Hash); got.code != 0 {
		t.Errorf("discard: %v", got)
	}
	if got := withheld("list -o ndjson"); got.code != 0 || !strings.Contains(got.out, `"stub":true`) {
		t.Errorf("after the discard: %v", got)
	}
	if got := withheld("show " + strings.Repeat("0", 32)); got.code != 3 {
		t.Errorf("an unknown hash: %v", got)
	}
	if got := withheld("show x"); got.code != 2 {
		t.Errorf("no hash: %v", got)
	}
	if got := run(t, "", "withheld", "list"); got.code != 2 {
		t.Errorf("nobody to ask: %v", got)
	}
}

func TestVerifyNamesDamageAndFails(t *testing.T) {
	path, flags := held(t)
	if got := run(t, "", words("node verify -o json", flags...)...); got.code != 0 || !strings.Contains(got.out, `"sound":true`) {
		t.Errorf("a sound node: %v", got)
	}
	raw, err := plainsqlite.Open(path, plainsqlite.Config{})
	if err != nil {
		t.Fatal(err)
	}
	defer raw.Close()
	if err := raw.Script("INSERT INTO _fb_rows_jobs (worker, id, _fb_more) VALUES ('w2', 'id-web', x'ff'); UPDATE _fb_withheld SET hash = zeroblob(16)"); err != nil {
		t.Fatal(err)
	}
	got := run(t, "", words("node verify -o json", flags...)...)
	if got.code != 1 || !strings.Contains(got.out, `"table":"jobs"`) || !strings.Contains(got.out, "id-web") {
		t.Errorf("a damaged node: %v", got)
	}
	if got := run(t, "", words("node verify", flags...)...); got.code != 1 || !strings.Contains(got.out, "has hash") {
		t.Errorf("as a table: %v", got)
	}
}
