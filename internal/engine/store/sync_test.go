package store_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/engine/hlc"
	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
)

// copy has n take the rows of another node in sets, not from its log. So n's own log
// is of no use to others.
func (n *node) copy(of *node) *node {
	n.s.Helper()
	n.take(store.Sync, of.pages(store.Question{Have: record.Received{Nodes: of.Received().Nodes, Shared: n.Received().Shared}}))
	n.take(store.Sync, of.pages(store.Question{Node: of.cfg.node}))
	return n
}

func syncs(s *suite) {
	a, b, c := s.node("a"), s.node("b"), s.node("c")
	for i := range 30 {
		a.put("things", "a", fmt.Sprint(i%20), i)
		a.put("notes", fmt.Sprint(i%20), i)
	}
	a.delete("notes", "3")
	a.delete("things", "a", "3")
	b.copy(a)
	s.same(a, b)
	c.put("notes", "5", 99)
	c.sync(b) // rows of a node that is not asked
	a.sync(c)
	s.same(a, c)
	b.sync(a)
	s.same(a, b)
	if pages := a.pages(store.Question{Have: b.Received()}); len(pages) > 0 {
		s.Errorf("a node that has all is sent %+v", pages)
	}
}

// A sync may end after any page, and no page may make a later sync miss anything.
func breaksOff(s *suite) {
	a := s.node("a")
	for i := range 5 {
		a.put("things", "a", fmt.Sprint(i), i)
		a.put("notes", fmt.Sprint(i), i)
	}
	donor := s.node("d").copy(a)
	for cut := 0; ; cut++ {
		b := s.node(record.Node(fmt.Sprint("b", cut)))
		pages := donor.pages(store.Question{Have: b.Received()})
		if cut > len(pages) {
			break
		}
		r := b.Receive(store.Sync)
		seen, done := 0, false
		for _, p := range pages[:cut] {
			if err := r.Take(s.Context(), p); err != nil {
				s.Fatal(err)
			}
			done = done || p.Covered != nil
			if got := len(b.Received().Shared) > 0; got != done {
				s.Errorf("after page %d of %d the vector is %v", seen, len(pages), b.Received().Shared)
			}
			seen++
		}
		if n := len(slices.DeleteFunc(b.rows(), func(r string) bool { return r[0] != 't' })); n != 0 && n != 5 {
			s.Errorf("after %d pages there are %d of 5 owned rows", cut, n)
		}
		b.sync(donor)
		if got, want := b.rows(), a.rows(); !slices.Equal(got, want) {
			s.Errorf("broken off after %d pages, it comes to %q, want %q", cut, got, want)
		}
	}
}

func tails(s *suite) {
	a, b := s.node("a"), s.node("b")
	b.push(store.Applied, opened(a))
	want := []record.Position{a.put("things", "a", "x", 1).Position(), a.put("notes", "n", 1).Position(), a.put("things", "a", "x", 2).Position()}
	var got []record.Position
	for _, p := range a.pages(store.Question{Have: b.Received()}) {
		for _, c := range p.Log {
			if c.Incarnation.Node == "a" {
				got = append(got, c.Position())
			}
		}
		if len(p.Sets) > 1 || len(p.Shared) > 0 {
			s.Errorf("the log has all, and this comes too: %+v", p)
		}
	}
	if !slices.Equal(got, want) {
		s.Errorf("the log gives %v, want %v", got, want)
	}
	b.sync(a)
	a.sync(b)
	s.same(a, b)
}

// forgetAll drops all tombstones that n may drop.
func (n *node) forgetAll() int {
	n.s.Helper()
	n.s.now = n.s.now.Add(time.Minute)
	dropped, err := n.Forget(n.s.Context(), n.s.now, 100)
	if err != nil {
		n.s.Fatal(err)
	}
	return dropped
}

func belowHorizon(s *suite) {
	a, b, c := s.node("a"), s.node("b"), s.node("c")
	a.put("notes", "x", 1)
	a.put("notes", "y", 1)
	b.sync(a)
	c.sync(a)
	a.delete("notes", "x")
	if n := a.forgetAll(); n != 1 {
		s.Errorf("%d tombstones dropped, want 1", n)
	}
	b.put("notes", "mine", 1) // a has never seen it
	b.copy(a)
	b.shows("notes mine 1", "notes y 1")
	// Who was below has the horizon too, and passes it on.
	c.copy(b)
	c.shows("notes mine 1", "notes y 1")
	a.sync(b)
	a.shows("notes mine 1", "notes y 1")
}

