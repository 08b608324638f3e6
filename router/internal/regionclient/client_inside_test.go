package regionclient

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/test/bufconn"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/appreport"
	"github.com/firebreak-dev/firebreak/internal/fleet/instant"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

// described is a gateway with a given status.
type described struct {
	regionv1.UnimplementedRegionServiceServer
	ready bool
}

func (d described) Status(context.Context, *regionv1.StatusRequest) (*regionv1.StatusResponse, error) {
	return &regionv1.StatusResponse{Fit: d.ready}, nil
}

// In a region of two hosts, the other gateway is often dead when one is not ready.
func TestAnUnreadyGatewayIsLeftForAReadyOneOnly(t *testing.T) {
	alive := map[string]*bufconn.Listener{}
	for name, ready := range map[string]bool{"watched": true, "unready": false, "ready": true} {
		lis, srv := bufconn.Listen(1<<16), grpc.NewServer()
		regionv1.RegisterRegionServiceServer(srv, described{ready: ready})
		go func() { _ = srv.Serve(lis) }()
		t.Cleanup(srv.Stop)
		alive[name] = lis
	}
	var rec appreport.Region
	c := newClient(&Client{
		name: "iad", log: slog.New(slog.DiscardHandler), metrics: testMetrics(),
		now:    func() instant.Instant { return instant.Instant{UnixNano: 1, Mono: 1} },
		record: func() appreport.Region { return rec },
		dial: func(addr string) (*grpc.ClientConn, error) {
			return grpc.NewClient("passthrough:///"+addr, grpc.WithTransportCredentials(insecure.NewCredentials()),
				grpc.WithContextDialer(func(ctx context.Context, _ string) (net.Conn, error) {
					if lis := alive[addr]; lis != nil {
						return lis.DialContext(ctx)
					}
					return nil, errors.New("dead")
				}))
		},
	})
	defer c.close()
	for _, g := range []struct {
		name string
		want bool
	}{{"watched", false}, {"dead", false}, {"unready", false}, {"ready", true}} {
		rec.Gateways = append(rec.Gateways, appreport.Gateway{Node: fleet.Worker(g.name), Address: g.name})
		if got := c.OtherGatewayReady(t.Context(), "watched"); got != g.want {
			t.Errorf("with one more, %s: %v", g.name, got)
		}
	}
}
