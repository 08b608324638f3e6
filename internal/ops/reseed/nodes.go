package cli

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/client"
	"github.com/firebreak-dev/firebreak/internal/fleet/presence"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
	globalpb "github.com/firebreak-dev/firebreak/proto/firebreak/global/v1"
	regionpb "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

type reseedNode struct {
	client.Endpoint
	generation presence.Generation
	aside      presence.Generation // of the database that it has put aside; zero if none
}

func (r *reseed) sorted() (out []reseedNode) {
	for _, name := range slices.Sorted(maps.Keys(r.nodes)) {
		out = append(out, r.nodes[name])
	}
	return out
}

// findNodes asks the global tier for the region's gateways, and the gateways
// for the region's nodes.
func (r *reseed) findNodes(ctx context.Context) error {
	gateways, err := r.gateways(ctx)
	if err != nil {
		return err
	}
	if len(gateways) == 0 {
		return exit.With(exit.Unanswered, fmt.Errorf("no gateway of region %s has reported to the global nodes yet: start one, or try again in a few seconds", r.region))
	}
	r.nodes, r.missing = map[string]reseedNode{}, map[string]bool{}
	var errs []error
	for _, g := range gateways { // ask all gateways: after an incomplete reseed, they do not know each other
		limit := r.e.client.Timeout() / time.Duration(len(gateways))
		asking, cancel := context.WithTimeout(ctx, limit)
		errs = append(errs, r.e.client.Ask(asking, client.Region, g, func(ctx context.Context, conn *client.Conn) error {
			s, err := conn.Region().Status(ctx, &regionpb.StatusRequest{Nodes: true})
			if err != nil {
				return err
			}
			for _, n := range append(s.GetNodes(), s) {
				g, aside := n.GetGeneration(), n.GetPutAside()
				r.nodes[n.GetNode()] = reseedNode{
					client.Endpoint{Role: "region", Region: r.region, Name: n.GetNode(), Address: n.GetGrpc()},
					presence.Generation{Number: g.GetNumber(), Bits: g.GetBits()}, presence.Generation{Number: aside.GetNumber(), Bits: aside.GetBits()},
				}
			}
			for _, m := range s.GetMembers() {
				r.missing[m.GetNode()] = true
			}
			return nil
		}))
		cancel()
	}
	maps.DeleteFunc(r.missing, func(name string, _ bool) bool { return r.nodes[name].Name != "" })
	if len(r.nodes) == 0 {
		return exit.With(exit.Unanswered, fmt.Errorf("%w\na reseed is done by the region's running nodes: start them, or restore by hand: docs/runbooks/region-gone.md#restore-a-copy", errors.Join(errs...)))
	}
	return nil
}

// gateways asks the global tier for the region's gateways, and sets r.current. Just after a
// reseed there are none.
func (r *reseed) gateways(ctx context.Context) (out []client.Endpoint, err error) {
	ctx, cancel := context.WithTimeout(ctx, r.e.client.Timeout())
	defer cancel()
	endpoints, err := r.e.client.Globals(ctx)
	if err != nil {
		return nil, err
	}
	listed := false
	err = r.e.client.AskFirst(ctx, client.Global, endpoints, func(ctx context.Context, conn *client.Conn) error {
		all, err := conn.Directory().ListRegions(ctx, &globalpb.ListRegionsRequest{})
		for _, i := range all.GetRegions() {
			if i.GetRegion() != r.region {
				continue
			}
			listed, r.current = true, presence.Generation{Number: i.GetGeneration().GetNumber(), Bits: i.GetGeneration().GetBits()}
			for _, g := range i.GetRecord().GetGateways() {
				out = append(out, client.Endpoint{Role: "region", Region: r.region, Name: g.GetNode(), Address: g.GetAddress()})
			}
		}
		return err
	})
	switch {
	case err != nil:
		return nil, fmt.Errorf("%w\na reseed is told to a global node; without one, restore by hand: docs/runbooks/region-gone.md#restore-a-copy", err)
	case !listed:
		return nil, exit.With(exit.NotFound, fmt.Errorf("region %q is not in the list of regions (firebreak region list)", r.region))
	}
	return out, nil
}

// callNode calls do with a connection to a node. There is no time limit for the
// call.
func (r *reseed) callNode(ctx context.Context, n reseedNode, do func(context.Context, regionpb.RegionServiceClient) error) error {
	return r.e.client.Ask(ctx, client.Region, n.Endpoint, func(ctx context.Context, conn *client.Conn) error {
		return do(ctx, conn.Region())
	})
}
