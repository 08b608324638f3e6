package memstore

import (
	"maps"
	"slices"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
)

// Mutant is a rule that a store breaks on purpose, to show that tests would notice. The zero value
// breaks none.
type Mutant string

// The mutants. Their texts say what the store does wrong.
const (
	OverGap      Mutant = "a push is taken over a gap"
	Again        Mutant = "shared rows are taken that were received before"
	ByNode       Mutant = "the vector counts by node, not by start"
	VectorFirst  Mutant = "the vector is taken before shared rows"
	OwnedFirst   Mutant = "owned rows are taken before the vector"
	NoFloor      Mutant = "no floor"
	DropAll      Mutant = "rows are dropped that the donor never received"
	ForgetEarly  Mutant = "tombstones are dropped that were not received"
	ByWall       Mutant = "a clock that jumps makes tombstones old"
	ShowsLate    Mutant = "a write shows that is older than a dropped tombstone"
	OldStart     Mutant = "a start goes on in its old incarnation"
	TakesEvicted Mutant = "a start takes its own eviction"
	TakesOwn     Mutant = "a node takes its own rows from others"
	NoTrace      Mutant = "evicted nodes are forgotten without a trace"
	ForgetAlone  Mutant = "evicted nodes are forgotten while others are missing"
	AwayToo      Mutant = "nodes that are away are forgotten with those that were evicted"
)

// Mutants lists all mutants.
var Mutants = [...]Mutant{OverGap, Again, ByNode, VectorFirst, OwnedFirst, NoFloor, DropAll, ForgetEarly, ByWall, ShowsLate, OldStart, TakesEvicted, TakesOwn, NoTrace, ForgetAlone, AwayToo}

// Origin returns the position under which the version vector counts a changeset.
func (m Mutant) Origin(at record.Position) record.Position {
	if m == ByNode {
		at.Incarnation.Boot, at.Incarnation.Bits = 1, 0
	}
	return at
}

// forget calls [record.Received.Forget], or does it wrong.
func (m Mutant) forget(h record.Received, horizon record.Vector, most int, met []record.Node) {
	if m == ForgetAlone {
		met = nil
		for n, at := range h.Nodes { // in any order
			if n != "" && !at.Evicted() {
				met = append(met, n)
			}
		}
	}
	h.Forget(horizon, most, met)
	for _, v := range []record.Vector{h.Shared, horizon} {
		maps.DeleteFunc(v, func(w record.Incarnation, _ record.Sequence) bool {
			return w.Boot == 0 && w.Bits == 0 && (m == NoTrace || m == AwayToo && w.Node != "")
		})
	}
	if m == NoTrace {
		delete(h.Nodes, "")
	}
}

// Damage silently drops one row, like a bad disk. Pick chooses it among n rows.
func (s *Store) Damage(pick func(n int) int) {
	_ = s.write(func() error {
		all := slices.DeleteFunc(slices.Clone(s.st.rows), func(is *slot) bool { return is.visible == nil })
		if len(all) > 0 {
			is := all[pick(len(all))]
			s.put(is.place(), slot{withheld: is.withheld})
		}
		return nil
	})
}

// Horizon returns the tombstone horizon.
func (s *Store) Horizon() record.Vector {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.disk.now.horizon
}
