package sqlite_test

import (
	"fmt"
	"log/slog"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/schema"
	"github.com/firebreak-dev/firebreak/internal/engine/schema/sqlfile"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/engine/store/ddl"
	"github.com/firebreak-dev/firebreak/internal/engine/store/sqlite"
)

// region is some nodes that exchange what they have when told to.
type region struct {
	tb    testing.TB
	dir   string
	nodes map[record.Node]*sqlite.DB
	names []record.Node
	log   *slog.Logger // of nodes; nil for none
}

// longStagger is so long that no node's turn comes while a test runs, however busy
// the machine is.
const longStagger = 1000 * time.Hour

func newRegion(tb testing.TB, names ...record.Node) *region {
	r := &region{tb: tb, dir: tb.TempDir(), nodes: map[record.Node]*sqlite.DB{}, names: names}
	for _, n := range names {
		r.start(n)
	}
	tb.Cleanup(func() {
		for _, n := range names {
			r.stop(n)
		}
	})
	return r
}

func (r *region) start(n record.Node) {
	cfg := config(r.tb, filepath.Join(r.dir, string(n)+".db"), sqlite.Config{Node: n, Tables: []schema.Table{}, Definitions: true, Durability: sqlite.OS, Logger: r.log, Stagger: longStagger})
	db, err := sqlite.Open(r.tb.Context(), cfg)
	if err != nil {
		r.tb.Fatal(err)
	}
	r.nodes[n] = db
}

func (r *region) stop(n record.Node) {
	if err := r.nodes[n].Close(); err != nil {
		r.tb.Error(err)
	}
}

func (r *region) load(n record.Node, files string) {
	r.tb.Helper()
	if err := r.tryLoad(n, files); err != nil {
		r.tb.Fatal(err)
	}
}

func (r *region) tryLoad(n record.Node, files string) error {
	r.tb.Helper()
	ts, err := sqlfile.ParseSQL(files)
	if err != nil {
		return err
	}
	_, err = r.nodes[n].LoadSchema(r.tb.Context(), ddl.Load{Tables: ts, Drop: sqlfile.Drops([]sqlfile.File{{SQL: files}}), Who: "test"})
	return err
}

// pullRows gives a node the rows that another has, without the definitions of
// their tables.
func (r *region) pullRows(to, from record.Node) {
	r.tb.Helper()
	pages := answer(r.tb, r.nodes[from], store.Question{Buckets: everyBucket()})
	for _, p := range pages {
		for i := range p.Shared {
			p.Shared[i].Records = slices.DeleteFunc(p.Shared[i].Records, func(r record.Record) bool { return r.Kind == record.Ranked })
		}
	}
	take(r.tb, r.nodes[to], store.Repair, pages...)
	take(r.tb, r.nodes[to], store.Sync, answer(r.tb, r.nodes[from], store.Question{Node: from})...)
}

// heal lets everybody have everything, and waits until it is in effect.
func (r *region) heal() {
	r.tb.Helper()
	for _, a := range r.names {
		for _, b := range r.names {
			if a != b {
				pull(r.tb, r.nodes[a], r.nodes[b])
			}
		}
	}
	r.settle()
}

func (r *region) settle() {
	r.tb.Helper()
	for _, n := range r.names {
		if err := r.nodes[n].WaitSchema(r.tb.Context()); err != nil {
			r.tb.Fatal(err)
		}
	}
}

func (r *region) exec(n record.Node, sql string, args ...any) store.Commit {
	r.tb.Helper()
	return mustExec(r.tb, r.nodes[n], sql, args...)
}

// all asks every node, and fails unless all answer want.
func (r *region) all(sql, want string) {
	r.tb.Helper()
	for _, n := range r.names {
		if got := fmt.Sprint(query(r.tb, r.nodes[n], sql)); got != want {
			r.tb.Errorf("%s: %s: %s, want %s", n, sql, got, want)
		}
	}
}

