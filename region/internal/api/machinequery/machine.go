package machinequery

import (
	"context"
	"fmt"
	"slices"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/claim"
	"github.com/firebreak-dev/firebreak/internal/fleet/evidence"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	"github.com/firebreak-dev/firebreak/region/internal/machines/machineindex"
	"github.com/firebreak-dev/firebreak/region/internal/machines/replicaset"
	"github.com/firebreak-dev/firebreak/region/machine"
	"github.com/firebreak-dev/firebreak/region/table"
)

// Machines returns a machine for each key, or nil if there is no such row. All are read
// from one new snapshot.
func (r *Reader) Machines(ctx context.Context, keys []machineindex.Key) ([]*regionv1.Machine, error) {
	out := make([]*regionv1.Machine, len(keys))
	err := r.read(ctx, keys, &Buffer{}, func(i int, m *regionv1.Machine) error {
		out[i] = m
		return nil
	})
	if err != nil {
		return nil, err
	}
	return out, nil
}

// EachMachine is like Machines, but calls fn for each key that has a row, with the key's index. The machine
// is valid only during the call. Its strings may be kept. The keys must come from the index: a row that the
// index lacks may be judged as if it were the only one of its machine.
func (r *Reader) EachMachine(ctx context.Context, keys []machineindex.Key, buffer *Buffer, fn func(int, *regionv1.Machine) error) error {
	if buffer.machine == nil {
		buffer.machine = &regionv1.Machine{}
	}
	return r.read(ctx, keys, buffer, fn)
}

// Buffer is memory that calls of EachMachine share. The zero value is ready.
type Buffer struct {
	machine *regionv1.Machine // nil except in EachMachine
	row     table.Machine     // likewise zero
	columns []record.Value
	health  []table.HealthRow
}

func (r *Reader) read(ctx context.Context, keys []machineindex.Key, buffer *Buffer, fn func(int, *regionv1.Machine) error) error {
	origins := r.originsOf(keys)              // first, so that the snapshot has their rows
	restored := r.Index.RestoredWorkers(keys) // and the traits that the other workers have written
	snap, err := r.Store.Snapshot(ctx)
	if err != nil {
		return fmt.Errorf("read machines: %w", err)
	}
	defer snap.Close()
	v := snapshotReader{
		Reader: r, snap: snap, origins: origins, restored: restored, buffer: buffer,
		verdicts: map[machineindex.Key]claim.Verdict{}, workers: map[fleet.Worker]*host{},
	}
	if err := v.machines(keys, fn); err != nil {
		return fmt.Errorf("read machines: %w", err)
	}
	return nil
}

// snapshotReader reads machines from one snapshot and caches what several of them share.
type snapshotReader struct {
	*Reader
	snap     store.Snapshot
	buffer   *Buffer
	origins  map[machineindex.Key]origin
	restored map[fleet.Worker]bool
	verdicts map[machineindex.Key]claim.Verdict // only of machines with several rows
	workers  map[fleet.Worker]*host
}

// host has the facts that all machines of a worker share.
type host struct {
	node     evidence.Node
	drains   machineindex.Drains
	draining bool
}

func (v *snapshotReader) machines(keys []machineindex.Key, fn func(int, *regionv1.Machine) error) error {
	b := v.buffer
	b.columns = v.appendColumns(b.columns[:0], keys)
	b.health = append(b.health[:0], make([]table.HealthRow, len(keys))...)
	if err := v.readHealth(); err != nil {
		return err
	}
	return v.snap.Lookup(table.Machines, b.columns, func(i int, row store.Row) error {
		m, err := v.machineProto(keys[i], row, b.health[i])
		if err != nil {
			return err
		}
		return fn(i, m)
	})
}

// manyKeys is the number of lookups from which on it is worth asking whether their table is empty.
const manyKeys = 100

