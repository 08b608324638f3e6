package sqlite_test

import (
	"errors"
	"io"
	"log/slog"
	"reflect"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/firebreak-dev/firebreak/internal/engine/hlc"
	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/schema"
	"github.com/firebreak-dev/firebreak/internal/engine/schema/sqlfile"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/engine/store/sqlite"
)

var testTables = sync.OnceValue(func() []schema.Table {
	out, err := sqlfile.ParseSQL(sqlite.TestSchema)
	if err != nil {
		panic(err) // the tests' own schema
	}
	return out
})

func parse(tb testing.TB, sql string) []schema.Table {
	tb.Helper()
	out, err := sqlfile.ParseSQL(sql)
	if err != nil {
		tb.Fatal(err)
	}
	return out
}

func tables(tb testing.TB) []schema.Table {
	tb.Helper()
	return slices.Clone(testTables())
}

// config completes cfg for a database of node w1 at path.
func config(tb testing.TB, path string, cfg sqlite.Config) sqlite.Config {
	tb.Helper()
	cfg.Path, cfg.Fleet, cfg.Cluster = path, "test", "region/iad"
	if cfg.Node == "" {
		cfg.Node = "w1"
	}
	if cfg.Tables == nil {
		cfg.Tables = tables(tb)
	}
	cfg.Limits = sqlite.Patient(cfg.Limits)
	return cfg
}

func openAt(tb testing.TB, path string, cfg sqlite.Config) *sqlite.DB {
	tb.Helper()
	db, err := sqlite.Open(tb.Context(), config(tb, path, cfg))
	if err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(func() {
		if err := db.Close(); err != nil {
			tb.Error(err)
		}
	})
	return db
}

func machine(worker, id, app string) store.Row {
	return store.Row{record.Of(worker), record.Of(id), record.Of(app), {}, {}}
}

func machineRecord(worker, id, app string) record.Record {
	return recordOf(testTables()[0], machine(worker, id, app), "")
}

func noteAt(tb testing.TB, id, body string, timestamp hlc.Timestamp) record.Record {
	return recordOf(tables(tb)[1], store.Row{record.Of(id), record.Of(body), record.Of(7)}, record.TimestampOrder(timestamp))
}

func recordOf(t schema.Table, row store.Row, timestamp string) record.Record {
	r, err := t.Record(row, timestamp)
	if err != nil {
		panic(err) // the tests' own rows
	}
	return r
}

// peer is the start under which most records of others are written.
var peer = record.Incarnation{Node: "w2", Boot: 5, Bits: 1}

func pushed(w record.Incarnation, v record.Sequence, recs ...record.Record) record.Changeset {
	return record.Changeset{Incarnation: w, Sequence: v, Wall: 1000, Records: recs}
}

