package regionwatch

import (
	"context"
	"errors"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/test/bufconn"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/appreport"
	"github.com/firebreak-dev/firebreak/internal/fleet/coverage"
	"github.com/firebreak-dev/firebreak/internal/fleet/instant"
	"github.com/firebreak-dev/firebreak/internal/fleet/patience"
	"github.com/firebreak-dev/firebreak/internal/host/timing/backoff"
	clusterv1 "github.com/firebreak-dev/firebreak/proto/firebreak/cluster/v1"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	"github.com/firebreak-dev/firebreak/router/internal/regionclient"
	"github.com/firebreak-dev/firebreak/router/watch"
)

// gatewayPair plays both the watched gateway and its peer.
type gatewayPair struct {
	regionv1.UnimplementedRegionServiceServer
	statuses  int    // that the watched one sends before it freezes
	seenAs    string // by the peer
	peerReady bool
}

func (p gatewayPair) Watch(stream regionv1.RegionService_WatchServer) error {
	for sent := 0; backoff.Wait(stream.Context(), 5*time.Second) == nil; sent++ {
		if sent < p.statuses {
			live := &regionv1.WatchStatus{Coverage: &clusterv1.Coverage{State: clusterv1.CoverageState_COVERAGE_STATE_LIVE}}
			_ = stream.Send(&regionv1.WatchResponse{Event: &regionv1.WatchResponse_Status{Status: live}})
		}
	}
	return nil
}

func (p gatewayPair) Status(context.Context, *regionv1.StatusRequest) (*regionv1.StatusResponse, error) {
	members := []*regionv1.Member{{Node: "a", State: p.seenAs}, {Node: "b", State: p.seenAs}, {Node: "standby", State: "dead"}}
	return &regionv1.StatusResponse{Fit: p.peerReady, Members: members}, nil
}

func TestASilentGatewayIsLeftEarlyOnlyIfAReadyPeerTakesItForDead(t *testing.T) {
	for _, c := range []struct {
		pair  gatewayPair
		want  error
		after time.Duration
	}{
		{gatewayPair{seenAs: "dead", peerReady: true}, errDead, patience.GatewayOverdue},
		{gatewayPair{seenAs: "dead", peerReady: true, statuses: 12}, errDead, time.Minute + patience.GatewayOverdue},
		{gatewayPair{seenAs: "dead"}, errSilent, coverage.MaxAge + checkEvery},
		{gatewayPair{seenAs: "alive", peerReady: true}, errSilent, coverage.MaxAge + checkEvery},
	} {
		synctest.Test(t, func(t *testing.T) {
			listener := bufconn.Listen(1 << 16)
			server := grpc.NewServer()
			regionv1.RegisterRegionServiceServer(server, c.pair)
			go func() { _ = server.Serve(listener) }()
			defer server.Stop()
			begun := time.Now()
			h := watchOf(t, regionclient.Config{
				Now: func() instant.Instant { return instant.Instant{UnixNano: 1, Mono: 1}.Add(time.Since(begun)) },
				Record: func(fleet.Region) appreport.Region {
					return appreport.Region{Gateways: []appreport.Gateway{{Node: "a", Address: "a"}, {Node: "b", Address: "b"}}}
				},
				Dial: func(address string, _ fleet.Region) (*grpc.ClientConn, error) {
					return grpc.NewClient("passthrough:///"+address, grpc.WithTransportCredentials(insecure.NewCredentials()),
						grpc.WithContextDialer(func(ctx context.Context, _ string) (net.Conn, error) { return listener.DialContext(ctx) }))
				},
			})
			h.feed.Update(func(core *watch.Region) { subscribe(core, 1, h.now()) })
			if err := h.runStream(t.Context()); !errors.Is(err, c.want) || time.Since(begun) != c.after {
				t.Errorf("%+v: %v after %v, want %v after %v", c.pair, err, time.Since(begun), c.want, c.after)
			}
		})
	}
}
