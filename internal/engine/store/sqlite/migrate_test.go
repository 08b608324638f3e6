package sqlite_test

import (
	"compress/gzip"
	"context"
	"database/sql"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/schema"
	"github.com/firebreak-dev/firebreak/internal/engine/schema/sqlfile"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/engine/store/ddl"
	"github.com/firebreak-dev/firebreak/internal/engine/store/sqlite"
)

// Databases that the last program with format 5 has written:
// testdata/format5/README.md says what is in them.

const formerData = "testdata/format5"

// former unpacks a database of format 5 into a directory of its own.
func former(t *testing.T, node string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "node.db")
	for _, part := range []string{"", "-wal"} {
		in, err := os.Open(filepath.Join(formerData, node+".db"+part+".gz"))
		if part != "" && errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err != nil {
			t.Fatal(err)
		}
		defer in.Close()
		z, err := gzip.NewReader(in)
		if err != nil {
			t.Fatal(err)
		}
		b, err := io.ReadAll(z)
		if err == nil {
			err = os.WriteFile(path+part, b, 0o600)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	return path
}

func formerTables(t *testing.T, file string) []schema.Table {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(formerData, file))
	if err != nil {
		t.Fatal(err)
	}
	out, err := sqlfile.ParseSQL(string(text))
	if err != nil {
		t.Fatal(err)
	}
	return out
}

func formerConfig(t *testing.T, path, node string) sqlite.Config {
	t.Helper()
	cfg := sqlite.Config{Path: path, Fleet: "test", Cluster: "region/iad", Node: record.Node(node), Peers: true, Durability: sqlite.OS}
	if node == "g1" {
		cfg.Cluster, cfg.Shard, cfg.Tables = "global", "iad", formerTables(t, "global.sql")
		return cfg
	}
	cfg.Tables, cfg.Definitions = formerTables(t, "schema.sql"), true
	cfg.Views = []string{"CREATE VIEW apps (app, machines) AS SELECT app, count(*) FROM machines GROUP BY app"}
	return cfg
}

func openFormer(t *testing.T, path, node string) *sqlite.DB {
	t.Helper()
	db, err := sqlite.Open(t.Context(), formerConfig(t, path, node))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := db.Close(); err != nil {
			t.Error(err)
		}
	})
	return db
}

// change runs a statement on a file that nobody has open.
func change(t *testing.T, path, text string) {
	t.Helper()
	db, err := sql.Open("sqlite3", "file:"+path)
	if err == nil {
		_, err = db.Exec(text)
		err = errors.Join(err, db.Close())
	}
	if err != nil {
		t.Fatalf("%s: %v", text, err)
	}
}

// rowsIn reads a file that nobody has open, without the engine: the rows of all
// tables but the engine's, what lies beside them, and deletes of shared rows.
func rowsIn(t *testing.T, path string) map[string]bool {
	t.Helper()
	db, err := sql.Open("sqlite3", "file:"+path)
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	out := map[string]bool{}
	read := func(what, query string) {
		t.Helper()
		rows, err := db.Query(query)
		if err != nil {
			t.Fatalf("%s: %v", query, err)
		}
		defer rows.Close()
		cols, err := rows.Columns()
		if err != nil {
			t.Fatal(err)
		}
		for rows.Next() {
			vals, at := make([]any, len(cols)), make([]any, len(cols))
			for i := range vals {
				at[i] = &vals[i]
			}
			if err := rows.Scan(at...); err != nil {
				t.Fatal(err)
			}
			out[fmt.Sprintf("%s %q", what, vals)] = true
		}
	}
	read("tables", `SELECT name FROM sqlite_schema WHERE type = 'table' AND name NOT LIKE 'sqlite_%' AND (substr(name, 1, 4) <> '_fb_' OR name LIKE '_fb_gone_%')`)
	names := slices.Collect(func(yield func(string) bool) {
		for row := range out {
			if !yield(strings.Split(row, `"`)[1]) {
				return
			}
		}
	})
	read("indexes", `SELECT name, sql FROM sqlite_schema WHERE type = 'index' AND name NOT LIKE '_fb_%'`)
	for _, name := range names {
		read(name, `SELECT * FROM "`+name+`"`)
		var beside, shared int
		if err := db.QueryRow(`SELECT count(*), coalesce(sum(sql LIKE '%_fb_w %'), 0) FROM sqlite_schema WHERE name = ?`, "_fb_rows_"+name).Scan(&beside, &shared); err != nil {
			t.Fatal(err)
		}
		if beside == 0 {
			continue
		}
		var key string
		if err := db.QueryRow(`SELECT group_concat('"' || name || '"') FROM pragma_table_info(?) WHERE pk`, "_fb_rows_"+name).Scan(&key); err != nil {
			t.Fatal(err)
		}
		read("beside "+name, `SELECT _fb_more, `+key+` FROM "_fb_rows_`+name+`" WHERE _fb_more IS NOT NULL`)
	}
	return out
}

