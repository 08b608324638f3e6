package store_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/schema"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/engine/store/sqlite"
	"github.com/firebreak-dev/firebreak/internal/lab/memstore"
	"github.com/firebreak-dev/firebreak/internal/testkit/seeded"
)

// config says which store to open.
type config struct {
	disk   string // a path; a store that is opened again finds what it had there
	node   record.Node
	tables []schema.Table
	peers  bool // writes wait for Begin
	now    func() time.Time

	maxWithheld int64 // only for SQLite
}

// openSQLite opens a database on disk.
func openSQLite(t testing.TB, cfg config) (store.Store, error) {
	return sqlite.Open(t.Context(), sqlite.Config{
		Path: cfg.disk + ".db", Fleet: "test", Cluster: "region/test", Node: cfg.node, Tables: cfg.tables, Peers: cfg.peers, Now: cfg.now, Durability: sqlite.OS,
		MaxWithheld: cfg.maxWithheld,
	})
}

// openMemory opens one of disks.
func openMemory(disks map[string]*memstore.Disk, cfg config) (store.Store, error) {
	if disks[cfg.disk] == nil {
		disks[cfg.disk] = &memstore.Disk{}
	}
	m := memstore.Config{Fleet: "test", Cluster: "region/test", Node: cfg.node, Tables: cfg.tables, Peers: cfg.peers, Now: cfg.now, Disk: disks[cfg.disk]}
	if len(cfg.tables[0].Checks) > 0 {
		m.Check = check
	}
	return memstore.Open(m)
}

// picky returns tables that refuse a value above 99.
func picky() []schema.Table {
	tables := all()
	for i := range tables {
		tables[i].Checks = schema.Checks("val < 100")
	}
	return tables
}

func check(_ string, row store.Row) error {
	if val := row[len(row)-1]; val.Int > 99 {
		return fmt.Errorf("CHECK constraint failed: %v", val)
	}
	return nil
}

// all are the tables of the suite: one of each kind, and one that some nodes
// lack.
func all() []schema.Table {
	text := func(name string) schema.Column { return schema.Column{Name: name, Type: "TEXT", NotNull: true} }
	number := func(name string) schema.Column {
		return schema.Column{Name: name, Type: "INTEGER", NotNull: true, Default: record.Of(0)}
	}
	return []schema.Table{
		schema.Table{Name: "things", Kind: record.Owned, Key: []schema.Column{text("owner"), text("id")}, Columns: []schema.Column{number("val")}}.WithIDs(),
		schema.Table{Name: "notes", Kind: record.Shared, Key: []schema.Column{text("id")}, Columns: []schema.Column{number("val")}}.WithIDs(),
		schema.Table{Name: "marks", Kind: record.Ranked, Key: []schema.Column{text("id")}, Columns: []schema.Column{number("num"), number("val")}, RankBy: []string{"num"}}.WithIDs(),
		schema.Table{Name: "late", Kind: record.Shared, Key: []schema.Column{text("id")}, Columns: []schema.Column{number("val")}}.WithIDs(),
	}
}

// suite is the state of one test.
type suite struct {
	*testing.T
	open func(testing.TB, config) (store.Store, error)
	dir  string
	now  time.Time
	page int                           // bytes of a page
	skew map[record.Node]time.Duration // of the nodes' clocks
}

// node is one store, with what it has written.
type node struct {
	store.Store
	s     *suite
	cfg   config
	wrote []record.Changeset
}

