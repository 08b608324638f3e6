package claim

import clusterv1 "github.com/firebreak-dev/firebreak/proto/firebreak/cluster/v1"

// Position says how far a node had received a worker's writes when it read one of that worker's rows.
// Of two readings, the one with the later position is not older, unless a write happened between reading
// the row and reading its position. The row is then sent again. The zero Position is unknown.
type Position struct {
	Boot     uint64 // of the worker's node
	Sequence uint64 // of its last changeset in that boot
}

// PositionOf returns the position of a point, which may be nil.
func PositionOf(p *clusterv1.Point) Position { return Position{p.GetBoot(), p.GetVersion()} }

// IsKnown reports whether p is not the zero Position.
func (p Position) IsKnown() bool { return p != Position{} }

// Before reports whether p is earlier than q. An unknown position is before every known one.
func (p Position) Before(q Position) bool {
	return p.Boot < q.Boot || p.Boot == q.Boot && p.Sequence < q.Sequence
}

// Later returns the later of p and q.
func (p Position) Later(q Position) Position {
	if p.Before(q) {
		return q
	}
	return p
}

// Proto returns p as a point without a node, or nil if it is unknown.
func (p Position) Proto() *clusterv1.Point {
	if !p.IsKnown() {
		return nil
	}
	return &clusterv1.Point{Boot: p.Boot, Version: p.Sequence}
}
