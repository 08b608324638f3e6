package tablerestore_test

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/host/system/mount"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	"github.com/firebreak-dev/firebreak/region/internal/database/tablerestore"
)

const (
	iad   = "region/iad"
	flags = "CREATE TABLE flags (name TEXT NOT NULL PRIMARY KEY, value TEXT COLLATE NOCASE);\n"
)

func wantCounts(t *testing.T, got *regionv1.RestoredTable, want string) {
	t.Helper()
	text := fmt.Sprintf("%d returned, %d changed, %d newer, %d unchanged",
		got.GetReturned().GetCount(), got.GetChanged().GetCount(), got.GetNewer().GetCount(), got.GetUnchanged())
	if text != want {
		t.Errorf("got %s, want %s", text, want)
	}
}

// damaged returns a node whose table flags has one row of each verdict.
func damaged(t *testing.T) *node {
	n := newNode(t, "w1", iad, flags+"CREATE TABLE other (id TEXT NOT NULL PRIMARY KEY);")
	n.exec("INSERT INTO flags VALUES ('a', 'on'), ('b', 'on'), ('c', NULL)", "INSERT INTO other VALUES ('x')")
	n.checkpoint(n.cfg.Storage, noon)
	n.exec("DELETE FROM flags WHERE name = 'a'", "UPDATE flags SET value = 'ON' WHERE name = 'b'",
		"INSERT INTO flags VALUES ('d', 'new')", "DELETE FROM other")
	return n
}

func TestAPreviewChangesNothingAndOnlyDifferencesAreWritten(t *testing.T) {
	n := damaged(t)
	preview, err := n.try(request(false, true, "FLAGS", "flags"))
	check(t, err)
	if len(preview.GetTables()) != 1 || preview.GetMomentUnixMs() != noon.UnixMilli() || n.written > 0 {
		t.Fatalf("%d statements were written for %v", n.written, preview)
	}
	wantCounts(t, preview.GetTables()[0], "1 returned, 1 changed, 1 newer, 1 unchanged")
	if keys := preview.GetTables()[0].GetNewer().GetKeys(); !slices.Equal(keys, []string{"'d'"}) {
		t.Errorf("the newer rows are %q", keys)
	}

	wantCounts(t, n.restore(request(true, false, "flags")), "1 returned, 1 changed, 1 newer, 1 unchanged")
	n.want("SELECT * FROM flags", "'a','on' 'b','on' 'c',NULL 'd','new'")
	wantCounts(t, n.restore(request(true, true, "flags")), "0 returned, 0 changed, 1 newer, 3 unchanged")
	n.want("SELECT name FROM flags", "'a' 'b' 'c'")
	n.want("SELECT * FROM other", "")
	if n.written != 3 {
		t.Errorf("%d statements for three rows that differ", n.written)
	}
}

func TestValuesAndKeysReturnAsTheyWereStored(t *testing.T) {
	n := newNode(t, "w1", iad, `CREATE TABLE "odd one" ("a b" BLOB NOT NULL, n INTEGER NOT NULL, "order" BLOB, at DATETIME,
		size INTEGER AS (length("order")), PRIMARY KEY (n, "a b"));`)
	n.exec(`INSERT INTO "odd one" VALUES (x'00ff', 1, x'', '2026-11-25 12:00:00'), (x'', 1, 1, 7), ('t', 1, 1.5, NULL),
		(5, -9223372036854775808, CAST(x'ff00fe' AS TEXT), 1e999), (x'01', 2, randomblob(60000), '')`)
	const all = `SELECT * FROM "odd one"`
	before := n.rows(all)
	n.checkpoint(n.cfg.Storage, noon)
	n.exec(`DELETE FROM "odd one" WHERE "order" IS NOT 1`, `UPDATE "odd one" SET "order" = 1.0`)
	wantCounts(t, n.restore(request(true, true, "odd one")), "4 returned, 1 changed, 0 newer, 0 unchanged")
	n.want(all, before)
}

