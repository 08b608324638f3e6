package record_test

import (
	"bytes"
	"cmp"
	"math"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/firebreak-dev/firebreak/internal/engine/hlc"
	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/testkit/seeded"
)

func anyValue() *rapid.Generator[record.Value] {
	return rapid.Custom(func(t *rapid.T) record.Value {
		switch rapid.IntRange(0, 4).Draw(t, "type") {
		case 1:
			return record.Of(rapid.Int64().Draw(t, "int"))
		case 2:
			return record.Of(rapid.Float64().Draw(t, "real"))
		case 3:
			return record.Of(string(rapid.SliceOf(rapid.Byte()).Draw(t, "text")))
		case 4:
			return record.Of(append([]byte{}, rapid.SliceOf(rapid.Byte()).Draw(t, "blob")...))
		}
		return record.Value{}
	})
}

func keyValue() *rapid.Generator[record.Value] {
	return anyValue().Filter(func(v record.Value) bool { return v.Type != record.Null && v.Type != record.Real })
}

func TestValueRoundTrips(t *testing.T) {
	seeded.Check(t, func(t *rapid.T) {
		v := anyValue().Draw(t, "v")
		got, rest, err := record.ReadValue(append(record.AppendValue(nil, v), 9, 9))
		if err != nil || !got.Equal(v) || len(rest) != 2 {
			t.Fatalf("%v came back as %v, %d bytes left, %v", v, got, len(rest), err)
		}
	})
}

// The encoding of keys must sort as SQLite sorts the columns: by type, then
// numbers by value and bytes as memcmp, a shorter prefix first.
func TestKeysSortAsTheirColumns(t *testing.T) {
	seeded.Check(t, func(t *rapid.T) {
		a := rapid.SliceOfN(keyValue(), 1, 3).Draw(t, "a")
		b := rapid.SliceOfN(keyValue(), len(a), len(a)).Draw(t, "b")
		ka, errA := record.EncodeKey(a...)
		kb, errB := record.EncodeKey(b...)
		if errA != nil || errB != nil {
			t.Fatal(errA, errB)
		}
		if want, got := slices.CompareFunc(a, b, compareValues), strings.Compare(string(ka), string(kb)); got != want {
			t.Fatalf("%v against %v: keys compare %d, columns %d", a, b, got, want)
		}
		back, err := ka.Columns()
		if err != nil || !slices.EqualFunc(back, a, record.Value.Equal) {
			t.Fatalf("%v came back as %v, %v", a, back, err)
		}
	})
}

func compareValues(a, b record.Value) int {
	if a.Type != b.Type {
		return cmp.Compare(a.Type, b.Type)
	}
	if a.Type == record.Integer {
		return cmp.Compare(a.Int, b.Int)
	}
	return strings.Compare(a.Data, b.Data)
}

func TestKeyRefusesNullAndReal(t *testing.T) {
	for _, v := range []record.Value{{}, record.Of(1.0), record.Of(math.Inf(1))} {
		if _, err := record.EncodeKey(record.Of("a"), v); err == nil {
			t.Errorf("%v was taken into a key", v)
		}
	}
}

func drawRecord(t *rapid.T) (record.Record, record.Position) {
	w := record.Incarnation{Node: record.Node(rapid.SampledFrom([]string{"a", "b", "ab"}).Draw(t, "node")),
		Boot: rapid.Uint64Range(1, 3).Draw(t, "boot"), Bits: rapid.Uint64Range(1, 2).Draw(t, "bits")}
	key, _ := record.EncodeKey(record.Of(string(w.Node)), record.Of("x"))
	r := record.Record{Table: 1, Kind: rapid.SampledFrom(record.Kinds[:]).Draw(t, "kind"), Key: key}
	switch r.Kind {
	case record.Shared:
		r.Order = record.TimestampOrder(hlc.Timestamp(rapid.Uint64Range(1, 3).Draw(t, "stamp")))
	case record.Ranked:
		k, _ := record.EncodeKey(record.Of(rapid.Int64Range(-1, 1).Draw(t, "num")))
		r.Order = string(k)
	}
	r.Cells = record.EncodeCells([]record.Cell{{Column: 1, Value: anyValue().Draw(t, "cell")}})
	return r, record.Position{Incarnation: w, Sequence: record.Sequence(rapid.Uint64Range(1, 3).Draw(t, "version"))}
}