// ask returns the rows of a statement as text.
func ask(t *testing.T, db *sqlite.DB, text string) string {
	t.Helper()
	var out []store.Row
	_, err := db.Query(t.Context(), sqlite.Query{SQL: text}, func(_ []string, r store.Row) error {
		if r != nil {
			out = append(out, r)
		}
		return nil
	})
	if err != nil {
		t.Fatalf("%s: %v", text, err)
	}
	return fmt.Sprint(out)
}

func TestFormat5OpensWithEveryRow(t *testing.T) {
	if testing.Short() {
		t.Skip("upgrades five files, one at a time")
	}
	for _, node := range []string{"a", "b", "c", "e", "g1"} {
		t.Run(node, func(t *testing.T) {
			before := rowsIn(t, former(t, node))
			path := former(t, node)
			for range 2 { // the second start finds the new format
				db := openFormer(t, path, node)
				if err := db.Close(); err != nil {
					t.Fatal(err)
				}
				after := rowsIn(t, path)
				for row := range before {
					if !after[row] {
						t.Errorf("lost: %s", row)
					}
				}
				for row := range after {
					// What another program, or a later time, shows of the withheld.
					if !before[row] && !strings.Contains(row, `"x-clock"`) && !strings.Contains(row, `"x" "panic"`) && !strings.Contains(row, `"x" "crash"`) {
						t.Errorf("came: %s", row)
					}
				}
			}
		})
	}
}

