package revocation

import (
	"context"
	"slices"

	"github.com/firebreak-dev/firebreak/internal/host/network"
	issuerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/issuer/v1"
)

const (
	maxAsked   = 3 // neighbours in one round
	maxGlobals = 32
	maxAddress = 260 // bytes
)

// GetGlobals implements issuerv1.FinderServiceServer.
func (f *Follower) GetGlobals(context.Context, *issuerv1.GetGlobalsRequest) (*issuerv1.GetGlobalsResponse, error) {
	if !f.cfg.Identity.Facts("").GetFollowsRevocations() {
		return &issuerv1.GetGlobalsResponse{}, nil
	}
	return &issuerv1.GetGlobalsResponse{Globals: f.state.Load().Globals}, nil
}

// askNeighbours returns the global nodes that some neighbours name. It asks several, because one may be stolen.
func (f *Follower) askNeighbours(ctx context.Context, neighbours func() []string) (globals []string) {
	if neighbours == nil {
		return nil
	}
	all := network.Shuffled(neighbours())
	for _, address := range all[:min(len(all), maxAsked)] {
		globals = network.Distinct(globals, f.ask(ctx, address))
	}
	return globals
}

// ask returns nothing if the neighbour is down, or lacks the service.
func (f *Follower) ask(ctx context.Context, address string) []string {
	neighbour := peer{address: address}
	conn, err := f.connect(neighbour)
	if err != nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, answerWithin)
	defer cancel()
	answer, err := issuerv1.NewFinderServiceClient(conn).GetGlobals(ctx, &issuerv1.GetGlobalsRequest{})
	f.release(neighbour, conn, err)
	return bounded(answer.GetGlobals())
}

// bounded returns the addresses of a list that are within the limits.
func bounded(list []string) []string {
	list = slices.Clone(list[:min(len(list), maxGlobals)])
	return slices.DeleteFunc(list, func(address string) bool { return len(address) > maxAddress })
}
