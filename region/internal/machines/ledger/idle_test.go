package ledger_test

import (
	"context"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/fleet/claim"
	"github.com/firebreak-dev/firebreak/region/internal/machines/ledger"
	"github.com/firebreak-dev/firebreak/region/machine"
)

// countingStore counts the rows that its snapshots read.
type countingStore struct {
	store.Store
	rows int
}

type countingSnapshot struct {
	store.Snapshot
	rows *int
}

func (s *countingStore) Snapshot(ctx context.Context) (store.Snapshot, error) {
	snap, err := s.Store.Snapshot(ctx)
	return countingSnapshot{snap, &s.rows}, err
}

func (s countingSnapshot) Scan(name string, key []record.Value, fn func(store.Row, record.Position, int64) error) error {
	return s.Snapshot.Scan(name, key, func(r store.Row, at record.Position, wall int64) error {
		*s.rows++
		return fn(r, at, wall)
	})
}

func TestAnIdleWorkerReadsNoRunningMachines(t *testing.T) {
	w := newWorld(t)
	w.publish(ins(100)...)
	counting := &countingStore{Store: w.store}
	l, err := ledger.New(ledger.Config{
		Region: "iad", Worker: "w1", Store: counting, Index: w.hub, Peers: w.peers, Now: func() time.Time { return w.now },
	})
	if err != nil {
		t.Fatal(err)
	}
	remover := ledger.NewRemover(l)
	for range 3 {
		if n, err := l.CountSourced(t.Context()); n != 0 || err != nil {
			t.Fatalf("%d machines have a source: %v", n, err)
		}
		if _, _, err := remover.RemoveEnded(t.Context()); err != nil {
			t.Fatal(err)
		}
		w.now = w.now.Add(time.Hour)
	}
	if counting.rows != 100 {
		t.Errorf("%d rows were read, want each of 100 once", counting.rows)
	}

	sourced := in("new", claim.Started)
	sourced.Machine.Metadata = `{"firebreak":{"source":"docker"}}`
	if _, err := l.Publish(t.Context(), []machine.Input{sourced}); err != nil {
		t.Fatal(err)
	}
	if n, err := l.CountSourced(t.Context()); n != 1 || err != nil {
		t.Errorf("after a write, %d machines have a source, want 1: %v", n, err)
	}
}
