package cli

import (
	"context"
	"fmt"
	"strings"

	"google.golang.org/grpc"

	"github.com/firebreak-dev/firebreak/internal/host/exit"
	routerpb "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
)

// regionGateways is a region with the endpoints of its gateways.
type regionGateways struct {
	name      string
	endpoints []endpoint
	ageMS     int64 // since the region last answered; zero if it is covered
}

// silentRegion is a region whose gateways do not answer.
type silentRegion struct {
	Region string `json:"region"`
	AgeMS  int64  `json:"age_ms"` // since the region last answered; zero if unknown
}

// warnSilent prints a note for each silent region. It returns an error with the
// exit code for a partial answer, or nil if there are none.
func (e *env) warnSilent(all []silentRegion) error {
	var names []string
	for _, r := range all {
		names = append(names, r.Region)
		e.note("region %s is silent%s: what it has is not in this answer", r.Region, sinceText(r.AgeMS))
	}
	if len(names) == 0 {
		return nil
	}
	return exit.With(exit.Partial, fmt.Errorf("the answer is partial: region %s is silent", strings.Join(names, ", ")))
}

// askRegions returns the regions that a router knows. It uses the first router
// that answers.
func (e *env) askRegions(ctx context.Context) ([]*routerpb.RegionInfo, *dialer, error) {
	endpoints, d, err := e.target.routersToAsk()
	if err != nil {
		return nil, nil, err
	}
	var out []*routerpb.RegionInfo
	err = e.askFirst(ctx, "router", endpoints, d, func(ctx context.Context, conn *grpc.ClientConn, _ endpoint) error {
		r, err := routerpb.NewRouterServiceClient(conn).ListRegions(ctx, &routerpb.ListRegionsRequest{})
		out = r.GetRegions()
		return err
	})
	return out, d, err
}

// gateways returns the gateways of every region that a router knows.
func (e *env) gateways(ctx context.Context) ([]regionGateways, *dialer, error) {
	regions, d, err := e.askRegions(ctx)
	var out []regionGateways
	for _, r := range regions {
		one := regionGateways{name: r.GetRegion()}
		if c := oneCoverage(r.GetCoverage()); !c.covered() {
			one.ageMS = max(0, c.AgeMS)
		}
		for _, address := range r.GetGateways() {
			one.endpoints = append(one.endpoints, endpoint{role: "region", region: one.name, address: address})
		}
		out = append(out, one)
	}
	return out, d, err
}
