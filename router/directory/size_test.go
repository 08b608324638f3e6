package directory_test

import (
	"encoding/binary"
	"fmt"
	"runtime"
	"testing"
)

func liveBytes() int {
	var m runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&m)
	return int(m.HeapAlloc)
}

// Each rank has a timestamp and a sequence of its own, as when apps come one by one.
func TestAPairTakesLittleMemory(t *testing.T) {
	const pairs = 15_625
	before, r := liveBytes(), newRegion()
	r.BeginSnapshot("g1", false)
	for i := range uint64(pairs) {
		e, rank := entry(fmt.Sprintf("customer-%010d", i), 1, 1), make([]byte, 70)
		binary.BigEndian.PutUint64(rank[19:], i)
		binary.BigEndian.PutUint64(rank[62:], i)
		e.Rank = string(rank)
		r.Merge(e, at(0))
	}
	if each := (liveBytes() - before) / pairs; each > 150 || r.AppCount() != pairs {
		t.Errorf("%d pairs of %d bytes each", r.AppCount(), each)
	}
	r.EndSnapshot(at(0))
	if n := testing.AllocsPerRun(1, func() { r.Trim(at(0)) }); n > 0 {
		t.Errorf("%v allocations to trim a region without withdrawals", n)
	}
}
