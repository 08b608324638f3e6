package edgewait

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/host/timing/backoff"
	regionpb "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

// lookAtEdges asks the edges, and adds those that are not done or do not answer.
func (w *waiter) lookAtEdges(ctx context.Context, r *Result) error {
	if err := w.list(ctx); err != nil {
		return err
	}
	r.NoRouter = w.noRouter
	done := map[string]bool{}
	for _, q := range w.questions() {
		reply, err := w.node.AskEdges(ctx, &regionpb.AskEdgesRequest{Question: q, IgnoredEdges: w.Ignored})
		if err != nil {
			return err
		}
		answered := map[string]bool{}
		confirmed := false
		for _, a := range reply.GetAnswers() {
			answered[a.GetEdge()] = true
			switch {
			case a.GetDone():
				done[a.GetEdge()] = true
				confirmed = true
			case !a.GetUnconcerned():
				r.add(Reason{Edge: a.GetEdge(), Reason: cmp.Or(a.GetReason(), "it gives no reason")})
			}
		}
		w.addSilent(r, answered, reply.GetSilentNodes())
		if !confirmed && len(r.Pending) == 0 {
			r.add(Reason{Reason: fmt.Sprintf("no edge of this region answers for the app %s", q.GetApp())})
		}
	}
	for _, p := range r.Pending {
		delete(done, p.Edge)
	}
	r.Edges = slices.AppendSeq(r.Edges, maps.Keys(done))
	slices.Sort(r.Edges)
	return nil
}

// list gets the router's list of edges from time to time. If no router has answered the first
// few requests, it does not delay the looks again.
func (w *waiter) list(ctx context.Context) error {
	if w.noRouter || time.Since(w.listedAt) < listEvery {
		return nil
	}
	reply, err := w.node.ListEdges(ctx, &regionpb.ListEdgesRequest{})
	for range listRetries {
		if status.Code(err) != codes.Unavailable || !w.listedAt.IsZero() || backoff.Wait(ctx, time.Second) != nil {
			break
		}
		reply, err = w.node.ListEdges(ctx, &regionpb.ListEdgesRequest{})
	}
	switch {
	case status.Code(err) == codes.Unavailable:
		w.noRouter = w.listedAt.IsZero()
	case err != nil:
		return err
	default:
		w.listed = reply.GetEdges()
	}
	w.listedAt = time.Now()
	return nil
}

// addSilent adds the edges that should have answered. Without a router's list, those are the edges that
// have answered before, and any silent node may have others.
func (w *waiter) addSilent(r *Result, answered map[string]bool, silentNodes []string) {
	for _, e := range w.listed {
		if !answered[e.GetName()] && !slices.Contains(w.Ignored, e.GetName()) {
			r.add(Reason{Edge: e.GetName(), Reason: whySilent(e)})
		}
	}
	if !w.noRouter {
		return
	}
	maps.Copy(w.seen, answered)
	for _, name := range slices.Sorted(maps.Keys(w.seen)) {
		if !answered[name] {
			r.add(Reason{Edge: name, Reason: "its connection has ended"})
		}
	}
	for _, node := range silentNodes {
		r.add(Reason{Node: node, Reason: "it does not ask its edges: it hangs"})
	}
}

func whySilent(e *regionpb.ListedEdge) string {
	if e.GetState() != alarm.Alive {
		return "it is down or cut off"
	}
	return "it is connected to no node that can ask it: it must reach the gRPC port of a node of its home"
}
