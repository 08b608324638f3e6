package fakepeer

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/region/table"
)

// sharedStore is the store of all peers, as one of them sees it. The peer writes to a small store of
// its own, which numbers its changesets and passes them on.
type sharedStore struct {
	store.Store
	own      store.Store
	onCommit atomic.Pointer[func(record.Changeset)] // nil until the runner runs
}

func (r *Region) newSharedStore(ctx context.Context, node record.Node) (*sharedStore, error) {
	own, err := r.openStore(node)
	if err != nil {
		return nil, err
	}
	s := &sharedStore{Store: r.rows, own: own}
	own.OnCommit(s.share)
	return s, own.Begin(ctx, record.Position{})
}

func (s *sharedStore) share(c record.Changeset) {
	_, _ = s.Push(context.Background(), []record.Changeset{c}) // the store is never closed or full
	if push := s.onCommit.Load(); push != nil {
		(*push)(c)
	}
}

// Incarnation implements [store.Store].
func (s *sharedStore) Incarnation() record.Incarnation { return s.own.Incarnation() }

// OnCommit implements [store.Store].
func (s *sharedStore) OnCommit(fn func(record.Changeset)) { s.onCommit.Store(&fn) }

// writeRows writes the rows that a worker has.
func (p *peer) writeRows(ctx context.Context, machines []table.Machine) error {
	worker := table.Worker{Worker: fleet.Worker(p.name), State: table.WorkerActive}
	_, err := p.store.own.Update(ctx, func(tx store.Tx) error {
		for _, m := range machines {
			m.Worker = worker.Worker
			if err := tx.Put(table.Machines, m.Row()); err != nil {
				return err
			}
		}
		return tx.Put(table.Workers, worker.Row())
	})
	if err != nil {
		return err
	}
	return p.writeProbe(ctx)
}

func (p *peer) writeProbe(ctx context.Context) error {
	row := store.Row{record.Of(string(p.name)), record.Of(time.Now().UnixMilli())}
	_, err := p.store.own.Update(ctx, func(tx store.Tx) error { return tx.Put(table.Probe, row) })
	return err
}
