package edgewait

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	regionpb "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

// lookAtEdges asks the edges, and adds those that are not done or do not answer.
func (w *waiter) lookAtEdges(ctx context.Context, r *Result) error {
	done := map[string]bool{}
	questions := w.questions()
	replies := make([]*regionpb.AskEdgesResponse, len(questions))
	for i, q := range questions {
		reply, err := w.node.AskEdges(ctx, &regionpb.AskEdgesRequest{Question: q, IgnoredEdges: w.Ignored})
		if err != nil {
			return err
		}
		replies[i] = reply
		for _, a := range reply.GetAnswers() {
			switch {
			case a.GetDone():
				done[a.GetEdge()] = true
			case !a.GetUnconcerned():
				r.add(Reason{Edge: a.GetEdge(), Reason: cmp.Or(a.GetReason(), "it gives no reason")})
			}
		}
	}
	list, err := w.roster.current()
	if len(r.Pending) == 0 || !time.Now().Before(w.deadline) { // this may be the last look
		list, err = w.roster.final(ctx)
	}
	if err != nil {
		return err
	}
	r.NoRouter = list == nil
	for i, reply := range replies {
		w.addSilent(r, list, reply)
		confirmed := slices.ContainsFunc(reply.GetAnswers(), (*regionpb.EdgeAnswer).GetDone)
		if !confirmed && len(r.Pending) == 0 {
			r.add(Reason{Reason: fmt.Sprintf("no edge of this region answers for the app %s", questions[i].GetApp())})
		}
	}
	for _, p := range r.Pending {
		delete(done, p.Edge)
	}
	r.Edges = slices.AppendSeq(r.Edges, maps.Keys(done))
	slices.Sort(r.Edges)
	return nil
}

// addSilent adds the edges that should have answered. Without a router's list, those are the edges that
// have answered before, and any silent node may have others.
func (w *waiter) addSilent(r *Result, list *regionpb.ListEdgesResponse, reply *regionpb.AskEdgesResponse) {
	answered := map[string]bool{}
	for _, a := range reply.GetAnswers() {
		answered[a.GetEdge()] = true
	}
	maps.Copy(w.seen, answered)
	for _, e := range list.GetEdges() {
		if !answered[e.GetName()] && !slices.Contains(w.Ignored, e.GetName()) {
			r.add(Reason{Edge: e.GetName(), Reason: whySilent(e)})
		}
	}
	if list != nil {
		return
	}
	for _, name := range slices.Sorted(maps.Keys(w.seen)) {
		if !answered[name] {
			r.add(Reason{Edge: name, Reason: "its connection has ended"})
		}
	}
	for _, node := range reply.GetSilentNodes() {
		r.add(Reason{Node: node, Reason: "it does not ask its edges: it hangs"})
	}
}

func whySilent(e *regionpb.ListedEdge) string {
	if e.GetState() != alarm.Alive {
		return "it is down or cut off"
	}
	return "it is connected to no node that can ask it: it must reach the gRPC port of a node of its home"
}