// naiveWins is the rule of ranks written as a chain of comparisons.
func naiveWins(a record.Record, pa record.Position, b record.Record, pb record.Position) bool {
	var as, bs []any
	switch a.Kind {
	case record.Owned:
		as = []any{pa.Incarnation.Boot, pa.Incarnation.Bits, uint64(pa.Sequence)}
		bs = []any{pb.Incarnation.Boot, pb.Incarnation.Bits, uint64(pb.Sequence)}
	case record.Shared:
		as = []any{uint64(a.Timestamp()), string(pa.Incarnation.Node), pa.Incarnation.Boot, pa.Incarnation.Bits}
		bs = []any{uint64(b.Timestamp()), string(pb.Incarnation.Node), pb.Incarnation.Boot, pb.Incarnation.Bits}
	case record.Ranked:
		ca, _ := record.Key(a.Order).Columns()
		cb, _ := record.Key(b.Order).Columns()
		as = []any{uint64(ca[0].Int + 10), string(pa.Incarnation.Node), pa.Incarnation.Boot, pa.Incarnation.Bits, uint64(pa.Sequence)}
		bs = []any{uint64(cb[0].Int + 10), string(pb.Incarnation.Node), pb.Incarnation.Boot, pb.Incarnation.Bits, uint64(pb.Sequence)}
	}
	for i := range as {
		switch x := as[i].(type) {
		case uint64:
			if y := bs[i].(uint64); x != y {
				return x > y
			}
		case string:
			if y := bs[i].(string); x != y {
				return x > y
			}
		}
	}
	return false
}

func TestMergeIsTheNaiveRuleInAnyOrder(t *testing.T) {
	seeded.Check(t, func(t *rapid.T) {
		type offered struct {
			r record.Record
			p record.Position
		}
		var all []offered
		kind := rapid.SampledFrom(record.Kinds[:]).Draw(t, "kind")
		for range rapid.IntRange(1, 8).Draw(t, "n") {
			r, p := drawRecord(t)
			if r.Kind == kind {
				all = append(all, offered{r, p})
			}
		}
		merge := func(in []offered) record.Rank {
			var held record.Rank
			for _, o := range in {
				if rank := o.r.Rank(o.p); record.Wins(rank, held) {
					held = rank
				}
			}
			return held
		}
		want := merge(all)
		for _, a := range all {
			for _, b := range all {
				if got, naive := record.Wins(a.r.Rank(a.p), b.r.Rank(b.p)), naiveWins(a.r, a.p, b.r, b.p); got != naive {
					t.Fatalf("%v %v against %v %v: wins %v, naive %v", a.r.Order, a.p, b.r.Order, b.p, got, naive)
				}
			}
		}
		shuffled := rapid.Permutation(append(slices.Clone(all), all...)).Draw(t, "order")
		if got := merge(shuffled); got != want {
			t.Fatalf("another order, with duplicates, gives another winner")
		}
	})
}

func TestFingerprintForgetsOrder(t *testing.T) {
	seeded.Check(t, func(t *rapid.T) {
		hashes := rapid.SliceOf(rapid.Custom(func(t *rapid.T) record.Hash {
			return record.Hash(rapid.SliceOfN(rapid.Byte(), 16, 16).Draw(t, "h"))
		})).Draw(t, "hashes")
		var sum record.Fingerprint
		for _, h := range hashes {
			sum = sum.Add(h)
		}
		for _, h := range rapid.Permutation(hashes).Draw(t, "order") {
			sum = sum.Sub(h)
		}
		if sum != (record.Fingerprint{}) {
			t.Fatalf("what was added and taken out leaves %v", sum)
		}
	})
}

