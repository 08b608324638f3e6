package region_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	adminv1 "github.com/firebreak-dev/firebreak/proto/firebreak/admin/v1"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	"github.com/firebreak-dev/firebreak/region"
)

func schemaFile(sql string) []*regionv1.SchemaFile {
	return []*regionv1.SchemaFile{{Name: "a.sql", Sql: sql}}
}

func TestSchemaAppliedAtOneNodeReachesTheRegion(t *testing.T) {
	t.Parallel()
	c := newCluster(t, "w1", "w2")
	c.together()
	ctx := minute(t)
	const sql = "CREATE TABLE flags (name TEXT NOT NULL PRIMARY KEY, v TEXT)"
	one := c.nodes["w1"]
	plan, err := one.daemon.PlanSchema(ctx, &regionv1.PlanSchemaRequest{Files: schemaFile(sql)})
	if err != nil || len(plan.GetPlan().GetSteps()) != 1 {
		t.Fatalf("plan %v, %v", plan, err)
	}
	if _, err := one.daemon.ApplySchema(ctx, &regionv1.ApplySchemaRequest{Files: schemaFile(sql), Hash: "0"}); status.Code(err) != codes.FailedPrecondition {
		t.Errorf("another hash: %v", err)
	}
	if _, err := one.daemon.ApplySchema(ctx, &regionv1.ApplySchemaRequest{Files: schemaFile(sql), Hash: plan.GetPlan().GetHash(), Who: "ann"}); err != nil {
		t.Fatal(err)
	}
	eventually(t, "the other node has the table", func() bool {
		a, err := one.daemon.SchemaStatus(ctx, &regionv1.SchemaStatusRequest{})
		b, err2 := c.nodes["w2"].daemon.SchemaStatus(ctx, &regionv1.SchemaStatusRequest{})
		return err == nil && err2 == nil && a.GetEffect() == b.GetEffect() && len(b.GetTables()) == 1
	})
	h, err := c.nodes["w2"].daemon.SchemaHistory(ctx, &regionv1.SchemaHistoryRequest{})
	if err != nil || len(h.GetChanges()) != 2 || h.GetChanges()[0].GetWho() != "ann" || h.GetChanges()[0].GetNode() != "w1" {
		t.Errorf("history %v, %v", h, err)
	}
	_, err = one.daemon.ApplySchema(ctx, &regionv1.ApplySchemaRequest{Files: schemaFile(strings.Replace(sql, "v TEXT", "v INTEGER", 1))})
	if status.Code(err) != codes.InvalidArgument || !strings.Contains(err.Error(), "column-change") {
		t.Errorf("a refused change: %v", err)
	}
	client := one.dial(identity.ID{Fleet: "acme", Role: identity.Client, Name: "reader"})
	if _, err := client.ApplySchema(ctx, &regionv1.ApplySchemaRequest{}); status.Code(err) != codes.PermissionDenied {
		t.Errorf("a reader applies: %v", err)
	}
}