// A row that is withheld was deleted too, and does not show once its table arrives.
func heldBelowHorizon(s *suite) {
	a, b := s.node("a"), s.start(config{node: "b", tables: all()[:3]})
	a.put("late", "x", 1)
	a.put("late", "y", 1)
	b.sync(a)
	a.delete("late", "x")
	if n := a.forgetAll(); n != 1 {
		s.Errorf("%d tombstones dropped, want 1", n)
	}
	b.copy(a)
	if held := b.withheld(); len(held) != 1 {
		s.Errorf("%+v is withheld, want y alone", held)
	}
	b.cfg.tables = all()
	b = b.again()
	b.shows("late y 1")
	a.sync(b)
	a.shows("late y 1")
}

// What the vector covers is skipped, whatever brings it.
func twice(s *suite) {
	a, b, c := s.node("a"), s.node("b"), s.node("c")
	late := []record.Changeset{opened(a), a.put("notes", "x", 1)}
	c.sync(a)
	c.delete("notes", "x")
	b.take(store.Sync, c.pages(store.Question{Have: record.Received{Nodes: c.Received().Nodes}})) // it breaks off before owned rows
	b.forgetAll()
	if _, err := b.Push(s.Context(), late); err != nil {
		s.Fatal(err)
	}
	b.shows()
}

// A node whose disk is lost goes on under a new start, so nobody takes its next write
// for one that follows what it had written.
func lostDisk(s *suite) {
	a, b, c := s.node("a"), s.node("b"), s.node("c")
	b.push(store.Applied, opened(a))
	c.push(store.Applied, opened(a), a.put("notes", "x", 1))
	late := a.put("notes", "y", 1)
	a = s.start(config{node: "a", tables: all(), disk: s.dir + "/other", peers: true})
	a.take(store.Sync, c.pages(store.Question{Node: "a"}))
	if at := a.Received().At("a"); at != (record.Position{}) {
		s.Errorf("before it begins, it is at %v, and lacks the shared rows before that", at)
	}
	if err := a.Begin(s.Context(), c.Received().At("a")); err != nil {
		s.Fatal(err)
	}
	b.sync(a)
	b.push(store.Known, late)
	b.push(store.Applied, a.put("notes", "z", 1))
	b.sync(c)
	b.shows("notes x 1", "notes z 1")
}

func forgets(s *suite) {
	a := s.node("a")
	for i := range 3 {
		a.put("notes", fmt.Sprint(i), i)
		a.delete("notes", fmt.Sprint(i))
	}
	early, err := a.Forget(s.Context(), s.now.Add(-time.Hour), 100)
	some, err2 := a.Forget(s.Context(), s.now.Add(time.Hour), 2)
	if err != nil || err2 != nil || early != 0 || some != 2 || a.forgetAll() != 1 {
		s.Errorf("dropped %d early and %d of at most 2: %v, %v", early, some, err, err2)
	}
	// A tombstone of a sync that broke off stays: its incarnation's vector does not cover it.
	b, c := s.node("b"), s.node("c")
	c.put("notes", "x", 1)
	c.delete("notes", "x")
	r := b.Receive(store.Sync)
	for _, p := range c.pages(store.Question{Have: record.Received{Nodes: c.Received().Nodes}}) {
		p.Covered = nil
		if err := r.Take(s.Context(), p); err != nil {
			s.Fatal(err)
		}
	}
	if n := b.forgetAll(); n != 0 {
		s.Errorf("%d tombstones dropped that do not count as received", n)
	}
}

// forget has n drop tombstones of an age, a minute after the last time.
func (n *node) forget(age time.Duration) int {
	n.s.Helper()
	n.s.now = n.s.now.Add(time.Minute)
	dropped, err := n.Forget(n.s.Context(), n.cfg.now().Add(-age), 100)
	if err != nil {
		n.s.Fatal(err)
	}
	return dropped
}

// The age of a tombstone is the time for which the node has run since it arrived there,
// whatever the clock of its incarnation showed.
func ages(s *suite) {
	const month = 30 * 24 * time.Hour
	a, b := s.node("a"), s.node("b")
	for _, skew := range []time.Duration{-month, month} {
		for range 10 { // else nothing here could be old
			b.forget(0)
		}
		s.skew["a"] = skew
		a.put("notes", "x", 1)
		a.delete("notes", "x")
		b.sync(a)
		for minute := 1; minute <= 6; minute++ {
			if minute == 3 {
				b.stop()
				s.now = s.now.Add(month)
				b = s.start(b.cfg)
			}
			want := 0
			if minute == 6 {
				want = 1
			}
			if got := b.forget(5*time.Minute + 30*time.Second); got != want {
				s.Errorf("%d minutes after a delete by a clock that is %v off, %d tombstones of 5½ minutes are dropped, want %d", minute, skew, got, want)
			}
		}
	}
}