func TestWriterRoundTrips(t *testing.T) {
	w := record.Incarnation{Node: "w-1", Boot: 1764000000, Bits: 1}
	if got, err := record.ParseIncarnation(w.String()); err != nil || got != w {
		t.Errorf("%v came back as %v, %v", w, got, err)
	}
	for _, s := range []string{"", "w", "w/1", "w/x/0000000000000001", "w/1/1", "w/-1/0000000000000001", "w/1/zz00000000000001"} {
		if got, err := record.ParseIncarnation(s); err == nil {
			t.Errorf("%q was read as %v", s, got)
		}
	}
}

func FuzzReadChangeset(f *testing.F) {
	w := record.Incarnation{Node: "w1", Boot: 5, Bits: 9}
	key, _ := record.EncodeKey(record.Of("w1"), record.Of("x"))
	f.Add(record.AppendChangeset(nil, record.Changeset{Incarnation: w, Sequence: 2, Wall: -1, Records: []record.Record{{Table: 1, Kind: record.Owned, Key: key}}}))
	f.Add(record.AppendChangeset(nil, record.Changeset{Incarnation: w, Sequence: 1, Prev: record.Position{Incarnation: record.Incarnation{Node: "w1", Boot: 4}, Sequence: 7}}))
	f.Add(record.AppendChangeset(nil, record.Changeset{Incarnation: w, Sequence: 2, Records: []record.Record{
		{Table: 1, Kind: record.Owned, Key: key, Stub: &record.Stub{Hash: record.Hash{1}, Reason: "constraint"}}}}))
	f.Add([]byte{})
	f.Fuzz(func(t *testing.T, b []byte) {
		room := 1 << 20
		c, rest, err := record.ReadChangeset(b, &room)
		if err != nil {
			return
		}
		if again := record.AppendChangeset(nil, c); !bytes.Equal(again, b[:len(b)-len(rest)]) {
			t.Errorf("read %x, wrote %x", b[:len(b)-len(rest)], again)
		}
		for _, r := range c.Records {
			_ = r.Check() // must not panic
		}
	})
}

func FuzzReadHave(f *testing.F) {
	w := record.Incarnation{Node: "w1", Boot: 5, Bits: 9}
	f.Add(record.AppendReceived(nil, record.Received{Nodes: map[record.Node]record.Position{"w1": {Incarnation: w, Sequence: 3}}, Shared: record.Vector{w: 2, {Node: "w2", Boot: 1}: 9}}))
	f.Fuzz(func(t *testing.T, b []byte) {
		h, rest, err := record.ReadReceived(b)
		if err != nil {
			return
		}
		back, _, err := record.ReadReceived(record.AppendReceived(nil, h))
		if err != nil || back.Digest() != h.Digest() || !back.Reaches(h) {
			t.Errorf("read %x (%d left), which came back otherwise: %v", b, len(rest), err)
		}
	})
}

func FuzzKey(f *testing.F) {
	k, _ := record.EncodeKey(record.Of("a\x00b"), record.Of(-1), record.Of([]byte{0}))
	f.Add(string(k))
	f.Fuzz(func(t *testing.T, s string) {
		cols, err := record.Key(s).Columns()
		if err != nil {
			return
		}
		if again, err := record.EncodeKey(cols...); err != nil || string(again) != s {
			t.Errorf("%x read as %v, wrote %x, %v", s, cols, again, err)
		}
	})
}

func FuzzDecodeCells(f *testing.F) {
	f.Add(record.EncodeCells([]record.Cell{{Column: 1, Value: record.Of(1.5)}, {Column: 2, Value: record.Of("x")}}))
	f.Fuzz(func(t *testing.T, b []byte) {
		cells, err := record.DecodeCells(b)
		if err != nil {
			return
		}
		if again := record.EncodeCells(cells); !bytes.Equal(again, b) {
			t.Errorf("read %x as %v, wrote %x", b, cells, again)
		}
	})
}
