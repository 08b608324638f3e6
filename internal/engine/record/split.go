package record

import "math/bits"

// Split divides the records of a transaction, in their order, among as few changesets as the
// limits allow. The first has the position of c, and the others follow it.
func (c Changeset) Split() []Changeset {
	var parts []Changeset
	var header [160]byte
	for rest := c.Records; len(rest) > 0; c.Sequence, c.Prev = c.Sequence+1, (Position{}) {
		c.Records = nil
		n, size := 0, len(AppendChangeset(header[:0], c))+1 // the count of records may take two bytes
		for ; n < min(len(rest), MaxRecords); n++ {
			if size += rest[n].size(); size > MaxChangeset && n > 0 {
				break
			}
		}
		c.Records, rest = rest[:n:n], rest[n:]
		parts = append(parts, c)
	}
	return parts
}

// size returns the length of the encoding of r, which is no stub.
func (r Record) size() int {
	size := 8 + 1
	for _, n := range [...]int{len(r.Key), len(r.Order), len(r.Cells)} {
		size += (bits.Len(uint(n|1))+6)/7 + n
	}
	return size
}
