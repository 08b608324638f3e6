package record

import (
	"cmp"
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"strings"
)

// Node is the name of a process in a cluster, as its certificate says.
type Node string

// Incarnation identifies one start of a node. Each start takes a new incarnation with a
// higher boot, also on an old disk, so no position is ever used for two changesets.
type Incarnation struct {
	Node Node
	Boot uint64 // rises with each start; usually the Unix time in seconds
	Bits uint64 // random, so that two disks of one node never share an incarnation
}

// MaxBoot is the highest boot that nodes accept. A new boot is taken from the host's clock,
// but is at most half of MaxBoot, whatever the clock shows, so there is always room for
// higher ones. If the clock was ahead at an earlier start, the next boot is one higher than
// that start's.
const MaxBoot = 1 << 36

// Compare orders incarnations by node, then boot, then bits.
func (w Incarnation) Compare(o Incarnation) int {
	return cmp.Or(cmp.Compare(w.Node, o.Node), cmp.Compare(w.Boot, o.Boot), cmp.Compare(w.Bits, o.Bits))
}

// String returns w as node/boot/bits.
func (w Incarnation) String() string { return fmt.Sprintf("%s/%d/%016x", w.Node, w.Boot, w.Bits) }

// ParseIncarnation reads what String wrote.
func ParseIncarnation(s string) (Incarnation, error) {
	node, rest, _ := strings.Cut(s, "/")
	boot, bits, ok := strings.Cut(rest, "/")
	if !ok || node == "" {
		return Incarnation{}, fmt.Errorf("writer %q: want node/boot/bits", s)
	}
	var w Incarnation
	if _, err := fmt.Sscanf(boot, "%d", &w.Boot); err != nil || fmt.Sprint(w.Boot) != boot {
		return Incarnation{}, fmt.Errorf("writer %q: boot %q is not a number", s, boot)
	}
	b, err := hex.DecodeString(bits)
	if err != nil || len(b) != 8 {
		return Incarnation{}, fmt.Errorf("writer %q: bits %q are not 16 hex digits", s, bits)
	}
	w.Node, w.Bits = Node(node), binary.BigEndian.Uint64(b)
	return w, nil
}

// Sequence numbers the changesets of one incarnation: 1, 2, 3 and so on.
type Sequence uint64

// Position names one changeset. As the position of a node in [Received], it says that all
// changesets up to this one were received. Zero means none.
type Position struct {
	Incarnation Incarnation
	Sequence    Sequence
}

// String returns p as node/boot/bits@sequence.
func (p Position) String() string { return fmt.Sprintf("%v@%d", p.Incarnation, p.Sequence) }
