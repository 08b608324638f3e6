package replication

import (
	"bytes"
	"errors"
	"fmt"
	"runtime"
	"testing"

	"github.com/klauspost/compress/zstd"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
)

func packing(t testing.TB, ds ...Dictionary) *Packing {
	t.Helper()
	p, err := NewPacking(ds...)
	if err != nil {
		t.Fatal(err)
	}
	return p
}

// pushOf is a push of n changesets of a node that look alike.
func pushOf(node record.Node, n int) []byte {
	var cs []record.Changeset
	for v := range record.Sequence(n) {
		key, _ := record.EncodeKey(record.Of(string(node)), record.Of(fmt.Sprint("machine-", v)))
		cells := record.EncodeCells([]record.Cell{{Column: 1, Value: record.Of(fmt.Sprintf("a row like the others, number %d", v))}})
		cs = append(cs, record.Changeset{Incarnation: record.Incarnation{Node: node, Boot: 1, Bits: 1}, Sequence: v + 1, Records: []record.Record{{Table: 1, Kind: record.Owned, Key: key, Cells: cells}}})
	}
	return NewPush(cs...)
}

func TestPackedFramesAreSmallerAndTheSame(t *testing.T) {
	plain := pushOf("b", 10)
	p := packing(t, Dictionary{1, pushOf("x", 1)})
	for _, packed := range [][]byte{p.Push(plain), p.Answer(plain)} {
		got, err := p.unpack(packed)
		if err != nil || !bytes.Equal(got, plain) || len(packed) > len(plain)/2 {
			t.Errorf("%d bytes packed to %d, equal %v, %v", len(plain), len(packed), bytes.Equal(got, plain), err)
		}
		if f, err := ReadFrame(packed, p); err != nil || len(f.Changesets) != 10 {
			t.Errorf("it carries %d changesets: %v", len(f.Changesets), err)
		}
	}
	if len(p.Push(plain)) >= len(p.Answer(plain)) {
		t.Error("the dictionary saves nothing")
	}
	small, big := NewDigest([16]byte{}), make([]byte, maxUnpacked+1)
	if !bytes.Equal(p.Push(small), small) || len(p.Push(big)) != len(big) {
		t.Error("frames were packed that are too small or too large for it")
	}
	var none *Packing
	if !bytes.Equal(none.Push(plain), plain) {
		t.Error("no packing packs")
	}
}

// What cannot be read for lack of a dictionary is of a later version, and comes by
// sync; answers need none.
func TestUnknownDictionaryIsNoFault(t *testing.T) {
	newer := packing(t, Dictionary{1, pushOf("x", 1)}, Dictionary{2, pushOf("y", 2)})
	p := packing(t, Dictionary{1, pushOf("x", 1)})
	if _, err := ReadFrame(newer.Push(pushOf("b", 3)), p); !errors.Is(err, ErrUnknown) {
		t.Errorf("a push: %v", err)
	}
	if f, err := ReadFrame(newer.Answer(pushOf("b", 3)), p); err != nil || len(f.Changesets) != 3 {
		t.Errorf("packed without a dictionary: %v", err)
	}
}

// A packed frame costs no more than others, whatever it claims to hold.
func TestBombsCostBoundedMemory(t *testing.T) {
	if testing.CoverMode() != "" {
		t.Skip("coverage counts as memory")
	}
	p := packing(t)
	p.Push(pushOf("b", 3)) // what the first use costs is no frame's
	bomb := func(size int, fcs bool) []byte {
		e, err := zstd.NewWriter(nil, zstd.WithEncoderCRC(false), zstd.WithSingleSegment(fcs))
		if err != nil {
			t.Fatal(err)
		}
		body := make([]byte, size)
		body[0] = kindPush
		out := e.EncodeAll(body, nil)[len(magic)-1:]
		out[0] = kindPacked
		return out
	}
	claims := bomb(1000, true)
	for i := 2; i < 4; i++ {
		claims[i] = 0xff // the size, not what follows
	}
	for name, frame := range map[string][]byte{
		"of the cap": bomb(maxUnpacked, true), "over the cap": bomb(maxUnpacked+1, true), "of 100 MiB": bomb(100<<20, true),
		"of 100 MiB without a size": bomb(100<<20, false), "that claims more than it has": claims,
	} {
		var err error
		if used := allocated(func() { _, err = ReadFrame(frame, p) }); used > maxMemory+2*MaxFrame {
			t.Errorf("a bomb %s, of %d bytes, made %d be allocated", name, len(frame), used)
		}
		if err == nil || errors.Is(err, ErrUnknown) {
			t.Errorf("a bomb %s is not malformed: %v", name, err)
		}
	}
}

func allocated(fn func()) uint64 {
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	fn()
	runtime.ReadMemStats(&after)
	return after.TotalAlloc - before.TotalAlloc
}

// A packed frame that is cut, or that states a wrong size, is malformed.
func TestPackedFramesCutAnywhereAreMalformed(t *testing.T) {
	p := packing(t, Dictionary{1, pushOf("x", 1)})
	whole := p.Push(pushOf("b", 5))
	for n := 1; n < len(whole); n++ {
		if _, err := ReadFrame(whole[:n], p); err == nil {
			t.Fatalf("the first %d of %d bytes are a frame", n, len(whole))
		}
	}
	nested := append([]byte{kindPacked}, bytes.Repeat([]byte{7}, 200)...)
	if _, err := ReadFrame(pack(p.without, nested), p); err == nil {
		t.Error("a packed frame in a packed frame was taken")
	}
}

func FuzzUnpack(f *testing.F) {
	p := packing(f, Dictionary{1, pushOf("x", 1)})
	f.Add(p.Push(pushOf("b", 5)))
	f.Add(p.Answer(pushOf("b", 5)))
	f.Fuzz(func(t *testing.T, b []byte) {
		if len(b) == 0 {
			return
		}
		if out, err := p.unpack(b); err == nil && (len(out) == 0 || len(out) > maxUnpacked) {
			t.Fatalf("%d bytes", len(out))
		}
	})
}
