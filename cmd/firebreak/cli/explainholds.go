package cli

import (
	"context"
	"fmt"
	"slices"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/trouble"
	routerpb "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
)

// holds returns the holds of the router. An older router has none.
func (w routerView) holds(ctx context.Context) ([]hold, error) {
	reply, err := routerpb.NewRouterServiceClient(w.conn).ListCanaries(ctx, &routerpb.ListCanariesRequest{})
	if status.Code(err) == codes.Unimplemented {
		return nil, nil
	}
	return fromHolds(reply.GetHolds()), err
}

// explainHolds adds the holds that keep changes of the app from the router's proxies. These
// may then route differently than the list of machines says.
func (x *explanation) explainHolds(holds []hold) {
	for i, h := range holds {
		sameWait := func(o hold) bool { return !o.Denied && o.subject() == h.subject() }
		if h.App != x.App && !slices.ContainsFunc(x.Machines, h.covers) || !h.Denied && slices.ContainsFunc(holds[:i], sameWait) {
			continue
		}
		what := fmt.Sprintf("changes of %s wait, because %s got %s and did not pass a check afterwards", h.subject(), trouble.JoinNames(h.Proxies), h.rowText())
		if h.Denied {
			what = "its proxies do not get the newest row of " + h.rowText() + ", because an operator denied it"
		} else if slices.ContainsFunc(holds[i+1:], sameWait) {
			what = fmt.Sprintf("changes of %s wait, because %s got some of them and did not pass a check afterwards", h.subject(), trouble.JoinNames(h.Proxies))
		}
		command := fleet.Command("canary", "list")
		x.Attention = append(x.Attention, trouble.Trouble{
			Kind: trouble.Held, Where: []string{x.Router}, SinceMS: h.Since, What: what + ": " + command + " says more", Commands: []string{command},
		})
	}
}

// covers reports whether the hold includes a machine of another app than its row's. Only
// older routers hold so much.
func (h hold) covers(m explainedMachine) bool {
	return m.Region == h.Region && (h.Scope == "region" || h.Scope == "worker" && m.Worker == h.Worker)
}
