package subscription_test

import (
	"context"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/schema/sqlfile"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/engine/store/sqlite"
	"github.com/firebreak-dev/firebreak/internal/engine/subscription"
)

const schemaSQL = `
CREATE TABLE m (id TEXT NOT NULL PRIMARY KEY, app TEXT NOT NULL DEFAULT '', port INTEGER, note BLOB);
CREATE TABLE a (name TEXT NOT NULL, zone INTEGER NOT NULL, owner TEXT, PRIMARY KEY (name, zone));
CREATE TABLE words (w TEXT NOT NULL PRIMARY KEY) WITHOUT ROWID;
-- firebreak: local
CREATE TABLE scratch (k TEXT PRIMARY KEY NOT NULL, v INTEGER);
`

// node is a database with an engine that follows it.
type node struct {
	t    testing.TB
	dir  string
	db   *sqlite.DB
	e    *subscription.Engine
	stop func()
	cfg  subscription.Config
	sql  string
	more func(*sqlite.Config)

	stopEngine func()        // leaves the database open
	marked     atomic.Uint64 // see subscription.Quiet
}

// definitions makes a node apply users' tables from a definition file.
func definitions(n *node) {
	n.sql = "CREATE TABLE m (id TEXT NOT NULL PRIMARY KEY, app TEXT NOT NULL DEFAULT '', port INTEGER, note BLOB)"
	n.more = func(c *sqlite.Config) { c.Definitions, c.Views = true, nil }
}

func plainStore(*sqlite.Config) {}

// clock is a settable clock for an engine.
type clock struct{ at atomic.Pointer[time.Time] }

func newClock() *clock {
	c, now := &clock{}, time.Now()
	c.at.Store(&now)
	return c
}

func (c *clock) now() time.Time { return *c.at.Load() }

func (c *clock) forward(d time.Duration) {
	to := c.now().Add(d)
	c.at.Store(&to)
}

func newNode(t testing.TB, cfg subscription.Config, options ...func(*node)) *node {
	n := &node{t: t, dir: t.TempDir(), cfg: cfg, sql: schemaSQL, more: plainStore}
	for _, o := range options {
		o(n)
	}
	n.start()
	t.Cleanup(func() { n.stop() })
	return n
}

func (n *node) start() {
	n.t.Helper()
	tables, err := sqlfile.ParseSQL(n.sql)
	if err != nil {
		n.t.Fatal(err)
	}
	stored := sqlite.Config{
		Path: filepath.Join(n.dir, "node.db"), Fleet: "f", Cluster: "region/r", Node: "w1", Tables: tables, Durability: sqlite.OS,
		Limits: sqlite.Limits{Time: time.Minute, Exec: time.Minute}, // so that a busy machine does not cause time-outs
		Views:  []string{"CREATE VIEW ports AS SELECT app, port FROM m WHERE port > 10", "CREATE VIEW clocked AS SELECT id FROM m WHERE note > datetime('now')"},
	}
	n.more(&stored)
	n.db, err = sqlite.Open(n.t.Context(), stored)
	if err != nil {
		n.t.Fatal(err)
	}
	n.startEngine()
	n.stop = func() {
		n.stopEngine()
		if err := n.db.Close(); err != nil {
			n.t.Error(err)
		}
		n.stop = func() {}
	}
}

// startEngine runs a new engine on the open store.
func (n *node) startEngine() {
	n.t.Helper()
	cfg := n.cfg
	cfg.DB, cfg.Path = n.db, filepath.Join(n.dir, "watches.journal")
	n.marked.Store(0)
	cfg.Progress = func() { n.marked.Store(subscription.Reached(n.e)) } // called before each read of the feed
	var err error
	if n.e, err = subscription.New(cfg); err != nil {
		n.t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error, 1)
	go func() { done <- n.e.Run(ctx) }()
	n.stopEngine = sync.OnceFunc(func() {
		cancel()
		if err := <-done; err != nil {
			n.t.Error(err)
		}
	})
}

func (n *node) exec(sql string, args ...any) {
	n.t.Helper()
	if err := n.try(sql, args...); err != nil {
		n.t.Fatalf("%s: %v", sql, err)
	}
}