// readHealth fills the buffer's health for its columns.
func (v *snapshotReader) readHealth() error {
	b := v.buffer
	if len(b.health) >= manyKeys {
		if some, err := hasRows(v.snap, table.Health); !some {
			return err
		}
	}
	return v.snap.Lookup(table.Health, b.columns, func(i int, row store.Row) (err error) {
		b.health[i], err = table.HealthOf(row)
		return err
	})
}

// appendColumns appends the keys under which the store has some machines.
func (v *snapshotReader) appendColumns(out []record.Value, keys []machineindex.Key) []record.Value {
	out = slices.Grow(out, 2*len(keys))
	for _, k := range keys {
		if o, ok := v.origins[k]; ok {
			k = o.key
		}
		out = append(out, record.Value{Type: record.Text, Data: string(k.Worker)}, record.Value{Type: record.Text, Data: string(k.ID)})
	}
	return out
}

func (v *snapshotReader) machineProto(k machineindex.Key, row store.Row, health table.HealthRow) (*regionv1.Machine, error) {
	m, err := table.ReuseMachine(&v.buffer.row, row)
	if err != nil {
		return nil, err
	}
	if v.buffer.machine != nil {
		v.buffer.row.Services = m.Services
		v.buffer.row.Addresses = m.Addresses
	}
	isRestored := v.restored[k.Worker]
	switch {
	case isRestored:
		m = machine.AsRestored(m)
	case m.Worker == v.Worker:
		// The node writes the end of a boot too, but it may first wait seconds for its peers.
		m = machine.Boot{ID: v.Boot}.Apply(m)
	}
	verdict, err := v.judge(m.Claim(v.Region))
	if err != nil {
		return nil, err
	}
	if o, ok := v.origins[k]; ok {
		o.facts.Health = health
		return sharedProto(k, m, verdict, o.facts), nil
	}
	h, err := v.host(k.Worker)
	if err != nil {
		return nil, err
	}
	m.Metadata = h.drains.Metadata(m)
	return machine.ReuseProto(v.buffer.machine, m, verdict, machine.Facts{
		Node: h.node, Unconfirmed: v.Index.Unconfirmed(k) || isRestored && m.State != claim.Ended, DisplacedBy: v.Index.DisplacedBy(k),
		Draining: h.draining, Health: health, CopyOf: replicaset.NameOf(v.Region, m),
	}), nil
}

// judge returns the verdict on a row, given the other rows of its machine.
func (v *snapshotReader) judge(own claim.Row) (claim.Verdict, error) {
	k := machineindex.Key{Worker: own.Location.Worker, ID: own.ID}
	if verdict, ok := v.verdicts[k]; ok {
		return verdict, nil
	}
	if v.buffer.machine != nil && !v.Index.HasSeveralRows(k.ID) { // see EachMachine
		return claim.Alone(own), nil
	}
	others := slices.DeleteFunc(v.Index.MachineKeys(k.ID), func(other machineindex.Key) bool { return other == k })
	if len(others) == 0 {
		return claim.Alone(own), nil
	}
	claims := []claim.Row{own}
	err := v.snap.Lookup(table.Machines, v.appendColumns(nil, others), func(_ int, row store.Row) error {
		other, err := table.ClaimOf(v.Region, row)
		claims = append(claims, other)
		return err
	})
	if err != nil {
		return claim.Verdict{}, err
	}
	for _, verdict := range claim.Resolve(claims) {
		v.verdicts[machineindex.Key{Worker: verdict.Row.Location.Worker, ID: k.ID}] = verdict
	}
	return v.verdicts[k], nil
}

func (v *snapshotReader) host(w fleet.Worker) (*host, error) {
	if h := v.workers[w]; h != nil {
		return h, nil
	}
	var worker table.Worker
	row, err := get(v.snap, table.Workers, record.Of(string(w)))
	if row != nil && err == nil {
		worker, err = table.WorkerOf(row)
	}
	if err != nil {
		return nil, err
	}
	h := &host{node: v.Index.NodeState(w), drains: v.Index.Drains(w)}
	h.draining = h.drains.IsDraining(worker.Draining())
	v.workers[w] = h
	return h, nil
}