func put(tb testing.TB, db *sqlite.DB, rows ...store.Row) store.Commit {
	tb.Helper()
	c, err := db.Update(tb.Context(), func(x store.Tx) error {
		for _, r := range rows {
			if err := x.Put("machines", r); err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		tb.Fatal(err)
	}
	return c
}

func push(tb testing.TB, db *sqlite.DB, cs ...record.Changeset) []store.Outcome {
	tb.Helper()
	out, err := db.Push(tb.Context(), cs)
	if err != nil {
		tb.Fatal(err)
	}
	return out
}

// answer returns the pages that a store gives to a question.
func answer(tb testing.TB, db *sqlite.DB, q store.Question) (out []store.Page) {
	tb.Helper()
	s, err := db.Snapshot(tb.Context())
	if err != nil {
		tb.Fatal(err)
	}
	defer s.Close()
	a, err := s.Answer(q)
	for err == nil {
		var p store.Page
		if p, err = a.Next(10_000); err == nil {
			out = append(out, p)
		}
	}
	if !errors.Is(err, io.EOF) {
		tb.Fatal(err)
	}
	return out
}

func take(tb testing.TB, db *sqlite.DB, why store.Purpose, pages ...store.Page) {
	tb.Helper()
	r := db.Receive(why)
	for _, p := range pages {
		if err := r.Take(tb.Context(), p); err != nil {
			tb.Fatal(err)
		}
	}
}

// pull brings to a store all that another has beyond it.
func pull(tb testing.TB, to, from *sqlite.DB) {
	tb.Helper()
	take(tb, to, store.Sync, answer(tb, from, store.Question{Have: to.Received()})...)
}

// query returns the rows of a statement.
func query(tb testing.TB, db *sqlite.DB, sql string, args ...any) []store.Row {
	tb.Helper()
	var vals []record.Value
	for _, a := range args {
		vals = append(vals, record.Of(a))
	}
	var out []store.Row
	_, err := db.Query(tb.Context(), sqlite.Query{SQL: sql, Args: vals}, func(_ []string, r store.Row) error {
		if r != nil {
			out = append(out, r)
		}
		return nil
	})
	if err != nil {
		tb.Fatalf("%s: %v", sql, err)
	}
	return out
}

func execute(db *sqlite.DB, tb testing.TB, sql string, args ...any) ([]sqlite.Affected, store.Commit, error) {
	var vals []record.Value
	for _, a := range args {
		vals = append(vals, record.Of(a))
	}
	return db.Exec(tb.Context(), sqlite.Request{Statements: []sqlite.Statement{{SQL: sql, Args: vals}}})
}

func mustExec(tb testing.TB, db *sqlite.DB, sql string, args ...any) store.Commit {
	tb.Helper()
	_, c, err := execute(db, tb, sql, args...)
	if err != nil {
		tb.Fatalf("%s: %v", sql, err)
	}
	return c
}

func feedFrom(tb testing.TB, db *sqlite.DB) store.Feed {
	tb.Helper()
	s, err := db.Snapshot(tb.Context())
	if err != nil {
		tb.Fatal(err)
	}
	defer s.Close()
	f, err := db.Feed(s.Position())
	if err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(func() { _ = f.Close() })
	return f
}

func withheld(tb testing.TB, db *sqlite.DB) []store.Withheld {
	tb.Helper()
	s, err := db.Snapshot(tb.Context())
	if err != nil {
		tb.Fatal(err)
	}
	defer s.Close()
	out, err := s.Withheld()
	if err != nil {
		tb.Fatal(err)
	}
	return out
}

// records returns all that a store would give to an empty one, by the changeset
// that it came with: for owned rows the position of their node.
func records(tb testing.TB, db *sqlite.DB) map[record.Position][]record.Record {
	tb.Helper()
	out := map[record.Position][]record.Record{}
	var pages []store.Page
	for n := range db.Received().Nodes {
		pages = append(pages, answer(tb, db, store.Question{Node: n})...)
	}
	for _, p := range append(pages, answer(tb, db, store.Question{Buckets: everyBucket()})...) {
		for _, c := range p.Shared {
			out[c.Position()] = append(out[c.Position()], c.Records...)
		}
		for _, s := range p.Sets {
			if len(s.Records) > 0 {
				out[s.At] = append(out[s.At], s.Records...)
			}
		}
	}
	return out
}

func everyBucket() (all []int) {
	for i := range store.Buckets {
		all = append(all, i)
	}
	return all
}

func sums(tb testing.TB, db *sqlite.DB) store.Sums {
	tb.Helper()
	out, err := db.Sums(tb.Context())
	if err != nil {
		tb.Fatal(err)
	}
	return out
}

func same(tb testing.TB, what string, want, got any) {
	tb.Helper()
	if reflect.DeepEqual(want, got) { // many times faster than cmp on the arrays of sums
		return
	}
	if diff := cmp.Diff(want, got); diff != "" {
		tb.Errorf("%s (-want +got):\n%s", what, diff)
	}
}

// sound fails unless every row is what was received, what the store gives to
// others adds up to its sums, and it knows what its file has.
func sound(tb testing.TB, db *sqlite.DB) {
	tb.Helper()
	v, err := db.Verify(tb.Context())
	if err != nil {
		tb.Fatal(err)
	}
	for _, d := range v.Damage {
		tb.Errorf("%s %v: %s", d.Table, d.Key, d.What)
	}
	s, err := db.Snapshot(tb.Context())
	if err != nil {
		tb.Fatal(err)
	}
	defer s.Close()
	have, err := s.Received()
	if err != nil {
		tb.Fatal(err)
	}
	same(tb, "received, on disk and in memory", have, db.Received())
	want := store.Sums{Nodes: map[record.Node]store.NodeSum{}, Shared: have.Shared}
	for n, at := range have.Nodes {
		want.Nodes[n] = store.NodeSum{At: at}
	}
	h := record.NewHasher("test", "region/iad")
	type rowKey struct {
		table record.TableID
		key   record.Key
	}
	ranks, hashes := map[rowKey]record.Rank{}, map[rowKey]record.Hash{}
	for at, recs := range records(tb, db) {
		for _, r := range recs {
			if r.Kind == record.Owned {
				n := want.Nodes[at.Incarnation.Node]
				n.Sum = n.Sum.Add(h.Hash(r, at))
				want.Nodes[at.Incarnation.Node] = n
			} else if p := (rowKey{r.Table, r.Key}); r.Rank(at) > ranks[p] { // what is withheld beside a row is later
				if ranks[p], hashes[p] = r.Rank(at), h.Hash(r, at); r.Deleted {
					delete(hashes, p)
				}
			}
		}
	}
	for p, hash := range hashes {
		b := &want.Rows[store.BucketOf(p.table, p.key)]
		*b = b.Add(hash)
	}
	same(tb, "sums", want, sums(tb, db))
}

// equal fails unless two stores have the same, and show it.
func equal(tb testing.TB, a, b *sqlite.DB) {
	tb.Helper()
	same(tb, "received", a.Received(), b.Received())
	same(tb, "sums", sums(tb, a), sums(tb, b))
}

// clock is a wall that tests move.
type clock struct{ at atomic.Int64 }

func newClock() *clock {
	c := &clock{}
	c.at.Store(time.Date(2026, 6, 1, 0, 0, 0, 0, time.UTC).UnixNano())
	return c
}

func (c *clock) now() time.Time      { return time.Unix(0, c.at.Load()) }
func (c *clock) add(d time.Duration) { c.at.Add(int64(d)) }

// logged is a log that is read while it is written.
type logged struct {
	mu sync.Mutex
	b  strings.Builder
}

func (l *logged) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.Write(p)
}

func (l *logged) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.String()
}

func (l *logged) logger() *slog.Logger { return slog.New(slog.NewTextHandler(l, nil)) }

// until looks until what is seen is wanted.
func until(t *testing.T, what string, look func() bool) {
	t.Helper()
	deadline, tick := time.After(time.Minute), time.NewTicker(10*time.Millisecond)
	defer tick.Stop()
	for !look() {
		select {
		case <-deadline:
			t.Fatalf("not within a minute: %s", what)
		case <-tick.C:
		}
	}
}
