package fleetbench

import (
	"context"
	"errors"
	"maps"
	"net"
	"sync"

	"golang.org/x/sync/errgroup"
	"google.golang.org/grpc"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/presence"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/lab"
	"github.com/firebreak-dev/firebreak/internal/lab/bench"
	"github.com/firebreak-dev/firebreak/internal/serve/rpc"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	"github.com/firebreak-dev/firebreak/region/report/reporter"
)

// playedGateway is a region that has apps but no database. It reports them with the reporter of
// real gateways, and answers only a router's requests for its status. It implements reporter.View. Safe for concurrent use.
type playedGateway struct {
	regionv1.UnimplementedRegionServiceServer
	node    lab.Node
	address string

	mu      sync.Mutex        // guards the fields below
	counts  map[fleet.App]int // replaced, never modified
	changed chan struct{}
}

// playGateway reports counts in the name of a node that does not run, until r.Release.
func playGateway(ctx context.Context, r *bench.Run, f processes, node lab.Node, counts map[fleet.App]int) (*playedGateway, error) {
	id, err := f.Issue(node.ID())
	if err != nil {
		return nil, err
	}
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return nil, err
	}
	g := &playedGateway{node: node, address: listener.Addr().String(), counts: counts, changed: make(chan struct{})}
	rep, err := reporter.New(reporter.Config{
		Fleet: lab.FleetName, Region: node.Region, Node: node.Name, Generation: f.Plan().Generations[node.Region],
		Globals: f.Plan().Addresses(lab.Global), View: g,
		Dial: func(addr string) (*grpc.ClientConn, error) {
			return rpc.Dial(addr, id, identity.HasRole(lab.FleetName, identity.Global))
		},
	})
	if err != nil {
		return nil, errors.Join(err, listener.Close())
	}
	server := rpc.NewServer(rpc.ServerConfig{Identity: id, Fleet: lab.FleetName})
	regionv1.RegisterRegionServiceServer(server, g)
	runUntilRelease(ctx, r, rep.Run, func(ctx context.Context) error { return rpc.Serve(ctx, server, listener) })
	return g, nil
}

// runUntilRelease calls each function in a goroutine of its own. r.Release ends them all at once.
func runUntilRelease(ctx context.Context, r *bench.Run, all ...func(context.Context) error) {
	ctx, cancel := context.WithCancel(ctx)
	g, ctx := errgroup.WithContext(ctx)
	for _, run := range all {
		g.Go(func() error { return run(ctx) })
	}
	r.Cleanup(func() error {
		cancel()
		return g.Wait()
	})
}

// add gives the region an app with one machine.
func (g *playedGateway) add(app fleet.App) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.counts = maps.Clone(g.counts)
	g.counts[app] = 1
	close(g.changed)
	g.changed = make(chan struct{})
}

func (g *playedGateway) Status(context.Context, *regionv1.StatusRequest) (*regionv1.StatusResponse, error) {
	return &regionv1.StatusResponse{Fleet: lab.FleetName, Region: string(g.node.Region), Node: string(g.node.Name), Fit: true}, nil
}

func (g *playedGateway) Counts() (map[fleet.App]int, <-chan struct{}) {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.counts, g.changed
}

func (g *playedGateway) Gateways() []presence.Gateway {
	return []presence.Gateway{{Node: g.node.Name, Address: g.address}}
}

func (g *playedGateway) Candidates() []fleet.Worker       { return []fleet.Worker{g.node.Name} }
func (*playedGateway) Fit() bool                          { return true }
func (*playedGateway) Withheld() uint64                   { return 0 }
func (*playedGateway) WaitCaughtUp(context.Context) error { return nil }
