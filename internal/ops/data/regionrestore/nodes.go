package regionrestore

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/firebreak-dev/firebreak/internal/client"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/ops/inspect/statussurvey"
	regionpb "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

// find returns the running nodes of a region: those that a router reaches, or the node that the user has
// named and its peers.
func find(ctx context.Context, c *client.Client, region string) (nodes []client.Endpoint, err error) {
	add := func(its, name, address string) {
		if its == region && name != address {
			nodes = append(nodes, client.Endpoint{Role: client.Region, Region: region, Name: name, Address: address})
		}
	}
	if c.HasNode() {
		var answer *regionpb.StatusResponse
		err = c.AskNode(ctx, client.Region, client.RegionStatus(&regionpb.StatusRequest{Nodes: true}, &answer))
		for _, n := range append(answer.GetNodes(), answer) {
			add(n.GetRegion(), n.GetNode(), n.GetGrpc())
		}
	} else {
		var roster []statussurvey.Entry
		roster, err = statussurvey.Roster(ctx, c)
		for _, e := range roster {
			if e.ID.Role == identity.Node && e.Answers {
				add(e.ID.Region, e.ID.Name, e.Address)
			}
		}
	}
	if err == nil && len(nodes) == 0 {
		err = exit.With(exit.Failed, fmt.Errorf(
			"found no running host of region %s, so nothing was changed. If one is running, add --node HOST:7401. "+
				"Otherwise start one, or first join a new one, with a token from: %s",
			region, fleet.Command("token", "create", "--region", region)))
	}
	return nodes, err
}

// tell sends a step to all nodes, and reports whether any of them knew of missing data.
func tell(ctx context.Context, c *client.Client, nodes []client.Endpoint, step regionpb.RecoverStep) (missing bool, _ error) {
	ctx, cancel := context.WithTimeout(ctx, c.Timeout())
	defer cancel()
	answers, errs := client.All(nodes, func(n client.Endpoint) (*regionpb.RecoverResponse, error) {
		return ask(ctx, c, n, &regionpb.RecoverRequest{Step: step})
	})
	return slices.ContainsFunc(answers, (*regionpb.RecoverResponse).GetMissing), errors.Join(errs...)
}

// ask calls one node, without a time limit.
func ask(ctx context.Context, c *client.Client, n client.Endpoint, request *regionpb.RecoverRequest) (answer *regionpb.RecoverResponse, err error) {
	err = c.Ask(ctx, client.Region, n, func(ctx context.Context, conn *client.Conn) (err error) {
		answer, err = conn.Region().Recover(ctx, request)
		return err
	})
	return answer, err
}
