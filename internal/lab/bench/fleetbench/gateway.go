package fleetbench

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"
	"google.golang.org/grpc"

	"github.com/firebreak-dev/firebreak/internal/dev/devfleet"
	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/appreport"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/host/timing/backoff"
	"github.com/firebreak-dev/firebreak/internal/lab/bench"
	"github.com/firebreak-dev/firebreak/internal/serve/rpc"
	clusterv1 "github.com/firebreak-dev/firebreak/proto/firebreak/cluster/v1"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	"github.com/firebreak-dev/firebreak/region/report/reporter"
	regionwatch "github.com/firebreak-dev/firebreak/region/watch"
)

// playedGateway is a region that has apps but no database. It reports them with the reporter of
// real gateways, and answers only a router's watch and its requests for the status. It
// implements reporter.View. Safe for concurrent use.
type playedGateway struct {
	regionv1.UnimplementedRegionServiceServer
	node    devfleet.Node
	address string

	mu      sync.Mutex        // guards the fields below
	counts  map[fleet.App]int // replaced, never modified
	changed chan struct{}
}

// playGateway reports counts in the name of a node that does not run, until r.Release.
func playGateway(ctx context.Context, r *bench.Run, f processes, node devfleet.Node, counts map[fleet.App]int) (*playedGateway, error) {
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
		Fleet: devfleet.FleetName, Region: node.Region, Node: node.Name, Generation: f.Plan().Generations[node.Region],
		Globals: f.Plan().Addresses(devfleet.Global), View: g,
		Dial: func(addr string) (*grpc.ClientConn, error) {
			return rpc.Dial(addr, id, identity.HasRole(devfleet.FleetName, identity.Global))
		},
	})
	if err != nil {
		return nil, errors.Join(err, listener.Close())
	}
	server := rpc.NewServer(rpc.ServerConfig{Identity: id, Fleet: devfleet.FleetName})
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

// add gives the region an app with one machine, and returns the number of apps.
func (g *playedGateway) add(app fleet.App) int {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.counts = maps.Clone(g.counts)
	g.counts[app] = 1
	close(g.changed)
	g.changed = make(chan struct{})
	return len(g.counts)
}

func (g *playedGateway) Status(context.Context, *regionv1.StatusRequest) (*regionv1.StatusResponse, error) {
	return &regionv1.StatusResponse{Fleet: devfleet.FleetName, Region: string(g.node.Region), Node: string(g.node.Name), Fit: true}, nil
}

// Watch lists one machine for each app that the router asks for, and never a change.
func (g *playedGateway) Watch(stream regionv1.RegionService_WatchServer) error {
	var sending sync.Mutex // a stream takes one message at a time
	send := func(messages ...*regionv1.WatchResponse) (err error) {
		sending.Lock()
		defer sending.Unlock()
		for _, m := range messages {
			err = cmp.Or(err, stream.Send(m))
		}
		return err
	}
	status := &regionv1.WatchResponse{Event: &regionv1.WatchResponse_Status{Status: &regionv1.WatchStatus{
		Coverage: &clusterv1.Coverage{State: clusterv1.CoverageState_COVERAGE_STATE_LIVE}, MaxInterests: regionwatch.MaxInterests,
	}}}
	ctx, cancel := context.WithCancel(stream.Context())
	var statuses sync.WaitGroup
	defer statuses.Wait()
	defer cancel()
	err := send(status)
	statuses.Go(func() {
		for backoff.Wait(ctx, 5*time.Second) == nil {
			_ = send(status) // Recv reports the end of the stream
		}
	})
	for err == nil {
		var req *regionv1.WatchRequest
		if req, err = stream.Recv(); req.GetAdd() != nil {
			err = send(g.list(req.GetAdd())...)
		}
	}
	return err
}

// list returns the snapshot of an app.
func (g *playedGateway) list(add *regionv1.WatchInterest) []*regionv1.WatchResponse {
	id := add.GetId()
	m := machineOf(add.GetApp(), fmt.Sprint(g.node.Region, "-", id), int64(id))
	m.Worker, m.Epoch, m.Current, m.Routable = string(g.node.Name), 1, true, true
	at := regionwatch.Position{Feed: store.Position{Node: record.Node(g.node.Name), Sequence: 1}}
	return []*regionv1.WatchResponse{
		{Interest: id, Event: &regionv1.WatchResponse_Snapshot{Snapshot: &regionv1.WatchSnapshot{}}},
		{Interest: id, Event: &regionv1.WatchResponse_Machine{Machine: m}},
		{Interest: id, Event: &regionv1.WatchResponse_Synced{Synced: &regionv1.WatchSynced{}}, Position: at.Encode()},
	}
}

func (g *playedGateway) Counts() (map[fleet.App]int, <-chan struct{}) {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.counts, g.changed
}

func (g *playedGateway) Gateways() []appreport.Gateway {
	return []appreport.Gateway{{Node: g.node.Name, Address: g.address}}
}

func (g *playedGateway) Candidates() []fleet.Worker       { return []fleet.Worker{g.node.Name} }
func (*playedGateway) Fit() bool                          { return true }
func (*playedGateway) Withheld() uint64                   { return 0 }
func (*playedGateway) WaitCaughtUp(context.Context) error { return nil }

func (*playedGateway) PeerLocalities() []string { return nil }
