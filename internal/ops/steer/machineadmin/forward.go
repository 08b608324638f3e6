package machineadmin

import (
	"context"
	"fmt"
	"slices"

	"github.com/firebreak-dev/firebreak/internal/client"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/claim"
	regionpb "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

// OwnCopy returns the row of a machine on a node's own worker, or the zero Row.
func OwnCopy(ctx context.Context, n regionpb.RegionServiceClient, id string) (claim.Row, error) {
	machines, s, err := askClaims(ctx, n, id)
	for _, m := range machines {
		if m.GetWorker() == s.GetNode() {
			return claim.RowOf(fleet.Region(s.GetRegion()), m), nil
		}
	}
	return claim.Row{}, err
}

// Forwarded is the result of Forward.
type Forwarded struct {
	Replaced []string // region/worker of the older copies that get no more traffic
	Gaps     []error  // one for each region in which an older copy may still get traffic
}

// Forward tells the other regions that a started copy has taken their machine over. It leaves out copies
// of other apps, those whose epoch is not lower, and those that their workers have handed over.
func Forward(ctx context.Context, c *client.Client, own claim.Row) (out Forwarded) {
	routers := c.Around()
	regions, err := routers.Gateways(ctx)
	if err != nil {
		return Forwarded{Gaps: []error{fmt.Errorf("cannot find the old region: %w", client.PlainError(err))}}
	}
	regions = slices.DeleteFunc(regions, func(r client.Gateways) bool { return r.Region == string(own.Location.Region) })
	ctx, cancel := context.WithTimeout(ctx, c.Timeout())
	defer cancel()
	replaced, errs := client.AskRegions(ctx, routers, regions, func(ctx context.Context, conn *client.Conn) ([]string, error) {
		return forwardAt(ctx, conn.Region(), own)
	})
	out.Replaced = slices.Concat(replaced...)
	for i, err := range errs {
		if err != nil {
			out.Gaps = append(out.Gaps, fmt.Errorf("cannot tell region %s: %w", regions[i].Region, client.PlainError(err)))
		}
	}
	return out
}

// forwardAt does the work of Forward at one node.
func forwardAt(ctx context.Context, n node, own claim.Row) (replaced []string, err error) {
	machines, s, err := askClaims(ctx, n, string(own.ID))
	if err != nil {
		return nil, err
	}
	for _, m := range machines {
		old := claim.RowOf(fleet.Region(s.GetRegion()), m)
		if m.GetCurrent() && old.App == own.App && old.Epoch < own.Epoch && !own.Hides(old) {
			replaced = append(replaced, old.Location.String())
		}
	}
	if len(replaced) == 0 {
		return nil, nil
	}
	_, err = n.Move(ctx, &regionpb.MoveRequest{Id: string(own.ID), To: own.Location.String(), StartedEpoch: own.Epoch})
	if err != nil {
		return nil, err
	}
	return replaced, nil
}