// A clock that is days off for a while brings back nothing that was deleted.
func jumps(s *suite) {
	const week = 7 * 24 * time.Hour
	a, b, c := s.node("a"), s.node("b"), s.node("c")
	a.put("notes", "x", 1)
	b.sync(a)
	c.sync(a)
	c.put("notes", "x", 2) // nobody hears of it yet
	a.delete("notes", "x")
	b.sync(a)
	for i, skew := range []time.Duration{week + time.Hour, -week, 0, 52 * week, 0, 2 * week, 0} {
		s.skew["a"] = skew
		if i%2 == 1 {
			a = a.again()
		}
		for range 3 {
			if n := a.forget(week); n != 0 {
				s.Errorf("%d tombstones are dropped after some minutes, by a clock that is %v off", n, skew)
			}
		}
	}
	for range 2 {
		a.sync(c)
		b.sync(a)
		c.sync(b)
	}
	for _, n := range []*node{a, b, c} {
		n.shows()
	}
	s.same(a, b, c)
}

func evicts(s *suite) {
	a, b, c := s.node("a"), s.node("b"), s.node("c")
	a.put("things", "a", "x", 1)
	a.put("notes", "n", 1)
	b.sync(a)
	c.sync(a)
	at, err := b.Evict(s.Context(), "a", record.Position{})
	if err != nil || !at.Evicted() || !a.Received().At("a").Before(at) || len(b.wrote) == 0 {
		s.Fatalf("evicted at %v: %v; told: %v", at, err, b.wrote)
	}
	b.shows("notes n 1")
	c.push(store.Applied, b.wrote[len(b.wrote)-1])
	c.shows("notes n 1")
	if _, err := b.Evict(s.Context(), "b", record.Position{}); err == nil {
		s.Error("a node evicts itself")
	}
	// A start takes no eviction, and goes on above it.
	a.stop()
	cfg := a.cfg
	cfg.peers = true
	a = s.start(cfg)
	a.take(store.Sync, b.pages(store.Question{Node: "a"}))
	a.shows("things a x 1", "notes n 1")
	if err := a.Begin(s.Context(), at); err != nil || !at.Before(a.Received().At("a")) {
		s.Errorf("after %v it begins at %v: %v", at, a.Received(), err)
	}
	b.sync(a)
	b.shows("things a x 1", "notes n 1")
}

// Names that are used once cost nobody anything: who joins later gets all, and who was
// away for long brings nothing back.
func names(s *suite) {
	if testing.Short() {
		s.Skip("forgets 30,000 nodes")
	}
	a, b, c, once := s.node("a"), s.node("b"), s.node("c"), s.node("once")
	once.put("things", "once", "x", 1)
	once.put("notes", "kept", 1)
	once.put("notes", "dropped", 1)
	for _, n := range []*node{a, b, c} {
		n.sync(once)
	}
	once.delete("notes", "dropped")
	a.sync(once)
	a.forgetAll()
	c.put("things", "c", "x", 1) // from here on, only A hears of anything
	a.sync(c)
	evict := func(n record.Node) {
		if _, err := a.Evict(s.Context(), n, record.Position{}); err != nil {
			s.Fatal(err)
		}
	}
	evict("once")
	s.page = 1 << 20
	many, size := 30_000, 0
	for i := 0; i < many; i += 1000 {
		var cs []record.Changeset
		for j := range 1000 {
			cs = append(cs, record.Changeset{Incarnation: record.Incarnation{Node: record.Node(fmt.Sprint("host", i+j)), Boot: a.Incarnation().Boot + uint64(i), Bits: 1}})
		}
		a.push(store.Applied, cs...)
		if err := a.ForgetNodes(s.Context(), 1000); err != nil {
			s.Fatal(err)
		}
		size = max(size, len(record.AppendReceived(nil, a.Received())))
	}
	if size > 500<<10 {
		s.Errorf("a question has up to %d bytes", size)
	}
	want := []string{"things c x 1", "notes kept 1"}
	a.shows(want...)
	a.sync(b)
	a.shows(want...)
	for _, n := range []*node{s.node("d"), b, c} {
		n.sync(a)
		n.shows(want...)
		a.sync(n)
		if n.Received().Digest() != a.Received().Digest() {
			s.Errorf("%s has received %d nodes, and a %d", n.cfg.node, len(n.Received().Nodes), len(a.Received().Nodes))
		}
	}
	s.same(a, b, c)
	// The node itself may come back after all.
	a.push(store.Known, opened(once))
	once.sync(a)
	once.put("notes", "new", 1)
	a.sync(once)
	a.shows("things c x 1", "things once x 1", "notes kept 1", "notes new 1")
	// A name that is new to all begins above what was forgotten, and needs no sync.
	first := s.start(config{node: "first", tables: all(), peers: true})
	if err := first.Begin(s.Context(), a.Received().At("first")); err != nil {
		s.Fatal(err)
	}
	first.put("notes", "first", 1)
	a.push(store.Applied, first.wrote...)
	if got := a.rows(); !slices.Contains(got, "notes first 1") {
		s.Errorf("a row of a new node is not among %q", got)
	}
}

