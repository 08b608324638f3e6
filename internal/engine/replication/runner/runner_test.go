package runner_test

import (
	"context"
	"errors"
	"io"
	"path/filepath"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/engine/mesh"
	"github.com/firebreak-dev/firebreak/internal/engine/mesh/gossip"
	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/replication"
	"github.com/firebreak-dev/firebreak/internal/engine/replication/runner"
	"github.com/firebreak-dev/firebreak/internal/engine/schema"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/engine/store/sqlite"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/host/timing/backoff"
	"github.com/firebreak-dev/firebreak/internal/testkit/certtest"
)

func tables() []schema.Table {
	text := func(name string) schema.Column { return schema.Column{Name: name, Type: "TEXT", NotNull: true} }
	val := []schema.Column{{Name: "val", Type: "INTEGER", NotNull: true, Default: record.Of(0)}}
	return []schema.Table{
		schema.Table{Name: "things", Kind: record.Owned, Key: []schema.Column{text("owner"), text("id")}, Columns: val}.WithIDs(),
		schema.Table{Name: "notes", Kind: record.Shared, Key: []schema.Column{text("id")}, Columns: val}.WithIDs(),
	}
}

// cluster is nodes that meet over UDP on this host.
type cluster struct {
	ca    *certtest.Authority
	seeds []string
	took  func(*node) // called whenever a node has applied pages of an answer; may be nil
}

func newCluster(t *testing.T) *cluster {
	t.Helper()
	return &cluster{ca: certtest.New(t, "f")}
}

func (c *cluster) join(t *testing.T, name record.Node, w record.Incarnation) *gossip.Mesh {
	t.Helper()
	id := c.ca.Source(identity.ID{Role: identity.Node, Region: "x", Name: string(name)})
	m, err := gossip.Listen(gossip.Config{
		Identity: id, Fleet: "f", Cluster: "region/x", Generation: gossip.Generation{Number: 1, Bits: 1}, Node: name, Boot: w.Boot, Bits: w.Bits,
		Bind: "127.0.0.1:0", Seeds: c.seeds,
	})
	if err != nil {
		t.Fatal(err)
	}
	c.seeds = append(c.seeds, m.Addr())
	return m
}

// node is one of a cluster.
type node struct {
	t    *testing.T
	name record.Node
	db   *sqlite.DB
	mesh *gossip.Mesh
	run  *runner.Runner
	stop func()

	taken atomic.Int32 // times that a peer had later rows of this node
}

func start(t *testing.T, net *cluster, dir string, name record.Node, alone bool) *node {
	t.Helper()
	n := &node{t: t, name: name}
	var err error
	n.db, err = sqlite.Open(t.Context(), sqlite.Config{Path: filepath.Join(dir, string(name)), Fleet: "f", Cluster: "region/x", Node: name, Tables: tables(), Peers: true, Durability: sqlite.OS, Limits: sqlite.Limits{Time: time.Minute, Exec: time.Minute}})
	if err != nil {
		t.Fatal(err)
	}
	n.mesh = net.join(t, name, n.db.Incarnation())
	if n.run, err = runner.New(runner.Config{Node: name, Store: observed{n.db, n, net.took}, Mesh: n.mesh, Start: true, Alone: alone, OnTaken: func() { n.taken.Add(1) }}); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error, 2)
	go func() { done <- n.mesh.Run(ctx, handler{n.run}) }()
	go func() { done <- n.run.Run(ctx) }()
	stopped := false
	n.stop = func() {
		if stopped {
			return
		}
		stopped = true
		cancel()
		if err := errors.Join(<-done, <-done, n.db.Close()); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
	t.Cleanup(n.stop)
	return n
}

type handler struct{ *runner.Runner }

func (h handler) Frame(from mesh.Peer, f mesh.Flow, b []byte) { h.Runner.Frame(from, f.Class, b) }

func (n *node) put(table string, row ...any) store.Commit {
	n.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	c, err := n.db.Update(ctx, func(tx store.Tx) error {
		r := store.Row{}
		for _, v := range row {
			r = append(r, record.Of(v))
		}
		return tx.Put(table, r)
	})
	if err != nil {
		n.t.Fatalf("%s writes %v: %v", n.name, row, err)
	}
	return c
}

