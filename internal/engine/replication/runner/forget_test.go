package runner

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/lab/memstore"
)

// tombstones is a store with so many old tombstones.
type tombstones struct {
	store.Store
	left int
}

func (s *tombstones) Forget(_ context.Context, _ time.Time, limit int) (int, error) {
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
		r, err := New(Config{Node: "a", Store: &tombstones{db, 5500}, Mesh: sending(func([]byte) {})})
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