// A node that joins beyond a cut keeps its rows, however many nodes are evicted or
// restart on the other side.
func newcomers(s *suite) {
	if testing.Short() {
		s.Skip("pushes 2,000 changesets, one at a time")
	}
	for _, kind := range []string{"evictions", "restarts"} {
		a, b := s.node(record.Node("a of "+kind)), s.node(record.Node("b of "+kind))
		a.sync(b)
		b.sync(a)
		c := s.node(record.Node("newcomer of " + kind)) // A hears neither B nor C from here on
		c.sync(b)
		c.put("things", string(c.cfg.node), "x", 1)
		c.put("notes", kind, 1)
		b.sync(c)
		for i := range 1001 {
			s.now = s.now.Add(time.Second)
			host := record.Incarnation{Node: record.Node(fmt.Sprint("host", i)), Boot: uint64(s.now.Unix()), Bits: 1}
			if kind == "evictions" {
				a.push(store.Applied, record.Changeset{Incarnation: host})
				continue
			}
			host.Node = "restarts"
			r, err := all()[1].Record(row("loop", i), record.TimestampOrder(hlc.At(s.now)))
			if err != nil {
				s.Fatal(err)
			}
			a.push(store.Applied, record.Changeset{Incarnation: host, Sequence: 1, Prev: a.Received().At("restarts"), Records: []record.Record{r}})
		}
		if err := a.ForgetNodes(s.Context(), 1000, "restarts"); err != nil {
			s.Fatal(err)
		}
		c.stop() // and is away when the others meet
		for range 2 {
			a.sync(b)
			b.sync(a)
		}
		c = c.s.start(c.cfg)
		c.sync(a)
		for _, n := range []*node{a, b, c} {
			for _, want := range []string{"things " + string(c.cfg.node) + " x 1", "notes " + kind + " 1"} {
				if !slices.Contains(n.rows(), want) {
					s.Errorf("after 1001 %s beyond a cut, %s lacks %q", kind, n.cfg.node, want)
				}
			}
		}
		s.same(a, b)
	}
}

func stands(s *suite) {
	a, b := s.node("a"), s.node("b")
	a.put("things", "a", "x", 1)
	b.sync(a)
	was := a.Incarnation()
	for _, how := range []func(record.Changeset){
		func(c record.Changeset) { a.push(store.Known, c) },
		func(record.Changeset) { a.sync(b) },
	} {
		at, err := b.Evict(s.Context(), "a", record.Position{})
		if err != nil {
			s.Fatal(err)
		}
		how(b.wrote[len(b.wrote)-1])
		if w := a.Incarnation(); w == was || !at.Before(a.Received().At("a")) || a.wrote[len(a.wrote)-1].Position() != a.Received().At("a") {
			s.Errorf("%v goes on as %v above %v, and tells of %v", was, w, at, a.wrote)
		}
		was = a.Incarnation()
		a.shows("things a x 1")
		b.sync(a)
		b.shows("things a x 1")
	}
}