func (n *node) has(at record.Position) {
	n.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	if err := n.db.Reach(ctx, record.Received{Nodes: map[record.Node]record.Position{at.Incarnation.Node: at}}); err != nil {
		n.t.Fatalf("%s does not get %v: %v; it has %v", n.name, at, err, n.db.Received())
	}
}

func (n *node) rows(table string) (out []string) {
	n.t.Helper()
	_, err := n.db.Query(context.Background(), sqlite.Query{SQL: "SELECT * FROM " + table}, func(_ []string, r store.Row) error {
		if r != nil {
			s := ""
			for _, v := range r {
				s += " " + v.String()
			}
			out = append(out, s[1:])
		}
		return nil
	})
	if err != nil {
		n.t.Fatal(err)
	}
	return out
}

func TestRowsReachEveryNodeAndComeBackToAnEmptyDisk(t *testing.T) {
	dir, net := t.TempDir(), newCluster(t)
	a, b := start(t, net, dir, "a", true), start(t, net, dir, "b", false)
	a.put("things", "a", "x", 1)
	last := a.put("notes", "n", 1).Point
	b.has(last)
	b.has(a.put("things", "a", "y", 2).Point)
	a.stop()
	// Its disk is lost, and a row is written before anybody could say so.
	a = start(t, net, t.TempDir(), "a", false)
	b.has(a.put("things", "a", "z", 3).Point)
	c := start(t, net, dir, "c", false)
	c.has(c.put("notes", "m", 1).Point)
	c.has(a.db.Received().At("a"))
	want := []string{`"a" "x" 1`, `"a" "y" 2`, `"a" "z" 3`}
	for _, n := range []*node{a, b, c} {
		if got := n.rows("things"); !slices.Equal(got, want) {
			t.Errorf("%s has %v, want %v", n.name, got, want)
		}
	}
}

// A node that runs may meet a later copy of its rows: its clock was put back. It
// goes on above that, and its owner is told.
func TestANodeThatMeetsALaterCopyOfItsRowsGoesOnAboveIt(t *testing.T) {
	dir, net := t.TempDir(), newCluster(t)
	open := func(name record.Node, path string, now func() time.Time) *sqlite.DB {
		db, err := sqlite.Open(t.Context(), sqlite.Config{Path: path, Fleet: "f", Cluster: "region/x", Node: name, Tables: tables(), Durability: sqlite.OS, Now: now})
		if err != nil {
			t.Fatal(err)
		}
		return db
	}
	early := open("a", filepath.Join(dir, "early"), func() time.Time { return time.Now().Add(time.Hour) })
	b := open("b", filepath.Join(dir, "b"), time.Now)
	at := (&node{t: t, db: early}).put("things", "a", "old", 1).Point
	s, err := early.Snapshot(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	answer, err := s.Answer(store.Question{Have: b.Received()})
	if err != nil {
		t.Fatal(err)
	}
	for into, last := b.Receive(store.Sync), false; !last; {
		page, err := answer.Next(replication.PageSize)
		last = errors.Is(err, io.EOF)
		if err != nil && !last {
			t.Fatal(err)
		}
		if err := into.Take(t.Context(), page); err != nil {
			t.Fatal(err)
		}
	}
	if err := errors.Join(s.Close(), early.Close(), b.Close()); err != nil {
		t.Fatal(err)
	}

	a := start(t, net, dir, "a", true)
	a.put("things", "a", "new", 2)
	if a.db.Incarnation().Boot > at.Incarnation.Boot {
		t.Fatal("the copy is none that is later: the test shows nothing")
	}
	peer := start(t, net, dir, "b", false)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	if err := a.db.Reach(ctx, record.Received{Nodes: map[record.Node]record.Position{"a": at}}); err != nil {
		t.Fatalf("a does not go above %v: %v", at, err)
	}
	peer.has(a.put("things", "a", "last", 3).Point)
	if got, want := peer.rows("things"), a.rows("things"); !slices.Equal(got, want) {
		t.Errorf("the peer has %v, the node %v", got, want)
	}
	for a.taken.Load() == 0 && backoff.Wait(ctx, time.Millisecond) == nil { // the peer may have asked for the row before it was sent
	}
	if a.taken.Load() == 0 {
		t.Error("nobody was told")
	}
}
