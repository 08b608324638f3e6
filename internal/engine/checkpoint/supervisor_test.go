package checkpoint_test

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/firebreak-dev/firebreak/internal/engine/checkpoint"
	"github.com/firebreak-dev/firebreak/internal/engine/checkpoint/address"
	"github.com/firebreak-dev/firebreak/internal/engine/checkpoint/chain"
	"github.com/firebreak-dev/firebreak/internal/engine/checkpoint/storage"
	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/schema/sqlfile"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/engine/store/sqlite"
)

// world is a store with its supervisor.
type world struct {
	t    *testing.T
	dir  string
	path string
	to   storage.Storage
	db   *sqlite.DB
	sup  *checkpoint.Supervisor
	reg  *prometheus.Registry
	stop func()
}

func newWorld(t *testing.T, cfg checkpoint.Config) *world {
	t.Helper()
	w := &world{t: t, dir: t.TempDir(), reg: prometheus.NewRegistry()}
	w.path = filepath.Join(w.dir, "node.db")
	var err error
	if w.db, err = openStore(t.Context(), w.path); err != nil {
		t.Fatal(err)
	}
	if cfg.To.String() == "" {
		cfg.To = parse(t, filepath.Join(w.dir, "copies"))
	}
	w.to = storage.Open(cfg.To)
	cfg.Database, cfg.State, cfg.Store = w.path, checkpoint.StateDir(w.path), w.db
	cfg.Every, cfg.Metrics, cfg.Logger = 100*time.Millisecond, w.reg, cmp.Or(cfg.Logger, quiet())
	if cfg.Silence == 0 {
		cfg.Silence = time.Minute // on a busy machine the child may pause for long
	}
	if cfg.Command == nil {
		cfg.Command, cfg.Env = []string{os.Args[0]}, []string{childEnv + "=copy"}
	}
	if w.sup, err = checkpoint.New(cfg); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error, 1)
	go func() { done <- w.sup.Run(ctx) }()
	w.stop = sync.OnceFunc(func() {
		cancel()
		if err := <-done; err != nil {
			t.Error(err)
		}
		if err := w.db.Close(); err != nil {
			t.Error(err)
		}
	})
	t.Cleanup(w.stop)
	return w
}

func parse(t *testing.T, text string) address.Address {
	t.Helper()
	at, err := address.Parse(text)
	if err != nil {
		t.Fatal(err)
	}
	return at
}

func (w *world) put(id, app string) {
	w.t.Helper()
	if _, err := w.db.Update(w.t.Context(), func(x store.Tx) error {
		return x.Put("machines", store.Row{record.Of("w1"), record.Of(id), record.Of(app)})
	}); err != nil {
		w.t.Fatal(err)
	}
}

// metric returns the sum of a metric's values over all labels.
func (w *world) metric(name string) (sum float64) {
	w.t.Helper()
	all, err := w.reg.Gather()
	if err != nil {
		w.t.Fatal(err)
	}
	for _, f := range all {
		if f.GetName() == name {
			for _, m := range f.GetMetric() {
				sum += m.GetCounter().GetValue() + m.GetGauge().GetValue()
			}
		}
	}
	return sum
}

func eventually(t *testing.T, what string, look func() bool) {
	t.Helper()
	deadline, tick := time.After(3*time.Minute), time.NewTicker(10*time.Millisecond)
	defer tick.Stop()
	for !look() {
		select {
		case <-deadline:
			t.Fatalf("not within three minutes: %s", what)
		case <-tick.C:
		}
	}
}

// copied waits until everything written before this call is copied.
func (w *world) copied() {
	w.t.Helper()
	eventually(w.t, "the child says that it has copied", w.told())
}

// told returns a function that reports whether everything written before the
// call of told is copied.
func (w *world) told() func() bool {
	now := float64(time.Now().UnixMilli()+1) / 1000
	return func() bool { return w.metric("firebreak_checkpoint_alive_timestamp_seconds") >= now }
}

// restore restores the database as of a time and opens it as the given node.
func (w *world) restore(at time.Time, node string) (*sqlite.DB, sqlite.Stripped) {
	w.t.Helper()
	starts, err := chain.Incarnations(w.t.Context(), w.to, "w1")
	if err != nil || len(starts) != 1 || starts[0] != w.db.Incarnation() {
		w.t.Fatalf("starts %v, %v", starts, err)
	}
	to := filepath.Join(w.t.TempDir(), "node.db")
	copies, err := chain.Open(w.t.Context(), w.to, chain.Folder(starts[0]))
	if err == nil {
		_, err = copies.Restore(w.t.Context(), at, to, nil)
	}
	if err != nil {
		w.t.Fatal(err)
	}
	tables, err := sqlfile.ParseSQL(testTables)
	if err != nil {
		w.t.Fatal(err)
	}
	s, err := sqlite.Strip(w.t.Context(), to, record.Node(node), tables)
	if err != nil {
		w.t.Fatal(err)
	}
	db, err := openStoreOf(w.t.Context(), to, string(s.Owner.Node))
	if err != nil {
		w.t.Fatal(err)
	}
	w.t.Cleanup(func() { _ = db.Close() })
	return db, s
}

