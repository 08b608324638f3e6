package runner

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/firebreak-dev/firebreak/internal/engine/mesh"
	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/replication"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/lab/memstore"
)

// hashing is a store whose hashes take some time, and the mesh with its only peer.
type hashing struct {
	store.Store
	sending
	takes    time.Duration
	damaged  bool // the peer has other rows
	ahead    bool // the peer has received more shared rows
	compared atomic.Int64
}

func (h *hashing) Sums(context.Context) (store.Sums, error) {
	h.compared.Add(1)
	time.Sleep(h.takes)
	return store.Sums{}, nil
}

func (h *hashing) Ask(_ context.Context, _ record.Node, question []byte) ([]byte, error) {
	if question[1] != askSums {
		return replication.NewAnswer(store.Page{}, true), nil
	}
	var sums store.Sums
	if h.damaged {
		sums.Rows[0].Lo = 1
	}
	if h.ahead {
		sums.Shared = record.Vector{{Node: "b", Boot: 1}: 1}
	}
	return replication.AppendSums(nil, sums), nil
}

func TestRowsAreComparedSeldomUnlessTheyDiffer(t *testing.T) {
	for _, c := range []struct {
		name        string
		peer        *hashing
		least, most int64 // in an hour
	}{
		{"equal", &hashing{}, 5, 5},
		{"damaged", &hashing{damaged: true}, 30, 100},
		{"not comparable", &hashing{ahead: true}, 30, 100},
		{"damaged and slow to hash", &hashing{damaged: true, takes: 2 * time.Second}, 2, 2},
	} {
		synctest.Test(t, func(t *testing.T) {
			var err error
			if c.peer.Store, err = memstore.Open(memstore.Config{Fleet: "f", Cluster: "region/x", Node: "a"}); err != nil {
				t.Fatal(err)
			}
			c.peer.sending = func([]byte) {}
			r, err := New(Config{Node: "a", Store: c.peer, Mesh: c.peer})
			if err != nil {
				t.Fatal(err)
			}
			r.PeerChanged(mesh.Peer{Node: "b"}, true)
			ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
			defer cancel()
			if err := r.Run(ctx); err != nil {
				t.Fatal(err)
			}
			if n := c.peer.compared.Load(); n < c.least || n > c.most {
				t.Errorf("%s: %d comparisons in an hour, want %d to %d", c.name, n, c.least, c.most)
			}
		})
	}
}
