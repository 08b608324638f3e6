package enginebench

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/replication"
	"github.com/firebreak-dev/firebreak/internal/engine/schema"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/lab/memstore"
	"github.com/firebreak-dev/firebreak/internal/lab/sim/kernel"
	"github.com/firebreak-dev/firebreak/region/table"
)

// frameDelay is how long a frame takes, from half of it to one and a half.
const frameDelay = 4 * time.Millisecond

// simulated is a region of simulated nodes that store machines.
type simulated struct {
	*kernel.World
	nodes []*kernel.Shard
	disks []*memstore.Disk // of the nodes
	make  *rowMaker
}

// newSimulated returns a region whose nodes know each other.
func newSimulated(ctx context.Context, seed uint64, nodes int, loss float64) (*simulated, error) {
	s := &simulated{World: kernel.NewWorld(seed), make: newRowMaker(seed)}
	var err error
	if s.Packing, err = replication.NewPacking(table.Dictionaries()...); err != nil {
		return nil, err
	}
	s.Net.SetWeather(kernel.Weather{Delay: frameDelay / 2, Jitter: frameDelay, Loss: loss})
	for i := range nodes {
		l := &kernel.Shard{Peers: true, Alone: i == 0}
		l.Open = func(l *kernel.Shard) kernel.Store {
			db, err := memstore.Open(memstore.Config{
				Fleet: "f", Cluster: "region/r", Node: l.Process.Name, Tables: []schema.Table{machinesTable()},
				Peers: true, Now: l.Process.Wall, Rand: s.Stream("bits").Uint64, Disk: s.disks[i],
			})
			if err != nil {
				panic(err) // only for a mistake in this package
			}
			return db
		}
		s.Add("r", record.Node(workerName(i)), l)
		s.nodes, s.disks = append(s.nodes, l), append(s.disks, &memstore.Disk{})
	}
	for _, l := range s.nodes {
		l.Process.Start()
	}
	return s, s.settle(ctx)
}

// pass lets simulated time pass.
func (s *simulated) pass(ctx context.Context, d time.Duration) error {
	return errors.Join(ctx.Err(), s.Run(s.Now()+d))
}

// settle returns once all nodes have received the same and nothing is on its way.
func (s *simulated) settle(ctx context.Context) error {
	for range 60 {
		if err := s.pass(ctx, time.Second); err != nil {
			return err
		}
		first := s.nodes[0].Store.Received().Digest()
		differs := func(l *kernel.Shard) bool { return !l.Begun() || l.Store.Received().Digest() != first }
		if !slices.ContainsFunc(s.nodes, differs) {
			return s.pass(ctx, 5*time.Second)
		}
	}
	return errors.New("the nodes are not equal after a minute")
}

// replace gives a node an empty disk, and starts it again.
func (s *simulated) replace(node int) {
	s.nodes[node].Process.End(func(db kernel.Store) { db.Crash() })
	s.disks[node] = &memstore.Disk{}
	s.nodes[node].Process.Start()
}

// write has a node write some machines in one transaction.
func (s *simulated) write(node int, rows ...store.Row) error {
	l := s.nodes[node]
	c, err := l.Update(func(tx store.Tx) error {
		for _, x := range rows {
			x[0] = record.Of(string(l.Process.Name))
			if err := tx.Put(machinesTable().Name, x); err != nil {
				return err
			}
		}
		return nil
	})
	if err == nil && c.Records != len(rows) {
		err = fmt.Errorf("%s: %d records of %d rows that changed", l.Process.Name, c.Records, len(rows))
	}
	return err
}

func (s *simulated) row(id int) store.Row { return s.make.row(rowKey{ID: id}) }

// count returns how many pushed changesets have arrived, and how many were new.
func (s *simulated) count() (arrived, taken uint64) {
	for _, l := range s.nodes {
		arrived, taken = arrived+l.Counts.Arrived, taken+l.Counts.Taken
	}
	return arrived, taken
}

// sent returns the bytes of rows, and of all else, since Traffic was emptied.
func (s *simulated) sent() (payload, control int) {
	for kind, bytes := range s.Traffic {
		if kind == "push" || kind == "answer" {
			payload += bytes
		} else {
			control += bytes
		}
	}
	return payload, control
}