// A refused change leaves the schema as it is, and status shows the reason. A node that
// has never loaded any files fails to start; the error lists every problem with file
// and line.
func TestSchemaFilesAreFollowed(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	c.schema = t.TempDir()
	write := func(sql string) {
		t.Helper()
		if err := os.WriteFile(filepath.Join(c.schema, "a.sql"), []byte(sql), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	write("CREATE TABLE good (id TEXT NOT NULL PRIMARY KEY);\nCREATE TABLE bad (id TEXT PRIMARY KEY);\nINSERT INTO good VALUES ('a');")
	_, err := region.New(t.Context(), c.config("w1"))
	for _, want := range []string{"a.sql", "line 2", "table bad", "nullable-key", "line 3", "INSERT"} {
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("start with bad files: %v, want %q in it", err, want)
		}
	}
	write("CREATE TABLE good (id TEXT NOT NULL PRIMARY KEY);")
	n := c.start("w1")
	look := func(want func(*regionv1.SchemaStatusResponse) bool) func() bool {
		return func() bool {
			s, err := n.daemon.SchemaStatus(minute(t), &regionv1.SchemaStatusRequest{})
			return err == nil && want(s)
		}
	}
	eventually(t, "the table is there", look(func(s *regionv1.SchemaStatusResponse) bool { return len(s.GetTables()) == 1 && s.GetRefused() == "" }))
	write("CREATE TABLE good (id TEXT NOT NULL PRIMARY KEY);\nCREATE TABLE more (id TEXT PRIMARY KEY);")
	eventually(t, "the refusal is in status", look(func(s *regionv1.SchemaStatusResponse) bool {
		return len(s.GetTables()) == 1 && strings.Contains(s.GetRefused(), "line 2")
	}))
	write("CREATE TABLE good (id TEXT NOT NULL PRIMARY KEY, v TEXT);\nCREATE TABLE more (id TEXT NOT NULL PRIMARY KEY);")
	eventually(t, "what is fixed is loaded", look(func(s *regionv1.SchemaStatusResponse) bool { return len(s.GetTables()) == 2 && s.GetRefused() == "" }))
	if err := os.Remove(filepath.Join(c.schema, "a.sql")); err != nil {
		t.Fatal(err)
	}
	loadsAndHas := func(what string, tables int) {
		t.Helper()
		_, err := n.n.LookAtSchema(minute(t))
		if err != nil || !look(func(s *regionv1.SchemaStatusResponse) bool {
			return len(s.GetTables()) == tables && len(s.GetIdle()) == 0
		})() {
			t.Errorf("%s: %v, want %d tables", what, err, tables)
		}
	}
	loadsAndHas("an emptied directory", 2)
	write("-- what was here is lost\n")
	loadsAndHas("a file that lost its text", 2)
	n.stop()
	write("CREATE TABLE good (id TEXT NOT NULL PRIMARY KEY, v TEXT);")
	n = c.start("w1")
	loadsAndHas("a start with half of a file", 2)
	write("CREATE TABLE good (id TEXT NOT NULL PRIMARY KEY, v TEXT); DROP TABLE IF EXISTS more;")
	loadsAndHas("DROP TABLE", 1)
	r, err := n.daemon.ApplySchema(minute(t), &regionv1.ApplySchemaRequest{Files: []*regionv1.SchemaFile{
		{Name: "b.sql", Sql: "CREATE TABLE good (id TEXT NOT NULL PRIMARY KEY, v TEXT);\nCREATE TABLE by_hand (id TEXT NOT NULL PRIMARY KEY);"},
	}})
	if notes := strings.Join(r.GetPlan().GetNotes(), "\n"); err != nil || !strings.Contains(notes, c.schema) {
		t.Errorf("applied beside the files of %s: notes %q, %v", c.schema, notes, err)
	}
}

// A node with an empty disk refuses the same changes as the running nodes.
func TestNewNodeBringsInNoChangeThatOthersRefuse(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	files := func(sql string) {
		c.schema = t.TempDir()
		if err := os.WriteFile(filepath.Join(c.schema, "a.sql"), []byte(sql), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	files("CREATE TABLE disks (id TEXT NOT NULL PRIMARY KEY, a TEXT DEFAULT 'none', b TEXT DEFAULT 'none', c TEXT DEFAULT 'none', d TEXT DEFAULT 'none')")
	old := c.start("w1")
	c.seeds = []string{old.addr.Gossip}
	if err := old.exec("INSERT INTO disks (id, a) VALUES ('x', 'kept')"); err != nil {
		t.Fatal(err)
	}
	files("CREATE TABLE disks (id TEXT NOT NULL PRIMARY KEY, a TEXT DEFAULT 'unknown', b TEXT DEFAULT 'unknown', c TEXT DEFAULT 'unknown', d TEXT DEFAULT (hex(randomblob(4))))")
	fresh := c.start("w2")
	eventually(t, "the new node says why its files are refused", func() bool {
		s, err := fresh.daemon.SchemaStatus(minute(t), &regionv1.SchemaStatusRequest{})
		return err == nil && strings.Contains(s.GetRefused(), "table disks")
	})
	c.together()
	for name, n := range c.nodes {
		eventually(t, name+" has the row as it was", func() bool {
			rows, _, err := n.query("SELECT a, b, c, d FROM disks")
			return err == nil && len(rows) == 1 && strings.Join(rows[0], " ") == "kept none none none"
		})
	}
}

// A newer version may refuse files that an older one has loaded.
func TestNodeServesWithTheSchemaThatItHasWhenFilesAreRefusedAtTheStart(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	c.schema = t.TempDir()
	write := func(name, sql string) {
		t.Helper()
		if err := os.WriteFile(filepath.Join(c.schema, name), []byte(sql), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	const good = "CREATE TABLE flags (name TEXT NOT NULL PRIMARY KEY);"
	write("a.sql", good)
	n := c.start("w1")
	if err := n.exec("INSERT INTO flags VALUES ('kept')"); err != nil {
		t.Fatal(err)
	}
	n.stop()
	write("a.sql", "-- flags of all\n-- firebreak shared\n"+good)
	write("b.sql", "CREATE TABLE b (id TEXT NOT NULL PRIMARY KEY, a·b TEXT);")
	write("c.SQL", "INSERT INTO flags VALUES ('old');")
	n = c.start("w1")
	if rows, _, err := n.query("SELECT name FROM flags"); err != nil || len(rows) != 1 {
		t.Errorf("rows %v, %v", rows, err)
	}
	alarms := func() string { return strings.Join(n.status().GetAlarms(), "\n") }
	if a := alarms(); !strings.Contains(a, c.schema+", so the schema is unchanged: a.sql: schema: line 2: ") {
		t.Errorf("alarms %q", a)
	}
	for _, name := range []string{"a.sql", "b.sql", "c.SQL"} {
		if !strings.Contains(n.n.SchemaRefused(), name+": schema: line ") {
			t.Errorf("%s is not in %q", name, n.n.SchemaRefused())
		}
	}
	write("a.sql", good)
	write("b.sql", "CREATE TABLE b (id TEXT NOT NULL PRIMARY KEY);")
	write("c.SQL", "DROP TABLE IF EXISTS old;")
	eventually(t, "what is fixed is loaded", func() bool {
		_, _, err := n.query("SELECT id FROM b")
		return err == nil && !strings.Contains(alarms(), "cannot load the schema files")
	})
}

// The refusal does not stop the node, and ends when a permanent host joins.
func TestNewTableNeedsAHostOrAStorageThatLasts(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	const flags, local = "CREATE TABLE flags (name TEXT NOT NULL PRIMARY KEY);", "-- firebreak: local\nCREATE TABLE cache (id TEXT);"
	c.schema = t.TempDir()
	if err := os.WriteFile(filepath.Join(c.schema, "a.sql"), []byte(flags), 0o600); err != nil {
		t.Fatal(err)
	}
	spot := c.start(fleet.ShortLivedName("a", "key"))
	if got := spot.n.SchemaRefused(); !strings.Contains(got, "new table flags") || !strings.Contains(got, "--checkpoints") {
		t.Errorf("the files are refused with %q", got)
	}
	_, planned := spot.daemon.PlanSchema(minute(t), &regionv1.PlanSchemaRequest{Files: schemaFile(flags)})
	_, applied := spot.daemon.ApplySchema(minute(t), &regionv1.ApplySchemaRequest{Files: schemaFile(flags)})
	_, added := spot.daemon.AddSchema(minute(t), &regionv1.AddSchemaRequest{Files: schemaFile(flags)})
	for _, err := range []error{planned, applied, added} {
		if status.Code(err) != codes.InvalidArgument || !strings.Contains(err.Error(), "only short-lived hosts") {
			t.Errorf("a new table: %v", err)
		}
	}
	if _, err := spot.daemon.ApplySchema(minute(t), &regionv1.ApplySchemaRequest{Files: schemaFile(local)}); err != nil {
		t.Errorf("a local table: %v", err)
	}

	dir := c.schema
	c.schema = ""
	c.seeds = []string{spot.addr.Gossip}
	permanent := c.start("w1")
	c.together()
	eventually(t, "the files are loaded", func() bool { return spot.n.SchemaRefused() == "" })

	permanent.stop()
	admin := adminv1.NewAdminServiceClient(spot.conns[0])
	eventually(t, "the permanent host is evicted", func() bool {
		_, err := admin.EvictWorker(minute(t), &adminv1.EvictWorkerRequest{Worker: "w1"})
		return err == nil
	})
	c.schema = dir
	next := c.start(fleet.ShortLivedName("b", "key"))
	eventually(t, "a new host loads the table that exists", func() bool {
		_, err := next.n.LookAtSchema(minute(t))
		return err == nil && next.n.SchemaRefused() == ""
	})
	wider := strings.Replace(flags, "KEY", "KEY, value TEXT", 1)
	if _, err := spot.daemon.ApplySchema(minute(t), &regionv1.ApplySchemaRequest{Files: schemaFile(wider)}); err != nil {
		t.Errorf("a new column: %v", err)
	}
	if _, err := spot.daemon.ApplySchema(minute(t), &regionv1.ApplySchemaRequest{Files: schemaFile(strings.Replace(flags, "flags", "more", 1))}); err == nil {
		t.Error("a new table is taken after the permanent host has left")
	}
}
