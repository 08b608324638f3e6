package watch

import (
	"context"
	"fmt"
	"slices"

	"github.com/zeebo/xxh3"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/claim"
	"github.com/firebreak-dev/firebreak/internal/fleet/claim/watchbundle"
	"github.com/firebreak-dev/firebreak/internal/fleet/endpoint"
	clusterv1 "github.com/firebreak-dev/firebreak/proto/firebreak/cluster/v1"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	"github.com/firebreak-dev/firebreak/region/internal/machines/machineindex"
)

// listedMachine is a machine of a first list. It is zero if there is no row, or if the machine has ended.
type listedMachine struct {
	app     fleet.App
	encoded []byte
	serves  bool
}

// listedBytes estimates the size of an encoded machine.
const listedBytes = 96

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
	names, err := machineKeys(keys)
	if err != nil {
		return err
	}
	machines, err := s.readListed(ctx, names)
	if err != nil {
		return err
	}
	positions := s.workerPositions(names) // after the read, so no machine is newer
	var entry []byte
	for _, t := range turns {
		for _, i := range t.list(machines) {
			entry = watchbundle.AppendRegionMachine(entry[:0], t.id, machines[i].encoded, positions[i])
			s.Hub.metrics.events.Inc()
			if err := s.bundles.AddEncoded(entry); err != nil {
				return err
			}
		}
		machines = machines[len(t.keys):]
		positions = positions[len(t.keys):]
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

func machineKeys(keys []record.Key) (names []machineindex.Key, err error) {
	names = make([]machineindex.Key, len(keys))
	for i, k := range keys {
		if names[i], err = machineKey(k); err != nil {
			return nil, err
		}
	}
	return names, nil
}

// readListed reads machines from one snapshot.
func (s *Server) readListed(ctx context.Context, names []machineindex.Key) ([]listedMachine, error) {
	out := make([]listedMachine, len(names))
	all := make([]byte, 0, listedBytes*len(names))
	err := s.Reader.EachMachine(ctx, names, func(i int, m *regionv1.Machine) (err error) {
		if m.GetState() == regionv1.MachineState_MACHINE_STATE_ENDED {
			return nil
		}
		start := len(all)
		if all, err = watchbundle.AppendMachine(all, m); err != nil {
			return fmt.Errorf("watch machine %q: %w", m.GetId(), err)
		}
		out[i] = listedMachine{app: fleet.App(m.GetApp()), encoded: all[start:], serves: endpoint.Serves(m)}
		return nil
	})
	return out, err
}

// workerPositions returns the position of each machine's worker. They are unknown unless the client wants them.
func (s *session) workerPositions(names []machineindex.Key) []claim.Position {
	out := make([]claim.Position, len(names))
	if !s.wantsPositions {
		return out
	}
	byWorker := map[fleet.Worker]claim.Position{}
	for i, name := range names {
		p, ok := byWorker[name.Worker]
		if !ok {
			p = s.Hub.workerPosition(name.Worker)
			byWorker[name.Worker] = p
		}
		out[i] = p
	}
	return out
}
