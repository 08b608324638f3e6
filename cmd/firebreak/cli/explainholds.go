package cli

import (
	"cmp"
	"context"
	"slices"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/firebreak-dev/firebreak/internal/client"
	"github.com/firebreak-dev/firebreak/internal/fleet/trouble"
	routerpb "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
)

// askHolds returns the holds of the router. An older router has none.
func askHolds(ctx context.Context, conn *client.Conn) ([]hold, error) {
	reply, err := conn.Router().ListCanaries(ctx, &routerpb.ListCanariesRequest{})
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
		if !x.affectedBy(h) || !h.Denied && slices.ContainsFunc(holds[:i], sameWait) {
			continue
		}
		cause, args := trouble.AppChangesWait, trouble.Args{"subject": h.subject(), "proxies": cmp.Or(trouble.JoinNames(h.Proxies), "proxies"), "rows": h.rowText()}
		if h.Denied {
			cause, args = trouble.MachineDenied, trouble.Args{"row": h.rowText()}
		} else if slices.ContainsFunc(holds[i+1:], sameWait) {
			args["rows"] = "some of them"
		}
		t := trouble.New(cause, []string{x.Router}, args)
		t.SinceMS = h.Since
		x.Attention = append(x.Attention, t)
	}
}

// affectedBy reports whether a hold keeps changes of the app back.
func (x *explanation) affectedBy(h hold) bool {
	return h.App == x.App || slices.ContainsFunc(x.Machines, h.covers)
}

// covers reports whether the hold includes a machine of another app than its row's. Only
// older routers hold so much.
func (h hold) covers(m explainedMachine) bool {
	return m.Region == h.Region && (h.Scope == "region" || h.Scope == "worker" && m.Worker == h.Worker)
}