// pullFormer gives a node what another has beyond it.
func pullFormer(t *testing.T, to, from *sqlite.DB) (pages int) {
	t.Helper()
	s, err := from.Snapshot(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	a, err := s.Answer(store.Question{Have: to.Received()})
	if err != nil {
		t.Fatal(err)
	}
	r := to.Receive(store.Sync)
	for ; ; pages++ {
		p, err := a.Next(1000)
		if errors.Is(err, io.EOF) {
			return pages
		}
		if err == nil {
			err = r.Take(context.Background(), p)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
}

func sumsOf(t *testing.T, db *sqlite.DB) store.Sums {
	t.Helper()
	s, err := db.Sums(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// heldBy lists the withheld records with their hashes, but for those that another
// program tries again, and rows in another node's name, which each node has of its
// own.
func heldBy(t *testing.T, db *sqlite.DB) map[string]string {
	t.Helper()
	s, err := db.Snapshot(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	held, err := s.Withheld()
	if err != nil {
		t.Fatal(err)
	}
	out := map[string]string{}
	for _, h := range held {
		if h.Reason != store.ReasonCrash && h.Reason != store.ReasonOwner {
			out[fmt.Sprintf("%s %q %s", h.Table, h.Key, h.Reason)] = h.Hash.String()
		}
	}
	return out
}

func TestUpgradedNodesWithEqualRowsNeedNoTransfer(t *testing.T) {
	a, b := openFormer(t, former(t, "a"), "a"), openFormer(t, former(t, "b"), "b")
	if diff := cmp.Diff(a.Received(), b.Received()); diff != "" || a.Received().Digest() != b.Received().Digest() {
		t.Errorf("received (-a +b):\n%s", diff)
	}
	if diff := cmp.Diff(sumsOf(t, a), sumsOf(t, b)); diff != "" {
		t.Errorf("sums (-a +b):\n%s", diff)
	}
	if n := pullFormer(t, a, b) + pullFormer(t, b, a); n > 0 {
		t.Errorf("%d pages were sent", n)
	}
}

func TestUpgradedNodesWithGapsBecomeEqual(t *testing.T) {
	if testing.Short() {
		t.Skip("upgrades 14 files, one at a time")
	}
	for _, order := range [][]string{{"c", "e"}, {"e", "c"}, {"c", "a"}, {"a", "e"}, {"c", "e", "a"}, {"a", "c", "e"}} {
		t.Run(strings.Join(order, ""), func(t *testing.T) {
			var dbs []*sqlite.DB
			for _, node := range order {
				dbs = append(dbs, openFormer(t, former(t, node), node))
			}
			for range 2 {
				for _, to := range dbs {
					for _, from := range dbs {
						if to != from {
							pullFormer(t, to, from)
						}
					}
				}
			}
			for _, db := range dbs[1:] {
				if diff := cmp.Diff(dbs[0].Received(), db.Received()); diff != "" {
					t.Errorf("received:\n%s", diff)
				}
				if diff := cmp.Diff(sumsOf(t, dbs[0]), sumsOf(t, db)); diff != "" {
					t.Errorf("sums:\n%s", diff)
				}
			}
			for _, db := range dbs[1:] {
				if diff := cmp.Diff(heldBy(t, dbs[0]), heldBy(t, db)); diff != "" {
					t.Errorf("withheld:\n%s", diff)
				}
			}
			gone := ask(t, dbs[0], "SELECT id FROM notes WHERE id = 'a2' UNION ALL SELECT id FROM machines WHERE worker = 'a' AND id = 'm2'")
			if slices.Contains(order, "a") && gone != "[]" {
				t.Errorf("rows that were deleted are back: %s", gone)
			}
			for _, text := range []string{"SELECT * FROM machines ORDER BY worker, id", "SELECT * FROM notes ORDER BY id", "SELECT * FROM disks ORDER BY node, id"} {
				for _, db := range dbs[1:] {
					if diff := cmp.Diff(ask(t, dbs[0], text), ask(t, db, text)); diff != "" {
						t.Errorf("%s:\n%s", text, diff)
					}
				}
			}
		})
	}
}

// Node e has gaps in both starts of node a. What a closing has ended does not hold
// back the position of the rows that came later.
func TestPositionIsBeforeTheFirstGapThatCounts(t *testing.T) {
	first, second := record.Incarnation{Node: "a", Boot: 1780272000, Bits: 1}, record.Incarnation{Node: "a", Boot: 1780272120, Bits: 5}
	for name, c := range map[string]struct {
		change string
		shared record.Sequence // of the first start
		at     record.Position
	}{
		"no closing": {"SELECT 1", 4, record.Position{Incarnation: first, Sequence: 4}},
		"closed":     {"INSERT INTO _fb_nodes VALUES ('a', 1780272119, 0, 0)", 4, record.Position{Incarnation: second, Sequence: 1}},
		"complete":   {"INSERT INTO _fb_nodes VALUES ('a', 1780272119, 0, 1780272119)", 20, record.Position{Incarnation: second, Sequence: 1}},
	} {
		t.Run(name, func(t *testing.T) {
			path := former(t, "e")
			change(t, path, c.change)
			have := openFormer(t, path, "e").Received()
			if have.Shared[first] != c.shared || have.At("a") != c.at {
				t.Errorf("shared rows up to %d, want %d; owned rows at %v, want %v", have.Shared[first], c.shared, have.At("a"), c.at)
			}
			if at := have.At("d"); !at.Evicted() {
				t.Errorf("the evicted node is at %v", at)
			}
		})
	}
}

func TestUpgradedNodeGoesOn(t *testing.T) {
	path := former(t, "a")
	cfg := formerConfig(t, path, "a")
	cfg.Peers = false
	db, err := sqlite.Open(t.Context(), cfg)
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	load := func(text string) {
		t.Helper()
		files, err := sqlfile.ParseSQL(text)
		if err == nil {
			_, err = db.LoadSchema(t.Context(), ddl.Load{Tables: files, Who: "test"})
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	write := func(texts ...string) {
		t.Helper()
		for _, text := range texts {
			if _, _, err := db.Exec(t.Context(), sqlite.Request{Statements: []sqlite.Statement{{SQL: text}}}); err != nil {
				t.Errorf("%s: %v", text, err)
			}
		}
	}
	users, err := os.ReadFile(filepath.Join(formerData, "users2.sql"))
	if err != nil {
		t.Fatal(err)
	}
	plan, err := db.PlanSchema(t.Context(), ddl.Load{Tables: formerTables(t, "users2.sql")})
	if err != nil || len(plan.Steps) > 0 {
		t.Errorf("the files that were loaded before change something: %+v, %v", plan.Steps, err)
	}
	write("UPDATE machines SET app = 'db' WHERE worker = 'a' AND id = 'm1'", "DELETE FROM machines WHERE worker = 'a' AND id = 'again'",
		"UPDATE notes SET body = 'new' WHERE id = 'b0'", "DELETE FROM notes WHERE id = 'b1'", "INSERT INTO notes (id) VALUES ('b3')",
		"UPDATE grants SET epoch = 9 WHERE id = 'd'", "INSERT INTO seen (id, v) VALUES (2, 'also here')")
	load(strings.Replace(string(users), "size REAL", "size REAL, model TEXT", 1))
	write("UPDATE disks SET model = 'x' WHERE node = 'a'")
	for text, want := range map[string]string{
		"SELECT * FROM apps WHERE app = 'db'":                                    `[["db" 1]]`,
		"SELECT id, body FROM notes WHERE id IN ('b0', 'b1', 'b3')":              `[["b0" "new"] ["b3" NULL]]`,
		"SELECT epoch FROM grants WHERE id = 'd'":                                `[[9]]`,
		"SELECT count(*) FROM seen":                                              `[[2]]`,
		"SELECT id, model FROM disks WHERE node = 'a'":                           `[["sda" "x"] ["sdb" "x"]]`,
		"SELECT name FROM flags INDEXED BY flags_v WHERE v = 'on'":               `[["a"] ["b"]]`,
		"SELECT count(*) FROM _fb_changes WHERE \"table\" = 'notes' AND deleted": `[[1]]`,
	} {
		if got := ask(t, db, text); got != want {
			t.Errorf("%s: %s, want %s", text, got, want)
		}
	}
	// What lay beside a row goes on with it.
	write("UPDATE notes SET body = 'again' WHERE id = 'n0'")
	file, err := sql.Open("sqlite3", "file:"+path+"?mode=ro")
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	var more int
	if err := file.QueryRow("SELECT count(*) FROM _fb_rows_notes WHERE id = 'n0' AND _fb_more IS NOT NULL").Scan(&more); err != nil || more != 1 {
		t.Errorf("the column that a newer program has written is gone (%v)", err)
	}
}

// A watch that has seen everything goes on; another one would miss changes.
func TestUpgradeLetsWatchesGoOnFromTheEndAlone(t *testing.T) {
	path := former(t, "a")
	file, err := sql.Open("sqlite3", "file:"+path)
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	at := store.Position{Node: "a"}
	var bits int64
	err = file.QueryRow("SELECT boot, bits, (SELECT max(sequence) FROM _fb_local_feed) FROM _fb_local_boots ORDER BY id DESC LIMIT 1").Scan(&at.Boot, &bits, &at.Sequence)
	if err = errors.Join(err, file.Close()); err != nil {
		t.Fatal(err)
	}
	at.Bits = uint64(bits)
	db := openFormer(t, path, "a")
	if _, err := db.Feed(at); err != nil {
		t.Errorf("from the end: %v", err)
	}
	at.Sequence--
	if _, err := db.Feed(at); !errors.Is(err, store.ErrResync) {
		t.Errorf("from before the end: %v", err)
	}
}

// A process that is killed amid the change leaves a part of it in the log.
func TestUpgradeBeginsAnewAfterItWasKilled(t *testing.T) {
	path, left := former(t, "a"), filepath.Join(t.TempDir(), "node.db")
	file, err := sql.Open("sqlite3", "file:"+path+"?_journal_mode=WAL&_cache_size=1")
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	x, err := file.Begin()
	if err != nil {
		t.Fatal(err)
	}
	defer x.Rollback()
	if _, err := x.Exec("DROP TABLE _fb_nodes; DROP TABLE _fb_withheld; DROP TABLE _fb_local_feed; UPDATE _fb_local_identity SET format = 6; CREATE TABLE half AS SELECT zeroblob(99999)"); err != nil {
		t.Fatal(err)
	}
	for _, part := range []string{"", "-wal"} {
		b, err := os.ReadFile(path + part)
		if err == nil && len(b) == 0 {
			err = errors.New("nothing was written yet")
		}
		if err == nil {
			err = os.WriteFile(left+part, b, 0o600)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	db, whole := openFormer(t, left, "a"), openFormer(t, former(t, "a"), "a")
	if diff := cmp.Diff(sumsOf(t, whole), sumsOf(t, db)); diff != "" {
		t.Error(diff)
	}
}

// The change is one transaction: if it fails, the file is as it was.
func TestUpgradeThatFailsChangesNothing(t *testing.T) {
	path := former(t, "a")
	change(t, path, "UPDATE _fb_writers SET received = x'' WHERE id = 9")
	before := rowsIn(t, path)
	_, err := sqlite.Open(t.Context(), formerConfig(t, path, "a"))
	if !errors.Is(err, sqlite.ErrDamaged) || !strings.Contains(err.Error(), "upgrade from format 5") {
		t.Errorf("%v", err)
	}
	if diff := cmp.Diff(before, rowsIn(t, path)); diff != "" {
		t.Errorf("changed:\n%s", diff)
	}
	change(t, path, "UPDATE _fb_writers SET received = x'0600' WHERE id = 9")
	openFormer(t, path, "a")
}

func TestDamagedFormerFileIsNamed(t *testing.T) {
	path := former(t, "a")
	file, err := os.OpenFile(path, os.O_RDWR, 0)
	if err == nil {
		_, err = file.WriteAt(make([]byte, 40*4096), 4096)
		err = errors.Join(err, file.Close())
	}
	if err != nil {
		t.Fatal(err)
	}
	cfg := formerConfig(t, path, "a")
	if _, err := sqlite.Open(t.Context(), cfg); !errors.Is(err, sqlite.ErrDamaged) {
		t.Errorf("%v", err)
	}
	cfg.SetAside = true
	db, err := sqlite.Open(t.Context(), cfg)
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	if got := ask(t, db, "SELECT count(*) FROM notes"); got != "[[0]]" {
		t.Errorf("%s notes in an empty file", got)
	}
}

func TestFilesOfOthersAreNotUpgraded(t *testing.T) {
	for name, c := range map[string]struct{ change, node, want string }{
		"another node":   {"SELECT 1", "b", "Node:a"},
		"a later format": {"UPDATE _fb_local_identity SET format = 7", "a", "data format 7"},
		"an old format":  {"UPDATE _fb_local_identity SET format = 4", "a", "data format 4"},
	} {
		t.Run(name, func(t *testing.T) {
			path := former(t, "a")
			change(t, path, c.change)
			before := rowsIn(t, path)
			_, err := sqlite.Open(t.Context(), formerConfig(t, path, c.node))
			if !errors.Is(err, sqlite.ErrForeign) || !strings.Contains(err.Error(), c.want) {
				t.Errorf("%v, want %q in it", err, c.want)
			}
			if diff := cmp.Diff(before, rowsIn(t, path)); diff != "" {
				t.Errorf("changed:\n%s", diff)
			}
		})
	}
}

// A checkpoint of the former program is restored by this one.
func TestStripUpgradesACheckpoint(t *testing.T) {
	for _, node := range []string{"", "z"} {
		path := former(t, "a")
		out, err := sqlite.Strip(t.Context(), path, record.Node(node), formerTables(t, "schema.sql"))
		if err != nil || len(out.Unread) > 0 || out.Rows == 0 {
			t.Fatalf("%+v, %v", out, err)
		}
		if node == "" {
			node = "a"
		}
		db := openFormer(t, path, node)
		whole := openFormer(t, former(t, "a"), "a")
		if diff := cmp.Diff(whole.Received(), db.Received()); diff != "" {
			t.Errorf("node %s: received:\n%s", node, diff)
		}
		if diff := cmp.Diff(sumsOf(t, whole), sumsOf(t, db)); diff != "" {
			t.Errorf("node %s: sums:\n%s", node, diff)
		}
	}
}

// A region that never had schema files has no definitions, and its tables of them.
func TestUpgradeWithoutTablesOfUsers(t *testing.T) {
	path := former(t, "a")
	change(t, path, `DROP TRIGGER "_fb_on_delete__fb_schema"; DELETE FROM _fb_schema; DELETE FROM _fb_rows__fb_schema; DELETE FROM _fb_local_schema WHERE name <> 'config'; DELETE FROM _fb_withheld`)
	names := ask5(t, path, `SELECT lower(name) FROM sqlite_schema WHERE type = 'table' AND (lower(name) IN ('disks', 'flags') OR name LIKE '\_fb\_gone%' ESCAPE '\')`)
	if len(names) < 4 {
		t.Fatalf("the file has no tables of users: %v", names)
	}
	for _, name := range names {
		change(t, path, `DROP TABLE "`+name+`"; DROP TABLE "_fb_rows_`+name+`"`)
	}
	cfg := formerConfig(t, path, "a")
	cfg.SetAside = true
	db, err := sqlite.Open(t.Context(), cfg)
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	if got := ask(t, db, "SELECT count(*) > 0 FROM machines"); got != "[[1]]" {
		t.Error("the node has lost its rows")
	}
}

// ask5 reads texts from a file that nobody has open.
func ask5(t *testing.T, path, query string) (out []string) {
	t.Helper()
	db, err := sql.Open("sqlite3", "file:"+path)
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	rows, err := db.Query(query)
	if err != nil {
		t.Fatal(err)
	}
	defer rows.Close()
	for rows.Next() {
		var text string
		if err := rows.Scan(&text); err != nil {
			t.Fatal(err)
		}
		out = append(out, text)
	}
	if err := rows.Err(); err != nil {
		t.Fatal(err)
	}
	return out
}

// A file may be a copy of another node's, or of another version, whose tables had other
// constraints: all nodes of a version hold the same.
func TestTablesOfTheConfigurationHaveItsConstraints(t *testing.T) {
	path := filepath.Join(t.TempDir(), "node.db")
	open := func(check string) *sqlite.DB {
		t.Helper()
		db, err := sqlite.Open(t.Context(), config(t, path, sqlite.Config{Tables: parse(t, "CREATE TABLE things (id TEXT NOT NULL PRIMARY KEY, n INTEGER NOT NULL DEFAULT 0"+check+"); CREATE INDEX by_n ON things (n)")}))
		if err != nil {
			t.Fatal(err)
		}
		return db
	}
	for _, step := range []struct{ check, write, want, held string }{
		{", CHECK (n < 10)", "INSERT INTO things VALUES ('a', 1)", `[["a" 1]]`, "0"},
		{"", "INSERT INTO things VALUES ('b', 20)", `[["a" 1] ["b" 20]]`, "0"},
		{", CHECK (n < 10)", "INSERT INTO things VALUES ('c', 3)", `[["a" 1] ["c" 3]]`, "1"},
		{", CHECK (n < 30)", "INSERT INTO things VALUES ('d', 4)", `[["a" 1] ["b" 20] ["c" 3] ["d" 4]]`, "0"},
	} {
		db := open(step.check)
		if _, _, err := execute(db, t, step.write); err != nil {
			t.Errorf("with %q: %v", step.check, err)
		}
		same(t, "rows with "+step.check, step.want, fmt.Sprint(query(t, db, "SELECT * FROM things ORDER BY id")))
		same(t, "withheld with "+step.check, step.held, fmt.Sprint(len(withheld(t, db))))
		sound(t, db)
		if err := db.Close(); err != nil {
			t.Fatal(err)
		}
	}
}
