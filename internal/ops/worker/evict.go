package cli

import (
	"context"
	"fmt"
	"time"

	"github.com/firebreak-dev/firebreak/internal/client"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/host/network"
	"github.com/firebreak-dev/firebreak/internal/serve/admin"
	"github.com/firebreak-dev/firebreak/internal/serve/rpc"
	routerpb "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
)

// silenceTimeout limits checkSilent, which leaves most of the command's time to the eviction.
const silenceTimeout = 2 * time.Second

// checkSilent returns an error if a worker that its region misses answers at the gRPC address
// that a router remembers. The nodes of the region know that address only of gateways.
func (e *env) checkSilent(ctx context.Context, region, worker, gossip string) error {
	ctx, cancel := context.WithTimeout(ctx, silenceTimeout)
	defer cancel()
	address := e.addressOfWorker(ctx, region, worker)
	source, _ := e.client.Identity() // a router has answered, so it is valid
	expect := identity.Named(worker, identity.InRegion(source.ID().Fleet, region, identity.Node, identity.Gateway))
	if address == "" || !rpc.Answers(ctx, network.Host{}, address, source, expect) {
		return nil
	}
	return fmt.Errorf("worker %q: %w: %w", worker, admin.ErrInUse, &admin.IsolatedError{GRPC: address, Gossip: gossip})
}

// addressOfWorker returns the gRPC address of a region node; empty if no router tells it.
func (e *env) addressOfWorker(ctx context.Context, region, worker string) (address string) {
	routers, err := e.client.Routers()
	if err != nil {
		return ""
	}
	_ = e.client.AskFirst(ctx, client.Router, routers, func(ctx context.Context, conn *client.Conn) error {
		reply, err := conn.Router().Fleet(ctx, &routerpb.FleetRequest{})
		for _, p := range reply.GetProcesses() {
			if p.GetRegion() == region && p.GetName() == worker {
				address = p.GetAddress()
			}
		}
		return err
	})
	return address
}
