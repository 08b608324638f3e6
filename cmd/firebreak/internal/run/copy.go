package run

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"

	"github.com/firebreak-dev/firebreak/internal/engine/mesh/gossip"
	"github.com/firebreak-dev/firebreak/internal/ops/setup/clone"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
	"github.com/firebreak-dev/firebreak/router/edge"
)

// whileOriginal runs serve, and ends it if the role turns out to be a copy. A node that its peers refuse
// may be the original, unless it has just left its address. It then makes a copy give way, and returns
// an error after which the supervisor starts it again.
func (s process) whileOriginal(ctx context.Context, r clone.Role, n role, serve func(context.Context) error) error {
	moved, err := r.RecordStart()
	if err != nil {
		s.log.Warn("a copy of this disk may not be recognized", "err", err)
	}
	serving, stop := context.WithCancel(ctx)
	var watch sync.WaitGroup
	var refusal error
	watch.Go(func() {
		refusal = s.watchForOriginal(serving, r, n)
		if refusal != nil {
			stop()
		}
	})
	err = serve(serving)
	stop()
	watch.Wait()
	duplicate, isDuplicate := errors.AsType[*gossip.DuplicateNameError](err)
	switch {
	case refusal != nil || !isDuplicate:
		return cmp.Or(refusal, err)
	case moved:
		return r.MarkCopy(duplicate.Reason)
	}
	return errors.Join(fmt.Errorf("%w\nOne of the two hosts is probably a copy: 'firebreak status' says how to stop it", err),
		r.Claim(ctx, s.identity))
}

// watchForOriginal returns an error once the role turns out to be a copy, and otherwise nil.
func (s process) watchForOriginal(ctx context.Context, r clone.Role, n role) error {
	e, isEdge := n.(*edge.Edge)
	if !isEdge {
		return r.Watch(ctx)
	}
	ask := func(ctx context.Context) ([]*routerv1.Namesake, bool) {
		return clone.AskRouters(ctx, s.identity, s.learned().routers.Or(s.routers).Current())
	}
	return clone.Edge{Role: r, Started: e.Started(), Namesakes: ask}.Watch(ctx)
}