// equal fails unless all nodes have the same.
func (r *region) equal() {
	r.tb.Helper()
	for i, n := range r.names {
		if sound(r.tb, r.nodes[n]); i > 0 {
			equal(r.tb, r.nodes[r.names[0]], r.nodes[n])
		}
	}
}

// A statement that is kept from before a change of the schema means what it
// says after it.
func TestStatementsSeeTheSchemaOfNow(t *testing.T) {
	r := newRegion(t, "w1")
	r.load("w1", "CREATE TABLE t (id INTEGER NOT NULL PRIMARY KEY, a TEXT)")
	const sql = "INSERT INTO t (id) SELECT coalesce(max(id), 0) + 1 FROM t RETURNING *"
	insert := func(id int) []sqlite.Affected {
		t.Helper()
		out, _, err := execute(r.nodes["w1"], t, sql)
		if err != nil {
			t.Fatal(err)
		}
		if out[0].Result[0][0].Int != int64(id) {
			t.Errorf("row %v, want %d", out[0].Result, id)
		}
		return out
	}
	insert(1)
	insert(2)
	r.load("w1", "CREATE TABLE t (id INTEGER NOT NULL PRIMARY KEY, a TEXT, c TEXT NOT NULL DEFAULT 'new')")
	r.settle()
	if out := insert(3); len(out[0].Columns) != 3 || out[0].Result[0][2].Data != "new" {
		t.Errorf("%v, %v", out[0].Columns, out[0].Result)
	}
	r.load("w1", "DROP TABLE IF EXISTS t")
	r.settle()
	if _, _, err := execute(r.nodes["w1"], t, sql); err == nil {
		t.Error("wrote a table that is dropped")
	}
}

// Two nodes that cannot see each other define one name differently. Both start
// again with the files that they had loaded, and the one whose definition lost
// can take over the other's, or give its own another name.
func TestFilesThatWereLoadedAreNoChangeWhoeverWon(t *testing.T) {
	const shared = "CREATE TABLE leases (worker TEXT NOT NULL, id TEXT NOT NULL, holder TEXT, PRIMARY KEY (worker, id));"
	const owned = "-- firebreak: owned by worker\n" + shared
	files := map[record.Node]string{"w1": shared, "w2": owned}
	r := newRegion(t, "w1", "w2")
	for n, sql := range files {
		r.load(n, sql)
	}
	pull(t, r.nodes["w1"], r.nodes["w2"])
	pull(t, r.nodes["w2"], r.nodes["w1"])
	notes := 0
	for n, sql := range files {
		r.stop(n)
		r.start(n)
		tables := parse(t, sql)
		p, err := r.nodes[n].LoadSchema(t.Context(), ddl.Load{Tables: tables})
		if err != nil || len(p.Steps) > 0 {
			t.Fatalf("%s loads its files again: %+v, %v", n, p.Steps, err)
		}
		if len(p.Notes) == 0 {
			continue
		}
		notes++
		if !strings.Contains(p.Notes[0].String(), "table leases: the definition in the schema files is not in effect") {
			t.Errorf("%s is told %q", n, p.Notes)
		}
		st, err := r.nodes[n].SchemaStatus(t.Context())
		if err != nil || len(st.Idle) != 1 || strings.Contains(st.Idle[0].Why, `owned by "worker"`) != (sql == owned) || !strings.Contains(st.Idle[0].Why, `CREATE TABLE "leases"`) {
			t.Errorf("%s: idle %+v, %v: want the SQL, with who owns the rows", n, st.Idle, err)
		}
		r.load(n, strings.Replace(sql, "leases", "other", 1)+"DROP TABLE IF EXISTS leases")
		r.load(n, files[map[record.Node]record.Node{"w1": "w2", "w2": "w1"}[n]])
	}
	if notes != 1 {
		t.Errorf("%d nodes are told that their table is not in effect, want one", notes)
	}
}
