package watch

import (
	"context"
	"fmt"
	"slices"
	"sync"

	"github.com/zeebo/xxh3"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/claim"
	"github.com/firebreak-dev/firebreak/internal/fleet/claim/watchbundle"
	"github.com/firebreak-dev/firebreak/internal/fleet/endpoint"
	clusterv1 "github.com/firebreak-dev/firebreak/proto/firebreak/cluster/v1"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	"github.com/firebreak-dev/firebreak/region/internal/api/machinequery"
	"github.com/firebreak-dev/firebreak/region/internal/machines/machineindex"
)

// listedMachine is a machine of a first list. It has no app if there is no row, or if the machine has ended.
type listedMachine struct {
	app      fleet.App
	encoded  []byte
	serves   bool
	position claim.Position // of its worker; unknown unless the client wants it
}

// listBuffer is the memory of one round of bundleFirstList.
type listBuffer struct {
	reader   machinequery.Buffer
	names    []machineindex.Key
	machines []listedMachine
	encoded  []byte // of all machines
}

var listBuffers = sync.Pool{New: func() any { return &listBuffer{} }}

// isFirstList reports whether a round has only machines of snapshots that are new to the client. Then
// machineEvents would send each of them that exists, and nothing else.
func (s *session) isFirstList(turns []turn) bool {
	for _, t := range turns {
		if !t.syncing || t.subscription.target.App == "" || s.pacer.apps[t.interest] != nil || slices.ContainsFunc(t.keys, t.isKnown) {
			return false
		}
	}
	return s.Coverage().GetState() == clusterv1.CoverageState_COVERAGE_STATE_LIVE
}

func (in *interest) isKnown(k record.Key) bool {
	if len(in.known) == 0 {
		return false
	}
	_, known := in.known[knownKeyOf(k)]
	return known
}

// bundleFirstList sends such a round to a client that takes bundles. It encodes each machine once, and makes no
// message for it. It does not use the cache, because other sessions rarely read the same lists at that moment.
func (s *session) bundleFirstList(ctx context.Context, turns []turn, keys []record.Key) error {
	b := listBuffers.Get().(*listBuffer)
	defer listBuffers.Put(b)
	if err := s.readListed(ctx, keys, b); err != nil {
		return err
	}
	if s.wantsPositions {
		s.Hub.readPositions(b) // after the machines, so none of them is newer
	}
	machines := b.machines
	var entry []byte
	for _, t := range turns {
		for _, i := range t.list(machines) {
			entry = watchbundle.AppendRegionMachine(entry[:0], t.id, machines[i].encoded, machines[i].position)
			s.Hub.metrics.events.Inc()
			if err := s.bundles.AddEncoded(entry); err != nil {
				return err
			}
		}
		machines = machines[len(t.keys):]
		if err := s.sendBatch(ctx, t.interest, t.batch, nil); err != nil {
			return err
		}
	}
	return nil
}

// list records that the client gets the app's machines among the turn's keys, with which machines begins. It
// returns their indexes in the order in which to send them.
func (t turn) list(machines []listedMachine) []int {
	if t.known == nil && len(t.keys) > 0 {
		t.known = make(map[knownKey]uint64, len(t.keys))
	}
	order := make([]int, 0, len(t.keys))
	for i, k := range t.keys {
		if machines[i].app == t.subscription.target.App {
			t.setKnown(k, hashContent(machines[i].encoded))
			order = append(order, i)
		}
	}
	endpoint.ServingFirst(order, func(i int) bool { return machines[i].serves })
	return order
}

// hashContent returns the hash of an encoded machine, which is never zero.
func hashContent(encoded []byte) uint64 { return max(xxh3.Hash(encoded), 1) }

func appendMachineKeys(names []machineindex.Key, keys []record.Key) ([]machineindex.Key, error) {
	names = slices.Grow(names, len(keys))
	for _, k := range keys {
		name, err := machineKey(k)
		if err != nil {
			return nil, err
		}
		names = append(names, name)
	}
	return names, nil
}

// readListed reads machines from one snapshot into b.
func (s *Server) readListed(ctx context.Context, keys []record.Key, b *listBuffer) (err error) {
	if b.names, err = appendMachineKeys(b.names[:0], keys); err != nil {
		return err
	}
	b.machines = append(b.machines[:0], make([]listedMachine, len(keys))...)
	b.encoded = b.encoded[:0]
	return s.Reader.EachMachine(ctx, b.names, &b.reader, func(i int, m *regionv1.Machine) (err error) {
		if m.GetState() == regionv1.MachineState_MACHINE_STATE_ENDED {
			return nil
		}
		start := len(b.encoded)
		if b.encoded, err = watchbundle.AppendMachine(b.encoded, m); err != nil {
			return fmt.Errorf("watch machine %q: %w", m.GetId(), err)
		}
		b.machines[i] = listedMachine{app: fleet.App(m.GetApp()), encoded: b.encoded[start:], serves: endpoint.Serves(m)}
		return nil
	})
}

// readPositions sets the position of each machine's worker.
func (h *Hub) readPositions(b *listBuffer) {
	byWorker := map[fleet.Worker]claim.Position{}
	for i, name := range b.names {
		p, ok := byWorker[name.Worker]
		if !ok {
			p = h.workerPosition(name.Worker)
			byWorker[name.Worker] = p
		}
		b.machines[i].position = p
	}
}
