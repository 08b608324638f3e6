package renewal

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"

	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/host/network"
	"github.com/firebreak-dev/firebreak/internal/serve/rpc"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
)

const routerWithin = 10 * time.Second

var errNoGlobal = errors.New("no global node is known")

// issuerClient finds global nodes and connects to them. Safe for concurrent use.
type issuerClient struct {
	cfg              Config
	globals, routers network.Addresses
	found            atomic.Pointer[[]string] // by askRouters; nil before that
}

// addresses returns the global nodes in a random order. Those of the configuration are always among
// them, so that an operator can point a process to new ones.
func (c *issuerClient) addresses() []string {
	learned, _ := c.globals()
	all := network.Distinct(learned, c.cfg.Globals)
	if found := c.found.Load(); found != nil {
		all = network.Distinct(all, *found)
	}
	return network.Shuffled(all)
}

func (c *issuerClient) dial(address string, role identity.Role) (*grpc.ClientConn, error) {
	return rpc.DialVia(c.cfg.Network, address, c.cfg.Identity, identity.HasRole(c.cfg.Identity.ID().Fleet, role))
}

// askRouters asks the first router that answers for the addresses of the global nodes. Only an edge
// does so, because its configuration has none.
func (c *issuerClient) askRouters(ctx context.Context) {
	if len(c.cfg.Globals) > 0 {
		return
	}
	routers, _ := c.routers()
	for _, address := range network.Shuffled(routers) {
		if found := c.askRouter(ctx, address); len(found) > 0 {
			c.found.Store(&found)
			return
		}
	}
}

// askRouter returns nothing if the router does not answer. The follower has logged the outage.
func (c *issuerClient) askRouter(ctx context.Context, address string) (globals []string) {
	conn, err := c.dial(address, identity.Router)
	if err != nil {
		return nil
	}
	defer func() { _ = conn.Close() }()
	ctx, cancel := context.WithTimeout(ctx, routerWithin)
	defer cancel()
	fleet, _ := routerv1.NewRouterServiceClient(conn).Fleet(ctx, &routerv1.FleetRequest{Certificates: true}) // the short form
	for _, p := range fleet.GetProcesses() {
		if p.GetRole() == alarm.RoleGlobal {
			globals = append(globals, p.GetAddress())
		}
	}
	return dialable(globals)
}
