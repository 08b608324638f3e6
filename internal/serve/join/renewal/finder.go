package renewal

import (
	"context"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/host/network"
	"github.com/firebreak-dev/firebreak/internal/host/timing/backoff"
	"github.com/firebreak-dev/firebreak/internal/host/timing/beat"
	"github.com/firebreak-dev/firebreak/internal/host/timing/timescale"
	issuerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/issuer/v1"
)

const (
	findEvery  = 2 * time.Second  // between two looks at the neighbours; most send nothing
	findPause  = 30 * time.Second // at most, between two calls to the same neighbours
	findWithin = 5 * time.Second  // for one call
	maxAsked   = 3                // neighbours at a time
	maxTold    = 64               // likewise
	maxHints   = 5                // from one call
)

// Neighbours are the processes that exchange the addresses of the global nodes with this one. Each
// function returns gRPC addresses of routers or region nodes, and may be nil.
type Neighbours struct {
	Ask  func() []string // are asked while this process follows no global node
	Tell func() []string // may have lost the global nodes, and are told while this process follows one
}

// finder implements issuerv1.FinderServiceServer, and calls that service. Safe for concurrent use.
type finder struct {
	issuerv1.UnimplementedFinderServiceServer
	cfg     Config
	current addressList // the global nodes, as the followed one lists them; empty if none is followed
	hints   addressList // from the latest neighbour
}

// GetGlobals implements issuerv1.FinderServiceServer.
func (f *finder) GetGlobals(context.Context, *issuerv1.GetGlobalsRequest) (*issuerv1.GetGlobalsResponse, error) {
	globals, _ := f.current.get()
	return &issuerv1.GetGlobalsResponse{Globals: globals}, nil
}

// SuggestGlobals implements issuerv1.FinderServiceServer.
func (f *finder) SuggestGlobals(_ context.Context, in *issuerv1.SuggestGlobalsRequest) (*issuerv1.SuggestGlobalsResponse, error) {
	f.setHints(in.GetGlobals())
	return &issuerv1.SuggestGlobalsResponse{}, nil
}

func (f *finder) setHints(globals []string) {
	if list := sample(dialable(globals), maxHints); len(list) > 0 {
		f.hints.set(list)
	}
}

// takeHints returns further addresses at which a global node may answer. Those of a neighbour are
// returned only once.
func (f *finder) takeHints() []string {
	hints, _ := f.hints.get()
	f.hints.set(nil)
	if f.cfg.LocalGlobal != nil {
		hints = network.Distinct(hints, []string{f.cfg.LocalGlobal()})
	}
	return network.Distinct(hints, ReadGiven(f.cfg.Identity.Files()).Globals)
}

// run calls the neighbours until ctx ends. It backs off until there is a new one.
func (f *finder) run(ctx context.Context, n Neighbours) {
	wait := backoff.New(backoff.Config{Base: findEvery, Max: timescale.Of(findPause)}, rand.Uint64())
	var before []string
	var next time.Time
	for backoff.Wait(ctx, beat.Until(findEvery)) == nil {
		globals, _ := f.current.get()
		due, limit := n.due(len(globals) > 0)
		if len(network.Without(due, before...)) > 0 {
			wait.Reset()
			next = time.Time{}
		}
		before = due
		if time.Now().Before(next) {
			continue
		}
		var calls sync.WaitGroup
		for _, address := range sample(due, limit) {
			calls.Go(func() { f.call(ctx, address, globals) })
		}
		calls.Wait()
		next = time.Now().Add(wait.Next())
	}
}

// due returns the neighbours to call, and how many of them at a time.
func (n Neighbours) due(following bool) (addresses []string, limit int) {
	switch {
	case following && n.Tell != nil:
		return n.Tell(), maxTold
	case !following && n.Ask != nil:
		return n.Ask(), maxAsked
	}
	return nil, 0
}

// call tells a neighbour the global nodes, or asks for them if globals is empty. Errors are
// expected: the neighbour may be down, or lack the service.
func (f *finder) call(ctx context.Context, address string, globals []string) {
	if backoff.Wait(ctx, rand.N(findEvery/2)) != nil { // all hosts share the beat
		return
	}
	conn, err := f.cfg.dial(address, identity.Router, identity.Node, identity.Gateway)
	if err != nil {
		return
	}
	defer func() { _ = conn.Close() }()
	ctx, cancel := context.WithTimeout(ctx, findWithin)
	defer cancel()
	neighbour := issuerv1.NewFinderServiceClient(conn)
	if len(globals) > 0 {
		_, _ = neighbour.SuggestGlobals(ctx, &issuerv1.SuggestGlobalsRequest{Globals: globals})
		return
	}
	answer, _ := neighbour.GetGlobals(ctx, &issuerv1.GetGlobalsRequest{})
	f.setHints(answer.GetGlobals())
}

// sample returns at most n random addresses of a list.
func sample(list []string, n int) []string {
	list = network.Shuffled(list)
	return list[:min(len(list), n)]
}
