package directory

import (
	"encoding/binary"
	"slices"

	"github.com/firebreak-dev/firebreak/internal/fleet/instant"
)

// OverrideKind is a kind of order that operators give about a region.
type OverrideKind uint8

// Each kind also lets every withdrawal through.
const (
	Release OverrideKind = iota // release withdrawals that the brake holds back
	Drain                       // routers avoid the region, which is being emptied
	Removal                     // the region is removed from the list of regions
)

// Override is an order of an operator. The one with the highest number counts; to undo
// an order, the operator's command writes another one.
type Override struct {
	Number int64
	Until  int64 // Unix milliseconds, compared with this node's wall clock
}

// PutOverride applies a stored order.
func (c *Core) PutOverride(k OverrideKind, o Override) {
	if int(k) >= len(c.overrides) || o.Number <= c.overrides[k].Number {
		return
	}
	was := c.Removed()
	c.overrides[k] = o
	if c.Removed() {
		c.confirmations = nil
	}
	if k == Release || c.generation.seq == 0 {
		return
	}
	c.generation.seq = c.append(nil)
	if was && !c.Removed() { // readers have dropped these records when the region was removed
		if c.record.seq > 0 {
			c.record.seq = c.append(nil)
		}
		for _, w := range c.rowsByChange() {
			w.seq = c.append(w)
		}
	}
}

// Override returns the current order of a kind.
func (c *Core) Override(k OverrideKind) Override { return c.overrides[k] }

// Removed reports whether the region was removed from the list of regions.
func (c *Core) Removed() bool { return c.overrides[Removal].Until > 0 }

// Released reports whether an operator's order lets all withdrawals through.
func (c *Core) Released(now instant.Instant) bool {
	return slices.ContainsFunc(c.overrides[:], func(o Override) bool { return now.UnixMilli() < o.Until })
}

// listRank returns the rank of a generation entry. It consists of the rank of the
// generation and the numbers of the orders, because the entry contains all of them.
// Routers rely on this layout.
func (c *Core) listRank() string {
	removal, drain := c.overrides[Removal].Number, c.overrides[Drain].Number
	if removal == 0 && drain == 0 {
		return c.generation.rank
	}
	b := binary.BigEndian.AppendUint64([]byte(c.generation.rank), uint64(removal))
	return string(binary.BigEndian.AppendUint64(b, uint64(drain)))
}
