package appreport

import (
	"encoding/binary"
	"unique"
)

// EntryRank holds the rank of a directory entry, which is a string that compares as bytes. The
// zero value is the empty string, and two values are equal if their strings are.
//
// A directory has a million ranks of about 70 bytes. Those of one region mostly differ only in
// the timestamp of the report and in the sequence of its changeset, so they share their other bytes.
type EntryRank struct {
	shared              unique.Handle[string] // the rank, with zeros in the place of the two numbers
	timestamp, sequence uint64
}

// A global node puts the timestamp at timestampOffset, and the sequence in the last 8 bytes. A rank
// with another layout is kept exactly too, but takes more memory.
const (
	timestampOffset = 19
	minSplitRank    = timestampOffset + 16 // a shorter rank is kept whole
)

// NewEntryRank returns the EntryRank of a string.
func NewEntryRank(rank string) (r EntryRank) {
	if rank == "" {
		return r
	}
	b := append(make([]byte, 0, 128), rank...)
	if len(b) >= minSplitRank {
		timestamp, sequence := b[timestampOffset:][:8], b[len(b)-8:]
		r.timestamp, r.sequence = binary.BigEndian.Uint64(timestamp), binary.BigEndian.Uint64(sequence)
		clear(timestamp)
		clear(sequence)
	}
	r.shared = unique.Make(string(b))
	return r
}

// Append appends the rank to b.
func (r EntryRank) Append(b []byte) []byte {
	if r == (EntryRank{}) {
		return b
	}
	begin := len(b)
	b = append(b, r.shared.Value()...)
	if rank := b[begin:]; len(rank) >= minSplitRank {
		binary.BigEndian.PutUint64(rank[timestampOffset:], r.timestamp)
		binary.BigEndian.PutUint64(rank[len(rank)-8:], r.sequence)
	}
	return b
}

// String returns the rank.
func (r EntryRank) String() string { return string(r.Append(make([]byte, 0, 128))) }
