package subscription_test

import (
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/schema/sqlfile"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/engine/store/sqlite"
	"github.com/firebreak-dev/firebreak/internal/engine/subscription"
	"github.com/firebreak-dev/firebreak/internal/testkit/seeded"
	"github.com/firebreak-dev/firebreak/region/table"
)

const appsSQL = "CREATE TABLE apps (name TEXT NOT NULL PRIMARY KEY, team TEXT, size INTEGER)"

// newRegionNode returns a node with the built-in tables and the view of a region, and a user's table.
// Its clock stands still, so no query pauses.
func newRegionNode(t testing.TB) *node {
	return newNode(t, subscription.Config{Views: table.ViewDescriptions(), Now: newClock().now}, func(n *node) {
		n.sql = appsSQL
		n.more = func(c *sqlite.Config) {
			c.Tables = append(c.Tables, table.All()...)
			c.Views = table.Views()
		}
	})
}

func newRegionPeer(t *testing.T, name record.Node) *peer {
	tables, err := sqlfile.ParseSQL(appsSQL)
	if err != nil {
		t.Fatal(err)
	}
	db, err := sqlite.Open(t.Context(), sqlite.Config{
		Path: filepath.Join(t.TempDir(), "node.db"), Fleet: "f", Cluster: "region/r", Node: name, Durability: sqlite.OS,
		Tables: append(tables, table.All()...),
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = db.Close() })
	return &peer{db: db}
}

// wholeTwin returns a second engine on the database of n, which runs every query as a whole.
func wholeTwin(n *node) *node {
	twin := &node{t: n.t, dir: n.t.TempDir(), db: n.db, cfg: n.cfg}
	twin.startEngine()
	n.t.Cleanup(twin.stopEngine)
	subscription.RunWhole(twin.e)
	return twin
}

// write is a change of one row.
type write struct {
	table  string
	key    int // number of key columns
	row    []any
	remove bool
}