// Every store keeps the same promises. Among them: tombstones are dropped after a week,
// and a peer that was away for longer drops the rows that the others have no more; a
// sequence above 2^62 or a boot above 2^36 refuses the changeset; a row in another node's
// name, or with a timestamp beyond the year 3000, is withheld.
func TestConformance(t *testing.T) {
	for name, test := range map[string]func(*suite){
		"writes": writes, "ranked rows": ranks, "a transaction": transaction, "push": push, "the later write wins": laterWins,
		"sync": syncs, "a sync that breaks off": breaksOff, "log": tails, "below the floor": belowHorizon, "withheld below the floor": heldBelowHorizon, "what arrives twice": twice,
		"a lost disk": lostDisk, "forget": forgets, "the age of a tombstone": ages, "clocks that jump": jumps, "evict": evicts, "names that are used once": names, "a newcomer beyond a cut": newcomers, "a running node's rows stand": stands, "begin": begins, "repair": repairs, "unite": unites,
		"feed": feeds, "feed over restarts": restarts, "feed of a sync": feedOfSync, "withheld": withholds, "constraints": constraints, "owners": owners, "reach": reaches,
		"deleted ranked rows": rankedTombstones, "lookup": looksUp,
		"late writes arrive": lateWrites(false), "late writes stay at home": lateWrites(true),
		"a late row is written again": lateRowIsWrittenAgain, "a slow clock is not late": slowClockIsNotLate,
		"late rows block no new write": lateRowsBlockNoNewWrite,
		"whole transactions":           whole, "an answer over the limit": overTheLimit,
		"random": func(s *suite) { random(s, seeded.First(t)) },
	} {
		disks := map[string]*memstore.Disk{}
		for kind, open := range map[string]func(testing.TB, config) (store.Store, error){
			"sqlite": openSQLite, "memory": func(_ testing.TB, cfg config) (store.Store, error) { return openMemory(disks, cfg) },
		} {
			t.Run(kind+"/"+name, func(t *testing.T) {
				test(&suite{T: t, open: open, dir: t.TempDir(), now: time.Date(2026, 6, 1, 0, 0, 0, 0, time.UTC), page: 1, skew: map[record.Node]time.Duration{}})
			})
		}
	}
}

func (s *suite) node(name record.Node) *node { return s.start(config{node: name, tables: all()}) }

func (s *suite) start(cfg config) *node {
	s.Helper()
	s.now = s.now.Add(time.Second)
	if cfg.disk == "" {
		cfg.disk = s.dir + "/" + string(cfg.node)
	}
	cfg.now = func() time.Time { return s.now.Add(s.skew[cfg.node]) }
	db, err := s.open(s, cfg)
	if err != nil {
		s.Fatal(err)
	}
	n := &node{Store: db, s: s, cfg: cfg}
	n.OnCommit(func(c record.Changeset) { n.wrote = append(n.wrote, c) })
	s.Cleanup(func() { n.stop() })
	return n
}

func (n *node) stop() {
	if err := n.Close(); err != nil {
		n.s.Error(err)
	}
}

// again starts a node anew on its disk.
func (n *node) again() *node {
	n.s.Helper()
	n.stop()
	return n.s.start(n.cfg)
}

func row(vals ...any) store.Row {
	r := store.Row{}
	for _, v := range vals {
		r = append(r, record.Of(v))
	}
	return r
}

// put writes a row, and returns the changeset.
func (n *node) put(table string, vals ...any) record.Changeset {
	n.s.Helper()
	return n.update(func(tx store.Tx) error { return tx.Put(table, row(vals...)) })
}

func (n *node) delete(table string, key ...any) record.Changeset {
	n.s.Helper()
	return n.update(func(tx store.Tx) error { return tx.Delete(table, row(key...)...) })
}

func (n *node) update(fn func(store.Tx) error) record.Changeset {
	n.s.Helper()
	n.s.now = n.s.now.Add(time.Millisecond)
	before := len(n.wrote)
	c, err := n.Update(n.s.Context(), fn)
	if err != nil || len(n.wrote) != before+1 || n.wrote[before].Position() != c.Point || c.Records != len(n.wrote[before].Records) {
		n.s.Fatalf("%s commits %+v and tells of %v: %v", n.cfg.node, c, n.wrote[before:], err)
	}
	return n.wrote[before]
}

// push has n take changesets, and demands what becomes of them.
func (n *node) push(want store.Status, cs ...record.Changeset) {
	n.s.Helper()
	out, err := n.Push(n.s.Context(), cs)
	if err != nil || len(out) != len(cs) {
		n.s.Fatalf("push: %+v, %v", out, err)
	}
	for i, o := range out {
		if o.Status != want || (o.Err != nil) != (want == store.Refused) {
			n.s.Errorf("%s and %v: %+v, want status %d", n.cfg.node, cs[i].Position(), o, want)
		}
	}
}

