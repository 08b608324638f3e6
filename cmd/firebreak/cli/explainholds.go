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
	for _, h := range holds {
		if h.App != x.App && !slices.ContainsFunc(x.Machines, h.covers) {
			continue
		}
		what := fmt.Sprintf("its proxies get no changes of %s, because %s fell with %s in hand", h.subject(), trouble.JoinNames(h.Proxies), h.rowText())
		command := fleet.Command("canary", "deny", h.path())
		if h.Denied {
			what, command = "its proxies do not get the newest row of "+h.rowText()+", because an operator denied it", fleet.Command("canary", "list")
			what += ": " + command + " says more"
		} else {
			what += "; to let all other rows go on: " + command
		}
		x.Attention = append(x.Attention, trouble.Trouble{Kind: trouble.Held, Where: []string{x.Router}, SinceMS: h.Since, What: what, Commands: []string{command}})
	}
}

// covers reports whether the hold includes a machine of another app than its row's.
func (h hold) covers(m explainedMachine) bool {
	return m.Region == h.Region && (h.Scope == "region" || h.Scope == "worker" && m.Worker == h.Worker)
}
