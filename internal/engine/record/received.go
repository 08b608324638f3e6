package record

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"iter"
	"maps"
	"slices"

	"github.com/zeebo/blake3"
)

// Before reports whether p is earlier than q. Both are of the same node.
func (p Position) Before(q Position) bool {
	return cmp.Or(cmp.Compare(p.Incarnation.Boot, q.Incarnation.Boot), cmp.Compare(p.Incarnation.Bits, q.Incarnation.Bits), cmp.Compare(p.Sequence, q.Sequence)) < 0
}

// Evicted reports whether p is that of an eviction, after which a node has no rows. The
// changesets that a node writes itself begin at sequence 1.
func (p Position) Evicted() bool { return p.Sequence == 0 && p.Incarnation.Boot > 0 }

// Vector is the version vector of shared rows: for each incarnation, the last changeset
// with shared rows that was received. All earlier ones were received too.
//
// To bound its size, old incarnations are merged into one entry for their node. Its key has
// boot 0, and its value is a boot: all changesets of incarnations below that boot were
// received. The entry whose key has no node either holds for all nodes without an entry of
// their own.
type Vector map[Incarnation]Sequence

// past returns the boot below which all changesets of a node were received.
func (v Vector) past(n Node) Sequence {
	if boot, ok := v[Incarnation{Node: n}]; ok {
		return boot
	}
	return v[Incarnation{}]
}

// Covers reports whether the shared rows of a changeset were received.
func (v Vector) Covers(p Position) bool {
	return p.Sequence <= v[p.Incarnation] || Sequence(p.Incarnation.Boot) < v.past(p.Incarnation.Node)
}

// Add records that a changeset with shared rows was received.
func (v Vector) Add(p Position) {
	if !v.Covers(p) {
		v[p.Incarnation] = p.Sequence
	}
}

// has reports whether v covers every changeset that u names.
func (v Vector) has(u Vector) bool {
	for w, version := range u { // in any order
		if w.Boot > 0 && !v.Covers(Position{w, version}) {
			return false
		}
	}
	return true
}

// CoversAll reports whether v covers everything that u covers.
func (v Vector) CoversAll(u Vector) bool {
	for _, x := range []Vector{u, v} {
		for w := range x { // in any order
			if w.Boot == 0 && v.past(w.Node) < u.past(w.Node) {
				return false
			}
		}
	}
	return v.has(u)
}

// Join adds to v what u covers.
func (v Vector) Join(u Vector) {
	past := Vector{}
	for _, x := range []Vector{v, u} {
		for w := range x { // in any order
			if w.Boot == 0 && !w.isTable() {
				past[w] = max(v.past(w.Node), u.past(w.Node))
			}
		}
	}
	for w, version := range u { // in any order
		v[w] = max(v[w], version)
	}
	maps.DeleteFunc(v, func(w Incarnation, _ Sequence) bool { return !w.isTable() && Sequence(w.Boot) < past.past(w.Node) })
	for w, boot := range past { // in any order
		if w == (Incarnation{}) || boot < past[Incarnation{}] {
			v[w] = boot
		}
	}
}

// Received says which changesets a node has received: for owned rows the position of each
// node, for shared rows a version vector. Nobody changes a Received that was handed out.
//
// Nodes[""] is the position of all nodes without an entry. They were evicted long ago.
type Received struct {
	Nodes  map[Node]Position
	Shared Vector
}

// At returns the position of a node.
func (h Received) At(n Node) Position {
	at, ok := h.Nodes[n]
	if !ok && h.Nodes[""] != at {
		at = h.Nodes[""]
		at.Incarnation.Node = n
	}
	return at
}

// Move sets the position of a node, unless it has a later one.
func (h Received) Move(at Position) {
	n := at.Incarnation.Node
	if !h.At(n).Before(at) {
		return
	}
	h.Nodes[n] = at
	forgotten := func(n Node, p Position) bool { return n != "" && p.Evicted() && !h.Nodes[""].Before(p) }
	if n == "" {
		maps.DeleteFunc(h.Nodes, forgotten)
	} else if forgotten(n, at) {
		delete(h.Nodes, n)
	}
}

// maxEnded is how many ended entries are kept while a node is missing: see Forget.
const maxEnded = 10_000