func apply(t testing.TB, db *sqlite.DB, writes ...write) {
	t.Helper()
	_, err := db.Update(t.Context(), func(tx store.Tx) error {
		for _, w := range writes {
			var err error
			if w.remove {
				err = tx.Delete(w.table, values(w.row[:w.key])...)
			} else {
				err = tx.Put(w.table, values(w.row))
			}
			if err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
}

func machine(worker, id, app, state string, epoch int64) write {
	return write{table: table.Machines, key: 2, row: []any{worker, id, app, state, "", "[]", "[]", "", "{}", "{}", epoch, 0, ""}}
}

func health(worker, id, status string) write {
	return write{table: table.Health, key: 2, row: []any{worker, id, status, 0}}
}

func worker(name, capacity string) write {
	return write{table: table.Workers, key: 1, row: []any{name, "", "[]", capacity, "active", ""}}
}

func pick[T any](rnd *rand.Rand, from ...T) T { return from[rnd.IntN(len(from))] }

// randomWrite returns a write of a worker. There are few ids, so that workers take them from each other.
func randomWrite(rnd *rand.Rand, name string) (w write) {
	id := pick(rnd, "m1", "m2", "m3")
	switch rnd.IntN(10) {
	case 0:
		w = write{table: "apps", key: 1, row: []any{pick(rnd, "web", "db"), pick[any](rnd, "red", "blue", nil), rnd.IntN(3)}}
	case 1, 2:
		w = worker(name, pick(rnd, "", `{"free":1}`, `{"firebreak":{"term":1}}`, `{"firebreak":{"term":1,"current":true}}`, `{"firebreak":{"term":2}}`,
			`{"firebreak":{"term":3,"term":1}}`, `{"firebreak":{},"firebreak":{"term":2}}`, `{"firebreak":{"\u0074erm":4}}`, `{"term":2}`))
	case 3, 4:
		w = health(name, id, pick(rnd, "passing", "failing"))
	default:
		w = machine(name, id, pick(rnd, "web", "db"), pick(rnd, "started", "started", "starting", "ended"), pick[int64](rnd, 1, 1, 2, 3, 1<<63-1))
		w.row[4] = pick(rnd, "", "moved", "moved")
		w.row[6] = pick(rnd, "[]", `["a"]`, `["a","a","b"]`)
		w.row[9] = pick(rnd, "", "{}", `{"firebreak":{"shared":true}}`)
		w.row[12] = pick(rnd, "", "ams/w9")
	}
	w.remove = rnd.IntN(6) == 0
	return w
}

// randomJoin returns a query whose rows can be checked one by one.
func randomJoin(rnd *rand.Rand) string {
	main := pick(rnd, "fleet_current c", "main.fleet_current AS c", `"Fleet_Current" [c]`, "fleet_machines c")
	join := pick(rnd, " JOIN ", " LEFT JOIN ", " LEFT OUTER JOIN ")
	onHealth := pick(rnd, " USING (worker, id)", " ON h.worker = c.worker AND h.id = c.id", " ON (c.id == h.id)", " USING (id)",
		" ON h.id = c.id AND (h.status = 'failing' OR c.app = 'db')", " ON h.worker = c.worker AND h.id < c.id", " ON h.id = c.id OR h.status = 'failing'")
	s := pick(rnd, [][2]string{
		{main, "c.state"},
		{main, "c.metadata"},
		{main + join + "fleet_health h" + onHealth, "h.status"},
		{main + join + "fleet_health h" + onHealth, "h.status IS NULL"},
		{"fleet_health h" + join + main + onHealth, "h.status"},
		{main + " NATURAL" + join + "fleet_health h", "h.status"},
		{main + ", fleet_health h", "h.id"},
		{main + join + "apps ON name = app", "team"},
		{"apps a" + join + main + " ON a.name = c.app", "a.team"},
		{main + join + "fleet_health h" + onHealth + " LEFT JOIN fleet_workers w ON w.worker = h.worker", "w.capacity"},
		{"fleet_workers w" + join + main + " USING (worker)" + join + "apps a ON a.name = c.app AND a.size = c.epoch", "a.size"},
		{main + join + "fleet_current d ON d.app = c.app AND d.id <> c.id", "d.worker"},
		{main + join + "json_each(c.addresses) j" + join + "fleet_health h" + onHealth, "j.value"},
	}...)
	columns := pick(rnd, "c.app", "c.worker, c.id", "c.*", "upper(c.id) AS x, c.epoch") + ", " + s[1]
	where := pick(rnd, "", "", " WHERE c.app = 'web'", " WHERE c.id IN ('m1', 'm2') AND c.state = 'started'", " WHERE c.worker = 'w2'", " WHERE c.metadata = '{}'",
		" WHERE c.app = 'web' OR c.epoch > 1", " WHERE c.id IS NULL", " WHERE "+s[1]+" = 'failing'", " WHERE c.app = 'db' AND ("+s[1]+" IS NULL OR c.epoch = 1)")
	return "SELECT " + columns + " FROM " + s[0] + where + pick(rnd, "", " ORDER BY 1")
}

// events reads all changes, and returns their kinds and cells, sorted.
func (r *reader) events() (out []string) {
	for r.w.Check(r.n.ctx(), r.last+1) == nil {
		for _, c := range r.next() {
			out = append(out, fmt.Sprint(c.Kind, texts([]store.Row{c.Row.Cells})))
		}
	}
	slices.Sort(out)
	return out
}

// Three workers write at random. After each write, a watch that checks single rows has the result of a direct
// query, and has sent the same events as a watch that runs the whole query.
func TestCheckedRowsEqualTheWholeQuery(t *testing.T) {
	for seed := range seeded.Range(t, uint64(max(1, *queries/75))) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			compareWithWhole(t, rand.New(rand.NewPCG(seed, 91)))
		})
	}
}

func compareWithWhole(t *testing.T, rnd *rand.Rand) {
	n := newRegionNode(t)
	twin := wholeTwin(n)
	peers := map[string]*peer{"w2": newRegionPeer(t, "w2"), "w3": newRegionPeer(t, "w3")}
	readers := map[string][2]*reader{}
	for len(readers) < 40 {
		sql := randomJoin(rnd)
		readers[sql] = [2]*reader{n.watch(sql), twin.watch(sql)}
	}
	for step := range 100 {
		name := pick(rnd, "w1", "w2", "w3")
		var writes []write
		for range pick(rnd, 1, 1, 1, 4) {
			writes = append(writes, randomWrite(rnd, name))
		}
		n.db.TellOld(rnd.IntN(5) > 0)
		if p := peers[name]; p != nil {
			apply(t, p.db, writes...)
			p.sendTo(t, n)
		} else {
			apply(t, n.db, writes...)
		}
		n.quiet()
		twin.quiet()
		for sql, r := range readers {
			// Several writes may be checked one by one, so one equal row may leave before another comes.
			if diff := cmp.Diff(r[1].events(), r[0].events()); diff != "" && len(writes) == 1 {
				t.Fatalf("step %d, %v: %s: events (-whole +rows):\n%s", step, writes, sql, diff)
			}
			if !r[0].isFresh(sql) {
				t.Fatalf("step %d, %v: %s\ntold  %v\nfresh %v", step, writes, sql, r[0].rows, n.query(sql))
			}
		}
	}
	if whole := subscription.Reruns(n.e); 2*whole > subscription.Reruns(twin.e) {
		t.Errorf("%v whole runs, and the twin has %v: too few checks of rows were compared", whole, subscription.Reruns(twin.e))
	}
}
