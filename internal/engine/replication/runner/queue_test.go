package runner

import (
	"testing"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
)

// A node that sends more than can be merged loses what is beyond its share, and
// others lose nothing.
func TestOneNodeLeavesRoomForOthers(t *testing.T) {
	key, err := record.EncodeKey(record.Of(string(make([]byte, 60_000))))
	if err != nil {
		t.Fatal(err)
	}
	from := func(n record.Node, v int) record.Changeset {
		return record.Changeset{Incarnation: record.Incarnation{Node: n, Boot: 1}, Sequence: record.Sequence(v), Records: []record.Record{{Key: key}}}
	}
	q := newQueue()
	taken := 0
	for v := range 10_000 {
		if q.put(from("noisy", v+1)) {
			taken++
		}
	}
	if _, size := q.bytes(); taken == 0 || size > maxShare {
		t.Errorf("%d changesets of %d bytes wait, of one node", taken, size)
	}
	if !q.put(from("other", 1)) {
		t.Error("there is no room for another node")
	}
	if n := len(q.drain()); n != taken+1 || !q.put(from("noisy", 1)) {
		t.Errorf("%d changesets were taken of %d, or there is no room afterwards", n, taken+1)
	}
}
