package reseed

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/client"
	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/fleet/appreport"
	"github.com/firebreak-dev/firebreak/internal/fleet/appreport/wire"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
	globalpb "github.com/firebreak-dev/firebreak/proto/firebreak/global/v1"
	regionpb "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

// byHand is the remedy if a reseed is impossible.
const byHand = "see docs/runbooks/region-gone.md"

// node is a running node of the region.
type node struct {
	client.Endpoint
	generation appreport.Generation
	aside      appreport.Generation // of the database that it has put aside; zero if none
}

// find asks the global tier for the region's gateways, and the gateways for the region's nodes.
func find(ctx context.Context, c *client.Client, cfg Config) (*reseed, error) {
	current, gateways, err := lookUp(ctx, c, cfg.Region)
	if err != nil {
		return nil, err
	}
	if len(gateways) == 0 {
		return nil, exit.With(exit.Unanswered, fmt.Errorf(
			"no gateway of region %s has reported to the global nodes yet: start one, or try again in a few seconds",
			cfg.Region))
	}
	nodes, members := map[string]node{}, map[string]bool{}
	var errs []error
	for _, gateway := range gateways { // ask all gateways: after an incomplete reseed, they do not know each other
		answer, err := askGateway(ctx, c, gateway, c.Timeout()/time.Duration(len(gateways)))
		if err != nil {
			errs = append(errs, err)
			continue
		}
		for _, n := range append(answer.GetNodes(), answer) {
			at := client.Endpoint{Role: client.Region, Region: cfg.Region, Name: n.GetNode(), Address: n.GetGrpc()}
			nodes[at.Name] = node{at, wire.DecodeGeneration(n.GetGeneration()), wire.DecodeGeneration(n.GetPutAside())}
		}
		for _, m := range answer.GetMembers() {
			if m.GetState() != alarm.Expired {
				members[m.GetNode()] = true
			}
		}
	}
	if len(nodes) == 0 {
		return nil, exit.With(exit.Unanswered, fmt.Errorf(
			"%w\na reseed (restore) needs running nodes in the region: start them, or %s", errors.Join(errs...), byHand))
	}
	r := &reseed{Config: cfg, client: c, current: current}
	for _, name := range slices.Sorted(maps.Keys(nodes)) {
		r.nodes = append(r.nodes, nodes[name])
		delete(members, name)
	}
	r.away = slices.Sorted(maps.Keys(members))
	return r, nil
}

// askGateway returns the status of a gateway and of the nodes that it reaches.
func askGateway(
	ctx context.Context, c *client.Client, gateway client.Endpoint, limit time.Duration,
) (answer *regionpb.StatusResponse, err error) {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	err = c.Ask(ctx, client.Region, gateway, client.RegionStatus(&regionpb.StatusRequest{Nodes: true}, &answer))
	return answer, err
}

// lookUp asks the global tier for the generation and the gateways of a region. Just after a reseed
// there are no gateways.
func lookUp(
	ctx context.Context, c *client.Client, region string,
) (current appreport.Generation, gateways []client.Endpoint, err error) {
	ctx, cancel := context.WithTimeout(ctx, c.Timeout())
	defer cancel()
	globals, err := c.Globals(ctx)
	if err != nil {
		return current, nil, err
	}
	var regions []*globalpb.RegionInfo
	err = c.AskFirst(ctx, client.Global, globals, func(ctx context.Context, conn *client.Conn) error {
		answer, err := conn.Directory().ListRegions(ctx, &globalpb.ListRegionsRequest{})
		regions = answer.GetRegions()
		return err
	})
	if err != nil {
		return current, nil, fmt.Errorf("%w\na reseed needs a global node; without one, %s", err, byHand)
	}
	i := slices.IndexFunc(regions, func(r *globalpb.RegionInfo) bool { return r.GetRegion() == region })
	if i < 0 {
		return current, nil, exit.With(exit.NotFound,
			fmt.Errorf("region %q is not in the list of regions (firebreak region list)", region))
	}
	for _, g := range slices.Concat(regions[i].GetRecord().GetGateways(), regions[i].GetConflicting()) {
		at := client.Endpoint{Role: client.Region, Region: region, Name: g.GetNode(), Address: g.GetAddress()}
		gateways = append(gateways, at)
	}
	return wire.DecodeGeneration(regions[i].GetGeneration()), gateways, nil
}