// pages returns the answer to a question.
func (n *node) pages(q store.Question) (out []store.Page) {
	n.s.Helper()
	snap, err := n.Snapshot(n.s.Context())
	if err != nil {
		n.s.Fatal(err)
	}
	defer snap.Close()
	a, err := snap.Answer(q)
	for err == nil {
		var p store.Page
		if p, err = a.Next(n.s.page); err == nil {
			out = append(out, p)
		}
	}
	if !errors.Is(err, io.EOF) {
		n.s.Fatal(err)
	}
	return out
}

// take has n take an answer.
func (n *node) take(why store.Purpose, pages []store.Page) {
	n.s.Helper()
	r := n.Receive(why)
	for _, p := range pages {
		if err := r.Take(n.s.Context(), p); err != nil {
			n.s.Fatal(err)
		}
	}
}

// sync has n get what it lacks.
func (n *node) sync(from *node) {
	n.s.Helper()
	n.take(store.Sync, from.pages(store.Question{Have: n.Received()}))
}

// rows lists what n shows, a line for each row.
func (n *node) rows() (out []string) {
	n.s.Helper()
	snap, err := n.Snapshot(n.s.Context())
	if err != nil {
		n.s.Fatal(err)
	}
	defer snap.Close()
	for _, t := range snap.Tables() {
		if err := snap.Scan(t.Name, nil, func(r store.Row, at record.Position, _ int64) error {
			if (at == record.Position{}) != (t.Kind == record.Owned) {
				n.s.Errorf("row %v of table %s is of changeset %v", r, t.Name, at)
			}
			out = append(out, line(t.Name, r))
			return nil
		}); err != nil {
			n.s.Fatal(err)
		}
	}
	return out
}

func line(table string, r store.Row) string {
	for _, v := range r {
		table += " " + fmt.Sprint(v.Any())
	}
	return table
}

func (n *node) shows(want ...string) {
	n.s.Helper()
	if got := n.rows(); !slices.Equal(got, want) {
		n.s.Errorf("%s shows %q, want %q", n.cfg.node, got, want)
	}
}

func (n *node) withheld() (out []store.Withheld) {
	n.s.Helper()
	snap, err := n.Snapshot(n.s.Context())
	if err == nil {
		defer snap.Close()
		out, err = snap.Withheld()
	}
	if err != nil {
		n.s.Fatal(err)
	}
	return out
}

func (n *node) sums() store.Sums {
	n.s.Helper()
	sums, err := n.Sums(n.s.Context())
	if err != nil {
		n.s.Fatal(err)
	}
	return sums
}

// same demands that nodes have received the same shared rows, and show and hash the
// same, but for the positions of nodes that only one of them knows.
func (s *suite) same(a *node, others ...*node) {
	s.Helper()
	for _, b := range others {
		if diff := cmp.Diff(a.rows(), b.rows()); diff != "" {
			s.Errorf("%s and %s show: %s", a.cfg.node, b.cfg.node, diff)
		}
		s.sameSums(a, b)
	}
}

func (s *suite) sameSums(a, b *node) {
	s.Helper()
	mine, theirs := a.sums(), b.sums()
	maps.DeleteFunc(mine.Nodes, func(n record.Node, _ store.NodeSum) bool { return theirs.Nodes[n].At.Sequence == 0 })
	maps.DeleteFunc(theirs.Nodes, func(n record.Node, _ store.NodeSum) bool { return mine.Nodes[n].At.Sequence == 0 })
	if diff := cmp.Diff(mine, theirs); diff != "" {
		s.Errorf("sums of %s and %s: %s", a.cfg.node, b.cfg.node, diff)
	}
}

// allBuckets asks for all shared rows.
func allBuckets() (q store.Question) {
	for i := range store.Buckets {
		q.Buckets = append(q.Buckets, i)
	}
	return q
}

// ended is a context that has ended: a feed that is asked with it does not wait.
func ended() context.Context {
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	return ctx
}
