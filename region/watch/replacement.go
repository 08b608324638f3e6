package watch

import (
	"context"
	"slices"

	"github.com/firebreak-dev/firebreak/internal/fleet/endpoint"
	"github.com/firebreak-dev/firebreak/internal/fleet/trait"
)

// maxExtensions limits how often a batch grows, so that an app which keeps changing is still sent.
const maxExtensions = 3

// addReplacements extends a batch that takes a pod's traffic by all other changes of its app, and returns
// the answers for its keys.
//
// A change of the shown replica queues every pod, and rows are read from the store, which can be ahead
// of the hub. So a batch can have the end of all old pods, while the new ones are not queued yet.
func (s *session) addReplacements(ctx context.Context, t *turn, answers []machineAnswer) ([]machineAnswer, error) {
	isIdlePod := func(a machineAnswer) bool { return a.key.Worker == trait.SharedWorker && !endpoint.Serves(a.machine) }
	if t.syncing || !slices.ContainsFunc(answers, isIdlePod) {
		return answers, nil
	}
	for range maxExtensions {
		err := s.Hub.CatchUp(ctx)
		if err != nil {
			return nil, err
		}
		more := s.Hub.nextBatch(t.subscription, queueLimit)
		if more.overflowed {
			t.batch = more
			return nil, nil
		}
		if len(more.keys) == 0 {
			break
		}
		more.keys = slices.Compact(slices.Sorted(slices.Values(append(more.keys, t.keys...))))
		t.batch = more
		if answers, err = s.Hub.machineCache.get(ctx, t.keys, s.readMachines); err != nil {
			return nil, err
		}
	}
	return answers, nil
}
