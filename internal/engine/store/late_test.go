package store_test

import (
	"context"
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
)

// away returns two nodes that have deleted x and forgotten that, and one that has missed it. That one
// has changed x and kept, inserted old, and deleted gone before the delete, and has inserted new after it.
func away(s *suite) (a, b, c *node) {
	a, b, c = s.node("a"), s.node("b"), s.node("c")
	for _, id := range []string{"x", "kept", "gone"} {
		a.put("notes", id, 1)
	}
	b.sync(a)
	c.sync(a)
	c.put("notes", "x", 2)
	c.put("notes", "kept", 2)
	c.put("notes", "old", 2)
	c.put("late", "other", 2) // nothing was deleted in its table
	c.delete("notes", "gone")
	a.delete("notes", "x")
	b.sync(a)
	if a.forgetAll() != 1 || b.forgetAll() != 1 {
		s.Fatal("the tombstone stays")
	}
	c.put("notes", "new", 2)
	return a, b, c
}

// late returns the keys of the rows that n has set aside.
func (n *node) late() (ids []string) {
	for _, w := range n.withheld() {
		if key, _ := w.Key.Columns(); w.Reason == store.ReasonLate {
			ids = append(ids, key[0].Data)
		}
	}
	slices.Sort(ids)
	return ids
}

// Whichever side asks first, the deleted row stays deleted, and all nodes are equal without a repair.
func lateWrites(returnerFirst bool) func(*suite) {
	return func(s *suite) {
		a, b, c := away(s)
		first, second := a, c
		if returnerFirst {
			first, second = c, a
		}
		first.sync(second)
		second.sync(first)
		b.sync(a)
		d := s.node("d")
		d.sync(c)
		for _, n := range []*node{a, b, c, d} {
			if got, want := slices.Sorted(slices.Values(n.rows())), []string{"late other 2", "notes kept 2", "notes new 2"}; !slices.Equal(got, want) {
				s.Errorf("%s shows %q, want %q", n.cfg.node, got, want)
			}
		}
		s.same(a, b, c, d)
		first = first.again()
		if got := first.late(); !slices.Equal(got, []string{"old", "x"}) {
			s.Errorf("%s has set %q aside, want old and x", first.cfg.node, got)
		}
		if db, ok := first.Store.(operated); ok {
			decideLate(first, db, second)
		}
	}
}

type operated interface {
	Release(context.Context, record.Hash) error
	Discard(context.Context, record.Hash) error
}

// decideLate releases old and discards x.
func decideLate(n *node, db operated, peer *node) {
	for _, w := range n.withheld() {
		decide := db.Discard
		if key, _ := w.Key.Columns(); key[0].Data == "old" {
			decide = db.Release
		}
		if err := decide(n.s.Context(), w.Hash); err != nil {
			n.s.Fatal(err)
		}
	}
	peer.sync(n)
	if rows := peer.rows(); !slices.Contains(rows, "notes old 2") || len(rows) != 4 || len(n.withheld()) > 0 {
		n.s.Errorf("the peer shows %q, and %+v is withheld", rows, n.withheld())
	}
	n.s.same(n, peer)
}

// However many rows of a node are set aside, its new writes apply.
func lateRowsBlockNoNewWrite(s *suite) {
	a, _, c := away(s)
	a.cfg.maxWithheld = 1
	a = a.again()
	a.sync(c)
	a.push(store.Applied, c.put("notes", "newer", 3))
	a = a.again()
	a.push(store.Applied, c.put("notes", "newest", 3))
	if len(a.late()) == 0 {
		s.Error("nothing is set aside")
	}
}

// A write at any node replaces a row that is set aside.
func lateRowIsWrittenAgain(s *suite) {
	a, _, c := away(s)
	c.sync(a)
	a.put("notes", "old", 3)
	c.sync(a)
	if !slices.Contains(c.rows(), "notes old 3") {
		s.Errorf("c shows %q", c.rows())
	}
	if _, db := c.Store.(operated); db && !slices.Equal(c.late(), []string{"x"}) {
		s.Errorf("%q are set aside, want x", c.late())
	}
}

// A node that has received a delete writes above it, also after a restart with a clock that is far behind.
func slowClockIsNotLate(s *suite) {
	a, b, c := s.node("a"), s.node("b"), s.node("c")
	a.put("notes", "x", 1)
	a.delete("notes", "x")
	b.sync(a)
	b.forget(time.Hour) // too young there
	a.forgetAll()
	c.sync(a) // it gets the horizon, and no tombstone
	for _, n := range []*node{b, c} {
		s.skew[n.cfg.node] = -400 * 24 * time.Hour
		n = n.again()
		n.put("notes", string(n.cfg.node), 1)
		a.sync(n)
	}
	a.shows("notes b 1", "notes c 1")
}
