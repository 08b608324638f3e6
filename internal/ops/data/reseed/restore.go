package reseed

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"golang.org/x/sync/errgroup"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/firebreak-dev/firebreak/internal/client"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
	regionpb "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

// prepare makes the nodes that are left restore the checkpoint, as many at a time as the budget allows.
// The first error stops the others. It returns the names of the nodes that do not have the checkpoint.
func (r *reseed) prepare(ctx context.Context, left []node) (lacksCopy []string, err error) {
	first, err := r.restoreFirst(ctx, left)
	if exit.Code(err) == exit.NotFound && r.interrupted(left) {
		return first.lacksCopy, nil // the nodes that have already restarted have restored the checkpoint
	}
	if err != nil {
		return nil, err
	}
	size := first.answer.GetBytes()
	atOnce := min(max(1, r.BudgetMB<<20/max(1, size)), uint64(len(left)))
	r.Note("%s has restored %d MB; %d other nodes restore next, %d at a time", first.node, size>>20, len(first.others), atOnce)

	lacks := make([]bool, len(first.others))
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(int(atOnce))
	for i, n := range first.others {
		group.Go(func() error {
			answer, err := r.restore(ctx, n)
			if err != nil && exit.Code(err) != exit.NotFound {
				return err
			}
			// A directory on the node's own host may have an older checkpoint.
			lacks[i] = err != nil || answer.GetMomentUnixMs() != first.answer.GetMomentUnixMs()
			return nil
		})
	}
	if err := group.Wait(); err != nil {
		return nil, err
	}
	lacksCopy = first.lacksCopy
	for i, n := range first.others {
		if lacks[i] {
			lacksCopy = append(lacksCopy, n.Name)
		}
	}
	if len(lacksCopy) > 0 {
		slices.Sort(lacksCopy)
		r.Note("%s have no such checkpoint: they start empty, and get the data from their peers", strings.Join(lacksCopy, ", "))
	}
	return lacksCopy, nil
}

// firstRestore is the result of restoreFirst.
type firstRestore struct {
	node      string // that has restored the checkpoint
	answer    *regionpb.PrepareReseedResponse
	lacksCopy []string // nodes that were asked before it
	others    []node   // nodes that were not asked
}

// restoreFirst makes one node restore the checkpoint: the node that made it, or else
// the first one that has it. If the checkpoints are in a directory on each host,
// most nodes do not have it.
func (r *reseed) restoreFirst(ctx context.Context, nodes []node) (first firstRestore, err error) {
	if i := slices.IndexFunc(nodes, func(n node) bool { return n.Name == r.Of }); i >= 0 {
		nodes = slices.Concat(nodes[i:i+1], nodes[:i], nodes[i+1:])
	}
	for i, n := range nodes {
		first.answer, err = r.restore(ctx, n)
		if exit.Code(err) != exit.NotFound {
			first.node, first.others = n.Name, nodes[i+1:]
			break
		}
		first.lacksCopy = append(first.lacksCopy, n.Name)
	}
	return first, err
}

// restore makes a node restore the checkpoint next to its database. There is no time limit.
func (r *reseed) restore(ctx context.Context, n node) (answer *regionpb.PrepareReseedResponse, err error) {
	request := &regionpb.PrepareReseedRequest{From: r.From, Of: r.Of}
	if !r.At.IsZero() {
		request.AtUnixMs = r.At.UnixMilli()
	}
	err = r.client.Ask(ctx, client.Region, n.Endpoint, func(ctx context.Context, conn *client.Conn) (err error) {
		answer, err = conn.Region().PrepareReseed(ctx, request)
		if status.Code(err) == codes.NotFound {
			return exit.With(exit.NotFound, fmt.Errorf("%v: %s", n.Endpoint, status.Convert(err).Message()))
		}
		return err
	})
	return answer, err
}
