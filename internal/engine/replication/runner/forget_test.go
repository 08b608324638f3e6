package runner

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/lab/memstore"
)

// tombstones is a store with so many old tombstones.
type tombstones struct {
	store.Store
	left int
	age  atomic.Int64 // of those that were to be dropped last
}

func (s *tombstones) Forget(_ context.Context, before time.Time, limit int) (int, error) {
	s.age.Store(int64(time.Since(before)))
	n := min(s.left, limit)
	s.left -= n
	return n, nil
}

// Else tombstones pile up in a region that deletes more than one batch of rows a minute.
func TestAllOldTombstonesAreDroppedInOneRound(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		db, err := memstore.Open(memstore.Config{Fleet: "f", Cluster: "region/x", Node: "a"})
		if err != nil {
			t.Fatal(err)
		}
		r, err := New(Config{Node: "a", Store: &tombstones{Store: db, left: 5500}, Mesh: sending(func([]byte) {})})
		if err != nil {
			t.Fatal(err)
		}
		go r.forget(t.Context())
		time.Sleep(time.Minute)
		if synctest.Wait(); r.counts.collected.Load() != 5500 {
			t.Errorf("%d of 5500 tombstones were dropped", r.counts.collected.Load())
		}
	})
}

// Else the writes of a node that is cut off for a week would be set aside.
func TestTombstonesStayLongerWhileANodeIsMissing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		db, err := memstore.Open(memstore.Config{Fleet: "f", Cluster: "region/x", Node: "a"})
		if err != nil {
			t.Fatal(err)
		}
		s := &tombstones{Store: db}
		r, err := New(Config{Node: "a", Store: s, Mesh: sending(func([]byte) {}), Age: time.Hour})
		if err != nil {
			t.Fatal(err)
		}
		go r.forget(t.Context())
		wantAge := func(when string, after, want time.Duration) {
			t.Helper()
			synctest.Sleep(after)
			if got := time.Duration(s.age.Load()); got != want {
				t.Errorf("%s, tombstones stay for %v, want %v", when, got, want)
			}
		}
		wantAge("alone", time.Minute, time.Hour)
		first := record.Changeset{Incarnation: record.Incarnation{Node: "b", Boot: 1}, Sequence: 1}
		if _, err := db.Push(t.Context(), []record.Changeset{first}); err != nil {
			t.Fatal(err)
		}
		wantAge("before b is met", time.Minute, 12*time.Hour)
		r.mu.Lock()
		r.core.Connected("b")
		r.mu.Unlock()
		wantAge("before b has said what it has", time.Minute, 12*time.Hour)
		r.mu.Lock()
		r.core.Listed(0, "b", db.Received())
		r.mu.Unlock()
		wantAge("once b is met", time.Minute, time.Hour)
		r.mu.Lock()
		r.core.Lost("b")
		r.mu.Unlock()
		wantAge("soon after b has gone", 20*time.Minute, time.Hour)
		wantAge("long after b has gone", 20*time.Minute, 12*time.Hour)
		if _, err := db.Evict(t.Context(), "b", record.Position{}); err != nil {
			t.Fatal(err)
		}
		wantAge("after the eviction", time.Minute, time.Hour)
	})
}