// Forget bounds the size of h. An entry has ended if its node was evicted, or if a later
// incarnation of its node followed. If more than most entries have ended, Forget drops the
// older half of them and returns true. It adds them to horizon, the tombstone horizon, so
// that a peer which has not received them gets a full copy.
//
// A node without an entry counts as evicted. So entries must not be dropped while a node may
// exist that this one has not heard of. Met lists the running nodes whose changesets were
// all received, this one included. While a node is missing there that was not evicted,
// maxEnded entries are kept.
func (h Received) Forget(horizon Vector, most int, met []Node) bool {
	if !h.all(met) {
		most = max(most, maxEnded)
	}
	var ends []uint64
	for n, p := range h.Nodes { // in any order
		if p.Evicted() && n != "" {
			ends = append(ends, p.Incarnation.Boot)
		}
	}
	var before Incarnation
	for w := range h.Shared.sorted() {
		if before.Boot > 0 && before.Node == w.Node {
			ends = append(ends, w.Boot)
		}
		before = w
	}
	if len(ends) <= most {
		return false
	}
	slices.Sort(ends)
	until := ends[len(ends)-1-most/2]
	past := Vector{{}: Sequence(until + 1)}
	known := func(w Incarnation) { // keeps the last of the old incarnations of a node that stays
		if at := h.Nodes[w.Node]; w.Boot > 0 && w.Boot <= until && w.Node != "" && !(at.Evicted() && at.Incarnation.Boot <= until) {
			past[Incarnation{Node: w.Node}] = max(past[Incarnation{Node: w.Node}], Sequence(w.Boot))
		}
	}
	for _, p := range h.Nodes { // in any order
		known(p.Incarnation)
	}
	for w := range h.Shared { // in any order
		known(w)
	}
	h.Shared.Join(past)
	horizon.Join(past)
	h.Move(Position{Incarnation: Incarnation{Boot: until + 1}})
	return true
}

// all reports whether nodes has every node that was not evicted. A node that has met no
// other cannot tell: its disk may be new.
func (h Received) all(nodes []Node) bool {
	if len(nodes) < 2 {
		return false
	}
	for n, p := range h.Nodes { // in any order
		if n != "" && !p.Evicted() && !slices.Contains(nodes, n) {
			return false
		}
	}
	return !slices.ContainsFunc(nodes, func(n Node) bool { return h.At(n).Evicted() }) // it was evicted by mistake, and comes back
}

// Reaches reports whether h has received everything in want. Entries that Forget dropped
// from want do not count. The position of an eviction does not reach earlier positions of
// the node, because the rows are gone.
func (h Received) Reaches(want Received) bool {
	for n, p := range want.Nodes { // in any order
		if n != "" && !h.ReachesPosition(n, p) {
			return false
		}
	}
	return h.Shared.has(want.Shared)
}

// ReachesPosition reports whether h has the rows of a node as of p or later.
func (h Received) ReachesPosition(n Node, p Position) bool {
	at := h.At(n)
	return !at.Before(p) && (p.Evicted() || p == Position{} || !at.Evicted())
}

// Behind reports whether h lacks a changeset or an eviction that o has received.
func (h Received) Behind(o Received) bool {
	return len(o.Beyond(h)) > 0 || !h.Shared.CoversAll(o.Shared)
}

// Beyond returns the positions of h that are later than those of o. That of Nodes[""] comes
// last, as it holds only for nodes without a position of their own.
func (h Received) Beyond(o Received) (out []Position) {
	for n, at := range h.Nodes { // in any order
		if o.At(n).Before(at) {
			out = append(out, at)
		}
	}
	for n, p := range o.Nodes { // in any order
		if _, named := h.Nodes[n]; !named && p.Before(h.At(n)) {
			out = append(out, h.At(n))
		}
	}
	slices.SortFunc(out, func(a, b Position) int { return b.Incarnation.Compare(a.Incarnation) })
	return out
}

