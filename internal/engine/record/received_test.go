package record_test

import (
	"fmt"
	"maps"
	"testing"

	"github.com/google/go-cmp/cmp"
	"pgregory.net/rapid"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/testkit/seeded"
)

func drawPoint(t *rapid.T, n record.Node) record.Position {
	return record.Position{
		Incarnation: record.Incarnation{Node: n, Boot: rapid.Uint64Range(1, 3).Draw(t, "boot"), Bits: rapid.Uint64Range(1, 2).Draw(t, "bits")},
		Sequence:    record.Sequence(rapid.Uint64Range(0, 3).Draw(t, "version")),
	}
}

func drawHave(t *rapid.T) record.Received {
	h := record.Received{Nodes: map[record.Node]record.Position{}, Shared: record.Vector{}}
	for _, n := range []record.Node{"a", "b", "c"} {
		if rapid.Bool().Draw(t, "known") {
			h.Nodes[n] = drawPoint(t, n)
		}
		if p := drawPoint(t, n); p.Sequence > 0 {
			h.Shared[p.Incarnation] = p.Sequence
		}
	}
	h.Forget(record.Vector{}, rapid.IntRange(0, 4).Draw(t, "most"), staying(h))
	return h
}

// staying lists the nodes that were not evicted.
func staying(h record.Received) (out []record.Node) {
	for n, p := range h.Nodes {
		if n != "" && !p.Evicted() {
			out = append(out, n)
		}
	}
	return out
}

// allPoints are those that drawPoint draws of some nodes, and one that nobody has
// heard of.
func allPoints() (out []record.Position) {
	for _, n := range []record.Node{"a", "b", "c", "new"} {
		for boot := range uint64(4) {
			for bits := range uint64(2) {
				for version := range record.Sequence(4) {
					out = append(out, record.Position{Incarnation: record.Incarnation{Node: n, Boot: boot + 1, Bits: bits + 1}, Sequence: version})
				}
			}
		}
	}
	return out
}

// What two nodes have received together is what either has.
func TestJoinCoversWhatEitherCovers(t *testing.T) {
	seeded.Check(t, func(t *rapid.T) {
		a, b := drawHave(t).Shared, drawHave(t).Shared
		ab, ba := maps.Clone(a), maps.Clone(b)
		ab.Join(b)
		ba.Join(a)
		if diff := cmp.Diff(ab, ba); diff != "" {
			t.Fatalf("%v and %v join to (-one way +the other):\n%s", a, b, diff)
		}
		all := true
		for _, p := range allPoints() {
			if ab.Covers(p) != (a.Covers(p) || b.Covers(p)) {
				t.Fatalf("%v and %v join to %v: covers %v: %v", a, b, ab, p, ab.Covers(p))
			}
			all = all && (a.Covers(p) || !b.Covers(p))
		}
		if a.CoversAll(b) != all || a.CoversAll(b) != maps.Equal(a, ab) {
			t.Fatalf("%v covers all of %v: %v, and by point %v", a, b, a.CoversAll(b), all)
		}
	})
}

// A node that has forgotten goes back behind nothing that it had, and is ahead of who
// has not heard of that.
func TestForgettingLosesNothing(t *testing.T) {
	seeded.Check(t, func(t *rapid.T) {
		before, most := drawHave(t), rapid.IntRange(0, 4).Draw(t, "most")
		after, horizon := record.Received{Nodes: maps.Clone(before.Nodes), Shared: maps.Clone(before.Shared)}, record.Vector{}
		if !after.Forget(horizon, most, staying(after)) {
			return
		}
		if after.Behind(before) || !after.Reaches(before) || !before.Reaches(after) || before.Shared.CoversAll(horizon) || !after.Shared.CoversAll(horizon) {
			t.Fatalf("%v\nforgets, and has\n%v\nfloor %v", before, after, horizon)
		}
		for n, at := range before.Nodes {
			if n == "" || at.Evicted() {
				continue
			}
			last := at.Incarnation
			for w := range before.Shared {
				if w.Node == n && w.Compare(last) > 0 {
					last = w
				}
			}
			if next := (record.Position{Incarnation: last, Sequence: 9}); after.At(n) != at || after.Shared.Covers(next) != before.Shared.Covers(next) {
				t.Fatalf("%v is there, and forgotten: %v", at, after)
			}
		}
	})
}