func TestAnInterruptedRestoreOfManyPagesContinues(t *testing.T) {
	n := newNode(t, "w1", iad, "CREATE TABLE big (a INTEGER NOT NULL, b INTEGER NOT NULL, v TEXT, PRIMARY KEY (a, b));")
	const fill = "WITH RECURSIVE s(i) AS (SELECT 0 UNION ALL SELECT i + 1 FROM s WHERE i < 2499) INSERT INTO big SELECT i / 300 + %d, i %% 300, i FROM s"
	n.exec(fmt.Sprintf(fill, 0))
	before := n.rows("SELECT * FROM big")
	n.checkpoint(n.cfg.Storage, noon)
	n.exec("DELETE FROM big", fmt.Sprintf(fill, 100))
	n.beforeWrite = func() error {
		if n.written > 0 {
			return errors.New("the node stops")
		}
		return nil
	}
	if _, err := n.try(request(true, true, "big")); err == nil || !strings.Contains(err.Error(), "run the command again") {
		t.Fatalf("the interrupted restore: %v", err)
	}
	n.beforeWrite = nil
	wantCounts(t, n.restore(request(true, true, "big")), "1500 returned, 0 changed, 2500 newer, 1000 unchanged")
	n.want("SELECT * FROM big", before)
}

func TestColumnsMayHaveChangedSinceTheCheckpoint(t *testing.T) {
	then := newNode(t, "w1", iad, "CREATE TABLE t (id TEXT NOT NULL PRIMARY KEY, v TEXT, gone TEXT, retyped TEXT);")
	then.exec("INSERT INTO t VALUES ('a', 'good', 'x', 'x'), ('b', 'good', 'x', 'x'), ('c', 'too long', 'x', 'x')")
	n := newNode(t, "w1", iad, `CREATE TABLE t (id TEXT NOT NULL PRIMARY KEY, v TEXT, retyped INTEGER,
		added INTEGER NOT NULL DEFAULT 7 CHECK (length(v) < added));`)
	then.checkpoint(n.cfg.Storage, noon)
	n.exec("INSERT INTO t VALUES ('b', 'bad', 1, 9)")
	got := n.restore(request(true, false, "t"))
	n.want("SELECT id, v, retyped, added FROM t", "'a','good',NULL,7 'b','good',1,9")
	wantCounts(t, got, "1 returned, 1 changed, 0 newer, 0 unchanged")
	if text := fmt.Sprint(got.GetAddedColumns(), got.GetDroppedColumns(), got.GetRefused().GetKeys()); text != "[retyped added] [gone retyped] ['c']" ||
		!strings.HasPrefix(got.GetRefusedWhy(), "CHECK") {
		t.Errorf("got %v", got)
	}
}

func TestANodeRestoresOnlyItsOwnRowsOfAnOwnedTable(t *testing.T) {
	const volumes = "-- firebreak: owned by worker\nCREATE TABLE volumes (worker TEXT NOT NULL, id TEXT NOT NULL, PRIMARY KEY (worker, id));"
	w1 := newNode(t, "w1", iad, volumes)
	w2 := newNode(t, "w2", iad, volumes)
	w1.exec("INSERT INTO volumes VALUES ('w1', 'v')")
	w1.checkpoint(w1.cfg.Storage, noon)
	w1.checkpoint(w2.cfg.Storage, noon)
	w1.exec("DELETE FROM volumes")
	if got := w2.restore(request(true, false, "volumes")); !slices.Equal(got.GetOtherWorkers(), []string{"w1"}) || w2.written > 0 {
		t.Errorf("w2 wrote %d rows: %v", w2.written, got)
	}
	wantCounts(t, w1.restore(request(true, false, "volumes")), "1 returned, 0 changed, 0 newer, 0 unchanged")
}