func repairs(s *suite) {
	a, b, c := s.node("a"), s.node("b"), s.node("c")
	var cs []record.Changeset
	for i := range 4 {
		cs = append(cs, a.put("things", "a", fmt.Sprint(i), i), a.put("notes", fmt.Sprint(i), i))
	}
	// B and C lose rows without a word.
	for n, lost := range map[*node]int{b: 4, c: 0} {
		n.push(store.Applied, opened(a))
		for i, x := range cs {
			if i == lost || i == lost+1 {
				x.Records = nil
			}
			n.push(store.Applied, x)
		}
	}
	if a.sums().Rows == b.sums().Rows || a.sums().Nodes["a"] == b.sums().Nodes["a"] {
		s.Error("sums do not tell what is missing")
	}
	before := b.Received().Digest()
	// Without their owner, both come to the same.
	b.take(store.Unite, c.pages(store.Question{Node: "a"}))
	c.take(store.Unite, b.pages(store.Question{Node: "a"}))
	b.take(store.Repair, c.pages(allBuckets()))
	c.take(store.Repair, b.pages(allBuckets()))
	s.same(a, b, c)
	if b.Received().Digest() != before {
		s.Error("a repair moves positions")
	}
	// The owner is right.
	bad := a.put("things", "a", "0", 77)

	r, err := all()[0].Record(row("a", "0", 78), "")
	if err != nil {
		s.Fatal(err)
	}
	bad.Records = []record.Record{r}
	b.push(store.Applied, bad)
	b.take(store.Repair, a.pages(store.Question{Node: "a"}))
	s.same(a, b)

	// The owner has moved on. Its position says that shared rows before it came too.
	a.put("notes", "lost", 1)
	b.take(store.Repair, a.pages(store.Question{Node: "a"}))
	if _, err := b.Push(s.Context(), []record.Changeset{a.put("notes", "next", 2)}); err != nil {
		s.Fatal(err)
	}
	b.sync(a)
	s.same(a, b)
}

// Two copies come to the same, though one has withheld what the other shows.
func unites(s *suite) {
	a, b, c := s.node("a"), s.start(config{node: "b", tables: picky()}), s.node("c")
	first, late := a.put("things", "a", "x", 1), a.put("things", "a", "x", 200)
	b.push(store.Applied, opened(a), first, late)
	r, err := all()[0].Record(row("a", "x", 50), "")
	if err != nil {
		s.Fatal(err)
	}
	late.Records = []record.Record{r} // a copy that is damaged
	c.push(store.Applied, opened(a), first, late)
	mine, theirs := b.pages(store.Question{Node: "a"}), c.pages(store.Question{Node: "a"})
	b.take(store.Unite, theirs)
	c.take(store.Unite, mine)
	s.sameSums(b, c)
	c.shows("things a x 200")
}

// random has nodes write, push, sync in part, restart and forget, and demands that
// they become equal.
func random(s *suite, firstSeed uint64) {
	seeds := uint64(12)
	if testing.Short() {
		seeds = 2
	}
	for seed := firstSeed; seed < firstSeed+seeds; seed++ {
		r := rand.New(rand.NewPCG(seed, 1))
		var nodes []*node
		for _, n := range []string{"a", "b", "c"} {
			nodes = append(nodes, s.start(config{node: record.Node(n), tables: all(), disk: fmt.Sprintf("%s/%d%s", s.dir, seed, n)}))
		}
		for i := range 60 {
			at := r.IntN(3)
			n, o, id := nodes[at], nodes[(at+1+r.IntN(2))%3], fmt.Sprint(r.IntN(4))
			switch r.IntN(9) {
			case 0, 1:
				n.put("things", string(n.cfg.node), id, i)
			case 2, 3:
				n.put("notes", id, i)
			case 4:
				n.put("marks", id, i, i)
			case 5:
				if slices.ContainsFunc(n.rows(), func(l string) bool { return l[:7] == "notes "+id }) {
					n.delete("notes", id)
				}
			case 6:
				if len(o.wrote) > 0 {
					if _, err := n.Push(s.Context(), o.wrote[r.IntN(len(o.wrote)):]); err != nil {
						s.Fatal(err)
					}
				}
			case 7:
				pages := o.pages(store.Question{Have: n.Received()})
				n.take(store.Sync, pages[:r.IntN(len(pages)+1)])
			case 8:
				if n.forgetAll(); r.IntN(3) == 0 {
					nodes[at] = n.again()
				}
			}
		}
		for _, get := range []func(n, o *node){(*node).sync, (*node).sync, func(n, o *node) { n.take(store.Repair, o.pages(allBuckets())) }} {
			for _, n := range nodes {
				for _, o := range nodes {
					get(n, o)
				}
			}
		}
		if s.same(nodes[0], nodes[1:]...); s.Failed() || nodes[0].Received().Digest() != nodes[1].Received().Digest() {
			s.Fatalf("seed %d", seed)
		}
		for _, n := range nodes {
			n.stop()
		}
	}
}
