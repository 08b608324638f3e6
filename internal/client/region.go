package client

import (
	"context"
	"errors"

	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
	clusterpb "github.com/firebreak-dev/firebreak/proto/firebreak/cluster/v1"
	routerpb "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
	"github.com/firebreak-dev/firebreak/router/monitor/overview"
)

// ErrNoRegions is the error for an answer that covers no region at all.
var ErrNoRegions = exit.With(exit.Unanswered, errors.New("the router does not know any region yet"))

// AnswerError returns an error with the exit code for an answer: 4 if the answer is incomplete, 3 if
// it is complete and nothing was found. Otherwise it returns nil.
func AnswerError(found, complete bool) error {
	switch {
	case !complete:
		return exit.With(exit.Partial,
			errors.New("the answer is partial: a region's data is missing or stale, or the list of regions may be out of date"))
	case !found:
		return exit.With(exit.NotFound, errors.New("not found in any region"))
	}
	return nil
}

// Gateways is a region with its gateways.
type Gateways struct {
	Region    string
	Endpoints []Endpoint
	AgeMS     int64 // since the region last answered the router; zero if it is covered
}

// Regions returns the regions that the first router to answer knows.
func (c *Client) Regions(ctx context.Context) (regions []*routerpb.RegionInfo, err error) {
	err = c.AskRouter(ctx, func(ctx context.Context, conn *Conn) error {
		reply, err := conn.Router().ListRegions(ctx, &routerpb.ListRegionsRequest{})
		regions = reply.GetRegions()
		return err
	})
	return regions, err
}

// Gateways returns the gateways of every region that a router knows.
func (c *Client) Gateways(ctx context.Context) ([]Gateways, error) {
	regions, err := c.Regions(ctx)
	var out []Gateways
	for _, r := range regions {
		out = append(out, GatewaysOf(r))
	}
	return out, err
}

// GatewaysOf returns the gateways of a region that a router has listed.
func GatewaysOf(r *routerpb.RegionInfo) Gateways {
	one := Gateways{Region: r.GetRegion()}
	switch r.GetCoverage().GetState() {
	case clusterpb.CoverageState_COVERAGE_STATE_LIVE, clusterpb.CoverageState_COVERAGE_STATE_PRUNED:
	default:
		one.AgeMS = max(0, r.GetCoverage().GetAgeMs())
	}
	for _, address := range r.GetGateways() {
		one.Endpoints = append(one.Endpoints, Endpoint{Role: Region, Region: one.Region, Address: address})
	}
	return one
}

// AskRegions runs fetch at the first gateway that answers in each region. It returns what [All] does.
func AskRegions[R any](ctx context.Context, c *Client, regions []Gateways, fetch func(context.Context, *Conn) (R, error)) ([]R, []error) {
	return All(regions, func(r Gateways) (result R, err error) {
		err = c.AskFirst(ctx, Region, r.Endpoints, Into(&result, fetch))
		return result, err
	})
}

// Globals returns the global node that the user has named, or the global nodes that a router knows,
// or those of the dev fleet. Of a router's, the revoked are left out, and those that answer it
// come first.
func (c *Client) Globals(ctx context.Context) (globals []Endpoint, err error) {
	if !c.HasRouter() {
		return c.Nodes(Global)
	}
	var fleet overview.Fleet
	err = c.AskRouter(ctx, View("fleet", &fleet))
	var silent []Endpoint
	for _, n := range fleet.Nodes {
		switch at := (Endpoint{Role: Global, Name: n.Name, Address: n.GRPC}); {
		case n.Role != Global || n.GRPC == "" || n.Revoked:
		case n.State == alarm.Alive:
			globals = append(globals, at)
		default:
			silent = append(silent, at)
		}
	}
	return append(globals, silent...), err
}