func TestTheNodePrefersItsOwnCheckpointsAndUsesOthersForItsGaps(t *testing.T) {
	n := damaged(t)
	n.checkpoint(n.cfg.Storage, noon.Add(3*time.Hour)) // after a restart
	peer := newNode(t, "w0", iad, flags)
	peer.checkpoint(n.cfg.Storage, noon.Add(30*time.Minute))
	for after, want := range map[time.Duration]string{45 * time.Minute: "w1 12:00", 75 * time.Minute: "w0 12:30", 3 * time.Hour: "w1 15:00"} {
		answer, err := n.try(&regionv1.RestoreTablesRequest{Tables: []string{"flags"}, AtUnixMs: noon.Add(after).UnixMilli()})
		check(t, err)
		if got := answer.GetCheckpointOf() + time.UnixMilli(answer.GetMomentUnixMs()).UTC().Format(" 15:04"); got != want {
			t.Errorf("%v after noon: got %s, want %s", after, got, want)
		}
	}
}

func TestARequestThatCannotBeMetWritesNothingAndSaysWhy(t *testing.T) {
	n := newNode(t, "w1", iad, flags+`CREATE TABLE young (id TEXT NOT NULL PRIMARY KEY);
		CREATE TABLE rekeyed (id INTEGER NOT NULL PRIMARY KEY);`)
	then := newNode(t, "w1", iad, flags+"CREATE TABLE rekeyed (name TEXT NOT NULL PRIMARY KEY);")
	then.exec("INSERT INTO flags VALUES ('a', 'on')")
	then.checkpoint(n.cfg.Storage, noon)
	abroad := t.TempDir()
	newNode(t, "w1", "region/fra", flags).checkpoint(abroad, noon)
	for _, c := range []struct {
		table, from string
		after       time.Duration
		says        string
		notFound    bool
	}{
		{table: "fleet_machines", says: "would undo drains"},
		{table: "_fb_log", says: "Firebreak's own tables"},
		{table: "flgs", says: "it has flags, rekeyed, young", notFound: true},
		{table: "young", says: "did not exist yet", notFound: true},
		{table: "rekeyed", says: "another primary key"},
		{table: "flags", after: -time.Second, says: "is from 2026-11-25T12:00:00.000Z", notFound: true},
		{table: "flags", after: 2 * time.Hour, says: "the checkpoints end at 2026-11-25T13:00:00.000Z", notFound: true},
		{table: "flags", after: 10 * time.Minute, says: "without --yes to preview that one", notFound: true},
		{table: "flags", from: t.TempDir(), says: "has no checkpoints", notFound: true},
		{table: "flags", from: abroad, says: "belongs to fleet acme, region/fra"},
	} {
		_, err := n.try(&regionv1.RestoreTablesRequest{
			Tables: []string{"flags", c.table}, From: c.from, AtUnixMs: noon.Add(c.after).UnixMilli(), Write: true,
		})
		if err == nil || !strings.Contains(err.Error(), c.says) || errors.Is(err, fs.ErrNotExist) != c.notFound || n.written > 0 {
			t.Errorf("%+v: %d statements were written: %v", c, n.written, err)
		}
	}
	n.cfg.Storage = ""
	if _, err := n.try(request(false, false, "flags")); err == nil || !strings.Contains(err.Error(), "checkpoint.dir") {
		t.Errorf("without a storage: %v", err)
	}
}

func TestARestoreLeavesRoomOnTheDisk(t *testing.T) {
	n := damaged(t)
	const reserve = 128 << 20 // of a large disk
	for name, free := range map[string][]int64{"for the checkpoint": {reserve + 4096, 1 << 30}, "for the rows": {1 << 30, reserve - 1}} {
		n.cfg.Space = func(string) mount.Space {
			defer func() { free = free[1:] }()
			return mount.Space{Size: 1 << 40, Free: free[0]}
		}
		if _, err := n.try(request(true, false, "flags")); err == nil || !strings.Contains(err.Error(), "free some space") || n.written > 0 {
			t.Errorf("no room %s: %d statements were written: %v", name, n.written, err)
		}
	}
}

func TestAStartDeletesTheCheckpointThatACrashHasLeft(t *testing.T) {
	left := filepath.Join(t.TempDir(), "compared.db")
	check(t, os.WriteFile(left, nil, 0o600))
	_, err := tablerestore.Open(tablerestore.Config{Path: filepath.Join(filepath.Dir(left), "node.db")})
	check(t, err)
	if _, err := os.Stat(left); err == nil {
		t.Error("the file is left")
	}
}