// Digest returns a hash of h. Nodes that have received the same have the same digest.
func (h Received) Digest() [16]byte {
	var sum Fingerprint
	var room [128]byte
	add := func(kind byte, w Incarnation, v Sequence) {
		b := binary.BigEndian.AppendUint64(AppendIncarnation(append(room[:0], kind), w), uint64(v))
		all := blake3.Sum256(b)
		sum = sum.Add(Hash(all[:16]))
	}
	for _, p := range h.Nodes { // in any order
		add(1, p.Incarnation, p.Sequence)
	}
	for w, v := range h.Shared { // in any order
		add(2, w, v)
	}
	return [16]byte(sum.Append(nil))
}

// sorted yields the entries of a vector in order.
func (v Vector) sorted() iter.Seq2[Incarnation, Sequence] {
	return func(yield func(Incarnation, Sequence) bool) {
		for _, w := range slices.SortedFunc(maps.Keys(v), Incarnation.Compare) {
			if !yield(w, v[w]) {
				return
			}
		}
	}
}

// AppendPosition appends incarnation and sequence.
func AppendPosition(b []byte, p Position) []byte {
	return binary.AppendUvarint(AppendIncarnation(b, p.Incarnation), uint64(p.Sequence))
}

// ReadPosition reads what AppendPosition wrote and returns the rest.
func ReadPosition(b []byte) (Position, []byte, error) {
	w, b, err := ReadIncarnation(b)
	if err != nil {
		return Position{}, nil, err
	}
	v, b, err := readUvarint(b)
	return Position{w, Sequence(v)}, b, err
}

// AppendVector appends the number of entries, and each entry as a position.
func AppendVector(b []byte, v Vector) []byte {
	b = binary.AppendUvarint(b, uint64(len(v)))
	for w, version := range v.sorted() {
		b = AppendPosition(b, Position{w, version})
	}
	return b
}

// MaxStarts bounds the entries of a vector, and the nodes of a Received.
const MaxStarts = 1 << 18

// minPosition is the size of the shortest encoded position, in bytes.
const minPosition = 1 + 16 + 1

// ReadVector reads what AppendVector wrote and returns the rest.
func ReadVector(b []byte) (Vector, []byte, error) {
	v := make(Vector, countPositions(b))
	rest, err := readPositions(b, func(p Position) error {
		if _, twice := v[p.Incarnation]; twice || p.Sequence == 0 {
			return fmt.Errorf("version vector: invalid entry %v", p)
		}
		v[p.Incarnation] = p.Sequence
		return nil
	})
	return v, rest, err
}

// countPositions returns the size of a map for a list of positions. It is bounded, because the list
// has not been checked yet.
func countPositions(b []byte) int {
	n, _ := binary.Uvarint(b)
	return int(min(n, uint64(len(b)/minPosition), 1024))
}

func readPositions(b []byte, fn func(Position) error) ([]byte, error) {
	n, b, err := readUvarint(b)
	if err != nil || n > MaxStarts || n > uint64(len(b)/minPosition) {
		return nil, errors.New("invalid number of replication positions")
	}
	for range n {
		var p Position
		if p, b, err = ReadPosition(b); err == nil {
			err = fn(p)
		}
		if err != nil {
			return nil, err
		}
	}
	return b, nil
}

// AppendReceived appends the positions of all nodes and the vector.
func AppendReceived(b []byte, h Received) []byte {
	b = binary.AppendUvarint(b, uint64(len(h.Nodes)))
	nodes := slices.AppendSeq(make([]Node, 0, len(h.Nodes)), maps.Keys(h.Nodes))
	slices.Sort(nodes)
	for _, n := range nodes {
		b = AppendPosition(b, h.Nodes[n])
	}
	return AppendVector(b, h.Shared)
}

// ReadReceived reads what AppendReceived wrote and returns the rest.
func ReadReceived(b []byte) (Received, []byte, error) {
	h := Received{Nodes: make(map[Node]Position, countPositions(b))}
	rest, err := readPositions(b, func(p Position) error {
		if _, twice := h.Nodes[p.Incarnation.Node]; twice || p.Incarnation.Node == "" && !p.Evicted() {
			return fmt.Errorf("replication positions: invalid entry %v", p)
		}
		h.Nodes[p.Incarnation.Node] = p
		return nil
	})
	if err != nil {
		return Received{}, nil, err
	}
	h.Shared, rest, err = ReadVector(rest)
	return h, rest, err
}
