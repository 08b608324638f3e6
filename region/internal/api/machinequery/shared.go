package machinequery

import (
	"github.com/firebreak-dev/firebreak/internal/fleet/claim"
	"github.com/firebreak-dev/firebreak/internal/fleet/trait"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	"github.com/firebreak-dev/firebreak/region/internal/machines/machineindex"
	"github.com/firebreak-dev/firebreak/region/machine"
	"github.com/firebreak-dev/firebreak/region/table"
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
func sharedProto(k machineindex.Key, m table.Machine, verdict claim.Verdict, facts machine.Facts) *regionv1.Machine {
	if facts.Health.Status == claim.Passing {
		facts.Health.Since = 0
	}
	m.Worker = k.Worker
	m.ID = k.ID
	return machine.ToProto(m, verdict, facts)
}