// count returns the number of machines, and the highest number in their ids.
func count(t *testing.T, db *sqlite.DB) (n, highest int) {
	t.Helper()
	_, err := db.Query(t.Context(), sqlite.Query{SQL: "SELECT count(*), coalesce(max(CAST(id AS INTEGER)), 0) FROM machines"}, func(_ []string, r store.Row) error {
		if r != nil {
			n, highest = int(r[0].Int), int(r[1].Int)
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return n, highest
}

// A copy of w1 becomes the database of w2. It has the rows of w1 but not its
// identity, and w2 writes with its own incarnation. Without this step, w2
// refuses the copy.
func TestCopyOfAnotherNodeIsStripped(t *testing.T) {
	w := newWorld(t, checkpoint.Config{})
	w.put("1", "web")
	if _, _, err := w.db.Exec(t.Context(), sqlite.Request{Statements: []sqlite.Statement{{SQL: "INSERT INTO scratch VALUES (1, 'mine')"}}}); err != nil {
		t.Fatal(err)
	}
	w.copied()
	w.stop()
	db, s := w.restore(time.Time{}, "w2")
	if s.Donor.Node != "w1" || s.Owner.Node != "w2" {
		t.Errorf("stripped: %+v", s)
	}
	if n, _ := count(t, db); n != 1 {
		t.Errorf("%d rows", n)
	}
	for _, table := range []string{"scratch"} {
		if n := number(t, db, "SELECT count(*) FROM "+table); n != 0 {
			t.Errorf("%d rows of local table %s went along", n, table)
		}
	}
	if n := number(t, db, "SELECT count(*) FROM sqlite_schema WHERE name LIKE '\\_litestream%' ESCAPE '\\'"); n != 0 {
		t.Errorf("%d tables of Litestream went along", n)
	}
	if db.Incarnation().Node != "w2" {
		t.Errorf("writes as %v", db.Incarnation())
	}
	if _, err := openStoreOf(t.Context(), w.path, "w2"); err == nil || !strings.Contains(err.Error(), `node "w1", not "w2"`) {
		t.Errorf("the file as it was, opened by w2: %v", err)
	}
}

func number(t *testing.T, db *sqlite.DB, sql string) (n int64) {
	t.Helper()
	_, err := db.Query(t.Context(), sqlite.Query{SQL: sql}, func(_ []string, r store.Row) error {
		if r != nil {
			n = r[0].Int
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return n
}

// The error names the damaged file and the last moment before it that can be
// restored.
func TestDamagedCopyIsRefused(t *testing.T) {
	path := filepath.Join(t.TempDir(), "node.db")
	db, err := openStore(t.Context(), path)
	if err != nil {
		t.Fatal(err)
	}
	w := &world{t: t, db: db}
	w.put("1", "a text to find")
	if err := db.Close(); err != nil {
		t.Fatal(err)
	}
	file, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	const page = 4096
	at := bytes.Index(file, []byte("a text to find")) / page * page
	clear(file[at : at+8]) // the header of the table's page
	if err := os.WriteFile(path, file, 0o600); err != nil {
		t.Fatal(err)
	}
	tables, err := sqlfile.ParseSQL(testTables)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := sqlite.Strip(t.Context(), path, "", tables); !errors.Is(err, sqlite.ErrDamaged) {
		t.Errorf("stripped: %v", err)
	}
}

// A child that does not report may miss that the WAL restarts; later copies
// would then lack writes. It is replaced, and the next child begins with a copy
// of the whole database.
func TestSilentChildIsKilled(t *testing.T) {
	w := newWorld(t, checkpoint.Config{Command: []string{"sleep", "1000"}, Silence: 200 * time.Millisecond})
	first := 0 // the child may have been replaced by then
	eventually(t, "the first child", func() bool { first = w.sup.Pid(); return first != 0 })
	eventually(t, "another child", func() bool { return w.sup.Pid() != 0 && w.sup.Pid() != first })
	if err := syscall.Kill(first, 0); err == nil {
		t.Error("the silent child is alive")
	}
	if !strings.Contains(w.sup.Failure(), "stopped responding") {
		t.Errorf("failure: %q", w.sup.Failure())
	}
	w.put("1", "web")
}

// The first copy of a large database takes long, and the WAL grows meanwhile. A
// child that keeps sending its status may finish the copy.
func TestFirstCopyMayTakeLong(t *testing.T) {
	const script = `for i in $(seq 25); do echo '{}'; sleep 0.1; done; echo '{"Copied":7,"Complete":"2126-01-01T00:00:00Z"}'; exec sleep 1000`
	w := newWorld(t, checkpoint.Config{Command: []string{"sh", "-c", script}, Silence: 2 * time.Second, MaxLog: 1 << 20})
	for i := 0; w.db.LogBytes() < 3<<19; i++ {
		w.put(fmt.Sprint(i), strings.Repeat("x", 20_000))
	}
	// If the child were killed before, it would never finish, because the next one
	// starts the copy again.
	eventually(t, "the first copy", func() bool { return w.metric("firebreak_checkpoint_copied_transaction") == 7 })
}

// If a child lets the WAL grow beyond its limit, it is killed, the WAL
// restarts, and a new child makes copies.
func TestChildThatLetsTheLogGrowIsKilled(t *testing.T) {
	w := newWorld(t, checkpoint.Config{MaxLog: 1 << 20})
	w.put("1", "web")
	w.copied()
	first := w.sup.Pid()
	for i := 0; w.sup.Pid() == first; i++ {
		w.put(fmt.Sprint(i), strings.Repeat("x", 20_000))
	}
	eventually(t, "another child copies", func() bool { return w.sup.Pid() != 0 && w.sup.Failure() == "" })
	eventually(t, "the log has started over", func() bool { return w.db.LogBytes() < 1<<20 })
	w.put("after", "web")
	w.copied()
	w.stop()
	db, _ := w.restore(time.Time{}, "")
	if n := number(t, db, "SELECT count(*) FROM machines WHERE id = 'after'"); n != 1 {
		t.Error("the last row is in no copy")
	}
}
