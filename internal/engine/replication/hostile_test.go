package replication

import (
	"bytes"
	"fmt"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
)

// reading reads one of the things that peers send.
type reading struct {
	whole []byte
	read  func(b []byte) error
}

func readings() map[string]reading {
	w := record.Incarnation{Node: "b", Boot: 1, Bits: 1}
	at := record.Position{Incarnation: w, Sequence: 3}
	have := record.Received{Nodes: map[record.Node]record.Position{"b": at}, Shared: record.Vector{w: 3}}
	page := store.Page{Covered: &store.Covered{Shared: have.Shared, Horizon: have.Shared}, Sets: []store.Set{{At: at, Last: true}}}
	sums := store.Sums{Nodes: map[record.Node]store.NodeSum{"b": {At: at}}, Shared: have.Shared}
	return map[string]reading{
		"a push": {pushOf("b", 1), func(b []byte) error {
			f, err := ReadFrame(b, nil)
			if err == nil && len(f.Changesets) == 0 {
				return errFrame // nothing is done either
			}
			return err
		}},
		"a digest":   {NewDigest(have.Digest()), func(b []byte) error { _, err := ReadFrame(b, nil); return err }},
		"a question": {AppendQuestion(nil, store.Question{Have: have}), func(b []byte) error { _, err := ReadQuestion(b); return err }},
		"an answer":  {NewAnswer(page, true), func(b []byte) error { _, _, err := ReadAnswer(b, nil); return err }},
		"sums":       {AppendSums(nil, sums), func(b []byte) error { _, err := ReadSums(b); return err }},
	}
}

// Nothing of a malformed frame is applied.
func TestFramesCutAtAnyByteAreMalformed(t *testing.T) {
	for name, r := range readings() {
		if err := r.read(r.whole); err != nil {
			t.Errorf("%s: %v", name, err)
		}
		for n := range len(r.whole) {
			if r.read(r.whole[:n:n]) == nil {
				t.Errorf("%s: the first %d of %d bytes are one", name, n, len(r.whole))
			}
		}
	}
}

// A frame has at most 2 MiB.
func TestFramesOverTheCapAreNotRead(t *testing.T) {
	one := pushOf("b", 1)
	for _, size := range []int{0, MaxFrame + 1} {
		if _, err := ReadFrame(append(one, make([]byte, MaxFrame)...)[:size], nil); err == nil {
			t.Errorf("a frame of %d bytes was read", size)
		}
	}
}

// Many small things take several times their bytes.
func TestHostileFramesCostBoundedMemory(t *testing.T) {
	if testing.CoverMode() != "" {
		t.Skip("coverage counts as memory")
	}
	frames := map[string][]byte{"many small records": manyRecords()}
	for _, fill := range []byte{0, 1, 0x7f, 0xff} {
		frames[fmt.Sprintf("filled with %#x", fill)] = bytes.Repeat([]byte{fill}, MaxFrame)
	}
	starts := record.Vector{}
	for i := range record.MaxStarts / 4 {
		starts[record.Incarnation{Node: "b", Boot: uint64(i + 1)}] = 1
	}
	frames["many starts"] = AppendQuestion(nil, store.Question{Have: record.Received{Shared: starts}})
	for what, b := range frames {
		if len(b) > MaxFrame {
			t.Fatalf("%s: %d bytes", what, len(b))
		}
		for name, r := range readings() {
			b := bytes.Clone(b)
			if name != "a question" && name != "sums" {
				b[0] = r.whole[0]
			}
			if used := allocated(func() { _ = r.read(b) }); used > maxMemory+2*MaxFrame {
				t.Errorf("%s, %s: %d bytes made %d be allocated", name, what, len(b), used)
			}
		}
	}
}

// manyRecords is a push that is full of the smallest records.
func manyRecords() []byte {
	key, _ := record.EncodeKey(record.Of(""))
	c := record.Changeset{Incarnation: record.Incarnation{Node: "b", Boot: 1}, Sequence: 1, Records: make([]record.Record, record.MaxRecords)}
	for i := range c.Records {
		c.Records[i] = record.Record{Table: 1, Kind: record.Owned, Key: key}
	}
	one := NewPush(c)
	out := one[:1:1]
	for len(out)+len(one) < MaxFrame {
		out = append(out, one[1:]...)
	}
	return out
}
