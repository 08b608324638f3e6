package region_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/firebreak-dev/firebreak/internal/host/identity"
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
	eventually(t, "an emptied directory drops nothing, and is told of", look(func(s *regionv1.SchemaStatusResponse) bool {
		return len(s.GetTables()) == 2 && strings.Contains(s.GetRefused(), "no schema file name ends in .sql")
	}))
	write("-- what was here is lost\n")
	if _, err := n.n.LookAtSchema(minute(t)); err == nil || !strings.Contains(err.Error(), "a.sql contains no statement") {
		t.Errorf("a file that lost its text: %v", err)
	}
	_, err = n.daemon.ApplySchema(minute(t), &regionv1.ApplySchemaRequest{Files: schemaFile("")})
	if status.Code(err) != codes.InvalidArgument || !look(func(s *regionv1.SchemaStatusResponse) bool { return len(s.GetTables()) == 2 })() {
		t.Errorf("an empty file applied by hand: %v", err)
	}
	if err := os.Remove(filepath.Join(c.schema, "a.sql")); err != nil {
		t.Fatal(err)
	}
	n.stop()
	n = c.start("w1")
	eventually(t, "a start with an emptied directory keeps its tables", look(func(s *regionv1.SchemaStatusResponse) bool { return len(s.GetTables()) == 2 && s.GetRefused() != "" }))
	since := time.Now()
	write("CREATE TABLE good (id TEXT NOT NULL PRIMARY KEY, v TEXT);")
	eventually(t, "a table whose file is gone stays for a while", look(func(s *regionv1.SchemaStatusResponse) bool {
		if len(s.GetTables()) < 2 && time.Since(since) < 5*time.Second {
			t.Errorf("it is dropped after %v", time.Since(since))
		}
		return s.GetRefused() == ""
	}))
	if _, err := n.n.LookAtSchema(minute(t)); err != nil || !look(func(s *regionv1.SchemaStatusResponse) bool { return len(s.GetTables()) == 1 })() {
		t.Errorf("when asked for, the table is not dropped: %v", err)
	}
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