// A node that is missing may have heard of others. They would count as evicted.
func TestNobodyIsForgottenWhileANodeIsMissing(t *testing.T) {
	w := func(n record.Node, boot uint64) record.Incarnation {
		return record.Incarnation{Node: n, Boot: boot, Bits: 1}
	}
	h := record.Received{Nodes: map[record.Node]record.Position{}, Shared: record.Vector{}}
	for _, n := range []record.Node{"a", "b"} {
		h.Move(record.Position{Incarnation: w(n, 1000), Sequence: 1})
	}
	for i := range uint64(5000) {
		h.Move(record.Position{Incarnation: w(record.Node(fmt.Sprint("host", i)), 2000+i)})
		h.Shared.Add(record.Position{Incarnation: w("a", 2000+i), Sequence: 1})
	}
	newcomer := record.Position{Incarnation: w("newcomer", 1500), Sequence: 1}
	unknown := func() bool { return h.At("newcomer") == record.Position{} && !h.Shared.Covers(newcomer) }
	for _, met := range [][]record.Node{{"a"}, {"a", "c"}, {"a", "b", "host7"}} {
		if h.Forget(record.Vector{}, 1000, met) || !unknown() {
			t.Errorf("though it has met only %v, it takes a node that it does not know for one that was evicted", met)
		}
	}
	if !h.Forget(record.Vector{}, 1000, []record.Node{"b", "a"}) || unknown() {
		t.Error("it has met all, and forgets nothing")
	}
}

// However many nodes come and go, what is remembered stays small.
func TestNamesThatAreUsedOnceAreForgotten(t *testing.T) {
	h, horizon, most := record.Received{Nodes: map[record.Node]record.Position{}, Shared: record.Vector{}}, record.Vector{}, 0
	met := []record.Node{"stays", "peer"}
	for _, n := range met {
		h.Move(record.Position{Incarnation: record.Incarnation{Node: n, Boot: 1, Bits: 1}, Sequence: 1})
	}
	for i := range uint64(20_000) {
		w := record.Incarnation{Node: record.Node(fmt.Sprint("host", i)), Boot: 1000 + i, Bits: i}
		h.Move(record.Position{Incarnation: w, Sequence: 5})
		h.Shared.Add(record.Position{Incarnation: w, Sequence: 4})
		h.Shared.Add(record.Position{Incarnation: record.Incarnation{Node: "stays", Boot: 1000 + i, Bits: i}, Sequence: 4})
		w.Boot++
		h.Move(record.Position{Incarnation: w})
		if i%500 == 0 {
			h.Forget(horizon, 1000, met)
		}
		most = max(most, len(h.Nodes)+len(h.Shared)+len(horizon))
	}
	if most > 5000 {
		t.Errorf("%d entries are remembered", most)
	}
	if at := h.At("host0"); !at.Evicted() || at.Incarnation.Boot <= 1000 {
		t.Errorf("an evicted node that is forgotten is at %v", at)
	}
}

func TestHaveRoundTripsAndComparesAsItsParts(t *testing.T) {
	seeded.Check(t, func(t *rapid.T) {
		a, b := drawHave(t), drawHave(t)
		back, rest, err := record.ReadReceived(record.AppendReceived(nil, a))
		if err != nil || len(rest) > 0 {
			t.Fatal(err, rest)
		}
		if diff := cmp.Diff(a, back); diff != "" {
			t.Fatalf("over the wire (-sent +got):\n%s", diff)
		}
		if same := cmp.Equal(a, b); same != (a.Digest() == b.Digest()) {
			t.Fatalf("%v and %v: equal %v, digests say otherwise", a, b, same)
		}
		if a.Behind(a) || !a.Reaches(a) {
			t.Fatalf("%v is behind itself", a)
		}
		if !a.Behind(b) && !b.Behind(a) && a.Digest() != b.Digest() {
			t.Fatalf("neither of %v and %v is behind, and they differ", a, b)
		}
	})
}

// A node that waits for a write must not take an eviction for it.
func TestAnEvictionReachesNoWrite(t *testing.T) {
	w := func(boot uint64) record.Incarnation { return record.Incarnation{Node: "a", Boot: boot} }
	evicted := record.Received{Nodes: map[record.Node]record.Position{"a": {Incarnation: w(9)}}}
	if evicted.ReachesPosition("a", record.Position{Incarnation: w(8), Sequence: 1}) {
		t.Error("an eviction counts as a write that it dropped")
	}
	if !evicted.ReachesPosition("a", record.Position{Incarnation: w(9)}) {
		t.Error("a position does not reach itself")
	}
}
