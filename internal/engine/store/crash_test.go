package store_test

import (
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/lab/memstore"
)

// A crash of a store in memory loses what peers sent since the last write, and a copy of
// its disk nothing.
func TestACrashLosesWhatWasNotSynced(t *testing.T) {
	disks := map[string]*memstore.Disk{}
	s := &suite{T: t, now: time.Unix(1, 0), open: func(_ testing.TB, cfg config) (store.Store, error) { return openMemory(disks, cfg) }}
	a, b := s.node("a"), s.node("b")
	b.put("notes", "y", 1)
	kept := b.Received()
	b.push(store.Applied, opened(a), a.put("notes", "x", 1))
	had, image := b.Received(), disks["/b"].Copy()
	b.Store.(*memstore.Store).Crash()
	if got := b.again().Received(); got.Digest() == had.Digest() || !got.Reaches(kept) {
		t.Errorf("after a crash it has %v, and had %v synced", got, kept)
	}
	disks["/copy"] = image
	if got := s.start(config{node: "b", tables: all(), disk: "/copy"}).Received(); !got.Reaches(had) {
		t.Errorf("a copy has %v, and was made of %v", got, had)
	}
}
