//go:build idle

package kubecluster

import (
	"context"
	"fmt"
	"maps"
	"net"
	"slices"
	"sync"
	"time"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	endpointv3 "github.com/envoyproxy/go-control-plane/envoy/config/endpoint/v3"
	discoveryv3 "github.com/envoyproxy/go-control-plane/envoy/service/discovery/v3"
	"github.com/google/go-cmp/cmp"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/firebreak-dev/firebreak/internal/testkit/harness"
)

// endpoints has the sorted addresses of each app that has any.
type endpoints map[string][]string

func (e endpoints) add(app, ip string, port int) {
	address := fmt.Sprint(ip, ":", port)
	if i, found := slices.BinarySearch(e[app], address); !found {
		e[app] = slices.Insert(e[app], i, address)
	}
}

func (e endpoints) check(want endpoints) error {
	if maps.EqualFunc(e, want, slices.Equal) {
		return nil
	}
	return fmt.Errorf("endpoints (-want +got):\n%.2000s", cmp.Diff(want, e))
}

// pools follows an edge by xDS. Unlike a proxy's file, xDS also shows states that last only a moment.
// Backups count like other endpoints. Safe for concurrent use.
type pools struct {
	edge    string
	changed chan struct{} // capacity 1

	mu       sync.Mutex
	now      endpoints
	received time.Time       // of the last message that changed something
	ever     map[string]bool // all addresses so far
}

// followPools follows some apps until the test ends.
func (w *world) followPools(edge *host, apps ...string) *pools {
	conn, err := grpc.NewClient("passthrough:127.0.0.1:7701", grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithContextDialer(func(ctx context.Context, address string) (net.Conn, error) { return edge.Dial(ctx, "tcp", address) }))
	harness.Check(w.t, err)
	p := &pools{edge: edge.Name, changed: make(chan struct{}, 1), now: endpoints{}, ever: map[string]bool{}}
	var following sync.WaitGroup
	following.Go(func() {
		defer conn.Close()
		if err := p.follow(w.t.Context(), conn, apps); w.t.Context().Err() == nil {
			w.t.Errorf("xDS of %s: %v", edge.Name, err)
		}
	})
	w.t.Cleanup(following.Wait)
	return p
}

func (p *pools) follow(ctx context.Context, conn *grpc.ClientConn, apps []string) error {
	stream, err := discoveryv3.NewAggregatedDiscoveryServiceClient(conn).StreamAggregatedResources(ctx)
	if err != nil {
		return err
	}
	var last *discoveryv3.DiscoveryResponse
	for {
		err := stream.Send(&discoveryv3.DiscoveryRequest{
			Node: &corev3.Node{Id: "test", UserAgentName: "envoy"}, ResourceNames: apps,
			TypeUrl:     "type.googleapis.com/envoy.config.endpoint.v3.ClusterLoadAssignment",
			VersionInfo: last.GetVersionInfo(), ResponseNonce: last.GetNonce(),
		})
		if err != nil {
			return err
		}
		if last, err = stream.Recv(); err != nil {
			return err
		}
		received := time.Now()
		for _, resource := range last.Resources {
			var assignment endpointv3.ClusterLoadAssignment
			if err := resource.UnmarshalTo(&assignment); err != nil {
				return err
			}
			p.replace(&assignment, received)
		}
	}
}

func (p *pools) replace(assignment *endpointv3.ClusterLoadAssignment, received time.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()
	var addresses []string
	for _, locality := range assignment.Endpoints {
		for _, e := range locality.LbEndpoints {
			socket := e.GetEndpoint().GetAddress().GetSocketAddress()
			address := fmt.Sprint(socket.GetAddress(), ":", socket.GetPortValue())
			addresses = append(addresses, address)
			p.ever[address] = true
		}
	}
	slices.Sort(addresses)
	app := assignment.ClusterName
	if slices.Equal(addresses, p.now[app]) {
		return
	}
	p.received = received
	p.now[app] = addresses
	if addresses == nil {
		delete(p.now, app)
	}
	select {
	case p.changed <- struct{}{}:
	default:
	}
}

func (p *pools) snapshot() (_ endpoints, received time.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return maps.Clone(p.now), p.received
}

func (p *pools) everHad(address string) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.ever[address]
}

// awaitPools waits until an edge has exactly these endpoints, and returns when it sent them.
func (w *world) awaitPools(p *pools, want endpoints, within time.Duration) time.Time {
	w.t.Helper()
	limit := time.After(within)
	for {
		got, received := p.snapshot()
		if maps.EqualFunc(got, want, slices.Equal) {
			return received
		}
		select {
		case <-p.changed:
		case <-limit:
			w.t.Fatalf("%s after %v: %v", p.edge, within, got.check(want))
		}
	}
}