func (n *node) try(sql string, args ...any) error {
	_, _, err := n.db.Exec(context.Background(), sqlite.Request{Statements: []sqlite.Statement{{SQL: sql, Args: values(args)}}})
	return err
}

func values(args []any) []record.Value {
	var out []record.Value
	for _, a := range args {
		out = append(out, record.Of(a))
	}
	return out
}

// query runs a query directly.
func (n *node) query(sql string, args ...any) []store.Row {
	n.t.Helper()
	var out []store.Row
	_, err := n.db.Query(context.Background(), sqlite.Query{SQL: sql, Args: values(args)}, func(_ []string, r store.Row) error {
		if r != nil {
			out = append(out, r)
		}
		return nil
	})
	if err != nil {
		n.t.Fatalf("%s: %v", sql, err)
	}
	return out
}

// reader applies the changes of a watch like a client.
type reader struct {
	t    testing.TB
	n    *node
	w    *subscription.Watch
	args []any
	rows map[uint64]store.Row
	last uint64
}

func (n *node) watch(sql string, args ...any) *reader {
	n.t.Helper()
	w, err := n.e.Open(n.ctx(), sql, values(args))
	if err != nil {
		n.t.Fatalf("watch %s: %v", sql, err)
	}
	rows, last, err := subscription.Whole(n.ctx(), w)
	if err != nil {
		n.t.Fatalf("watch %s: %v", sql, err)
	}
	r := &reader{t: n.t, n: n, w: w, args: args, rows: map[uint64]store.Row{}, last: last}
	for _, row := range rows {
		r.rows[row.ID] = row.Cells
	}
	return r
}

// ctx returns a context that lasts longer than the longest pause between two runs of a
// query. On a busy machine a single slow run can cause that pause.
func (n *node) ctx() context.Context {
	ctx, cancel := context.WithTimeout(context.Background(), 4*time.Minute)
	n.t.Cleanup(cancel)
	return ctx
}

// take applies changes and fails if they are inconsistent.
func (r *reader) take(cs []subscription.Change) {
	r.t.Helper()
	for _, c := range cs {
		if c.ID != r.last+1 {
			r.t.Fatalf("change %d follows %d", c.ID, r.last)
		}
		r.last = c.ID
		had, known := r.rows[c.Row.ID]
		switch {
		case c.Kind == subscription.Insert && known, c.Kind != subscription.Insert && !known:
			r.t.Fatalf("%v of row %d, known: %v", c.Kind, c.Row.ID, known)
		case c.Kind == subscription.Delete:
			if !slices.EqualFunc(had, c.Row.Cells, record.Value.Equal) {
				r.t.Fatalf("row %d is deleted as %v, it was %v", c.Row.ID, c.Row.Cells, had)
			}
			delete(r.rows, c.Row.ID)
		default:
			r.rows[c.Row.ID] = c.Row.Cells
		}
	}
}

// next waits for the next changes.
func (r *reader) next() []subscription.Change {
	r.t.Helper()
	cs, err := r.w.Next(r.n.ctx(), r.last)
	if err != nil {
		r.t.Fatal(err)
	}
	r.take(cs)
	return cs
}

// settle waits until the reader has the same rows as a direct query.
func (r *reader) settle(sql string, args ...any) {
	r.t.Helper()
	want := texts(r.n.query(sql, args...))
	deadline := r.n.ctx()
	for {
		var got []store.Row
		for _, row := range r.rows {
			got = append(got, row)
		}
		if slices.Equal(texts(got), want) {
			return
		}
		cs, err := r.w.Next(deadline, r.last)
		if err != nil {
			r.t.Fatalf("%s: %v\nreplayed: %v\nfresh:    %v", sql, err, texts(got), want)
		}
		r.take(cs)
	}
}

func texts(rows []store.Row) []string {
	out := make([]string, 0, len(rows))
	for _, r := range rows {
		s := ""
		for _, v := range r {
			s += v.String() + "|"
		}
		out = append(out, s)
	}
	slices.Sort(out)
	return out
}
