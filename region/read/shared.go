package read

import (
	"github.com/firebreak-dev/firebreak/internal/fleet/claim"
	"github.com/firebreak-dev/firebreak/internal/fleet/trait"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	"github.com/firebreak-dev/firebreak/region/internal/machineindex"
	"github.com/firebreak-dev/firebreak/region/machine"
)

// origin is the replica's copy behind a machine of a shared source: see package replicaset.
type origin struct {
	key   machineindex.Key
	facts machine.Facts
}

func (r *Reader) originsOf(keys []machineindex.Key) map[machineindex.Key]origin {
	out := map[machineindex.Key]origin{}
	for _, k := range keys {
		if k.Worker != trait.SharedWorker {
			continue
		}
		if key, facts, ok := r.Index.Origin(k); ok {
			out[k] = origin{key, facts}
		}
	}
	return out
}

// sharedProto returns a copy as the machine k. A healthy machine is the same from every replica.
func (v *snapshotReader) sharedProto(k machineindex.Key, o origin) (*regionv1.Machine, error) {
	all, err := v.readRows(o.key)
	if err != nil {
		return nil, err
	}
	m, ok := all.machines[o.key.Worker]
	if !ok {
		return nil, nil
	}
	if o.facts.Health, err = v.health(o.key); err != nil {
		return nil, err
	}
	if o.facts.Health.Status == claim.Passing {
		o.facts.Health.Since = 0
	}
	m.Worker = k.Worker
	m.ID = k.ID
	return machine.ToProto(m, all.verdicts[o.key.Worker], o.facts), nil
}
