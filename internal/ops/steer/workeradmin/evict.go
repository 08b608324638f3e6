// Package workeradmin drains a worker, or evicts one that will not come back. Before an eviction through
// a router, it checks that the worker does not answer at its gRPC address either.
package workeradmin

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/firebreak-dev/firebreak/internal/client"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/serve/adminport"
	"github.com/firebreak-dev/firebreak/internal/serve/rpc"
	adminpb "github.com/firebreak-dev/firebreak/proto/firebreak/admin/v1"
	regionpb "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	routerpb "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
)

// Evicted is the answer of worker evict.
type Evicted struct {
	Worker   string `json:"worker"`
	Boot     uint64 `json:"boot"`
	Machines uint64 `json:"machines"`
}

// Evict removes the worker with the name WORKER or REGION/WORKER. It asks the client's node, or else
// a gateway of the one region that misses the worker.
func Evict(ctx context.Context, c *client.Client, name string, allowShrink bool) (out Evicted, err error) {
	region, worker, hasRegion := strings.Cut(name, "/")
	if !hasRegion {
		region, worker = "", name
	}
	evict := out.request(worker, allowShrink)
	if !c.HasNode() {
		err = askRegionOf(ctx, c, region, worker, evict)
		return out, err
	}
	if hasRegion {
		if err := checkNodeIsIn(ctx, c, region); err != nil {
			return out, err
		}
	}
	err = c.AskNode(ctx, client.AnyRole, evict)
	return out, err
}

// EvictGlobal removes a global node. It asks the client's node, or else a global node that a router knows.
func EvictGlobal(ctx context.Context, c *client.Client, name string) (out Evicted, err error) {
	err = c.AskGlobal(ctx, out.request(name, false))
	return out, err
}

// request returns the call that evicts a node's peer, and stores the answer in e.
func (e *Evicted) request(worker string, allowShrink bool) client.Call {
	return func(ctx context.Context, conn *client.Conn) error {
		reply, err := conn.Admin().EvictWorker(ctx, &adminpb.EvictWorkerRequest{Worker: worker, AllowShrink: allowShrink})
		*e = Evicted{worker, reply.GetBoot(), reply.GetMachines()}
		return client.NotFound(err)
	}
}

// checkNodeIsIn returns an error unless the client's node belongs to a region.
func checkNodeIsIn(ctx context.Context, c *client.Client, region string) error {
	return c.AskNode(ctx, client.Region, func(ctx context.Context, conn *client.Conn) error {
		s, err := conn.Region().Status(ctx, &regionpb.StatusRequest{})
		if err != nil || s.GetRegion() == region {
			return err
		}
		return exit.Usagef("this node belongs to region %s: send the command to a node of %s, or to a router", s.GetRegion(), region)
	})
}

// askRegionOf calls a gateway of the region that misses a worker. If no region misses it, the region
// where it runs is asked, and refuses. If several regions miss a worker of that name, the user must
// name the region.
func askRegionOf(ctx context.Context, c *client.Client, region, worker string, call client.Call) error {
	ctx, cancel := context.WithTimeout(ctx, c.Timeout())
	defer cancel()
	regions, err := c.Gateways(ctx)
	if err != nil {
		return err
	}
	if region != "" {
		regions = slices.DeleteFunc(regions, func(r client.Gateways) bool { return r.Region != region })
	}
	members, errs := client.AskRegions(ctx, c, regions, func(ctx context.Context, conn *client.Conn) (*regionpb.Member, error) {
		s, err := conn.Region().Status(ctx, &regionpb.StatusRequest{})
		return findMember(s, worker), err
	})
	silent := errors.Join(errs...)
	var found, running []client.Gateways
	var missing *regionpb.Member
	for i, r := range regions {
		switch members[i].GetState() {
		case "":
		case "alive", "suspected":
			running = append(running, r)
		default:
			found, missing = append(found, r), members[i]
		}
	}
	if len(found) == 0 {
		found = running
	}
	switch {
	case len(found) == 0 && silent != nil:
		return exit.With(exit.Partial, fmt.Errorf("worker %q was not found, but not every region answered: %w", worker, silent))
	case len(found) == 0:
		return exit.With(exit.NotFound, fmt.Errorf("no region has a worker %q", worker))
	case len(found) > 1 || silent != nil:
		return exit.Usagef("worker %q may exist in more than one region: give it as REGION/%s", worker, worker)
	}
	if missing != nil {
		if err := checkSilent(ctx, c, found[0].Region, worker, missing.GetAddress()); err != nil {
			return err
		}
	}
	return c.AskFirst(ctx, client.Region, found[0].Endpoints, call)
}

// findMember returns a worker as a node sees it, or nil if the node does not know it.
func findMember(s *regionpb.StatusResponse, worker string) (member *regionpb.Member) {
	if s.GetNode() == worker { // a node does not list itself as a member
		member = &regionpb.Member{State: "alive"}
	}
	for _, m := range s.GetMembers() {
		if m.GetNode() == worker {
			member = m
		}
	}
	return member
}

// silenceTimeout limits checkSilent, which leaves most of the command's time to the eviction.
const silenceTimeout = 2 * time.Second

// checkSilent returns an error if a worker that its region misses answers at the gRPC address
// that a router remembers. The nodes of the region know that address only of gateways.
func checkSilent(ctx context.Context, c *client.Client, region, worker, gossip string) error {
	ctx, cancel := context.WithTimeout(ctx, silenceTimeout)
	defer cancel()
	address := addressOfWorker(ctx, c, region, worker)
	source, err := c.Identity()
	if err != nil {
		return err
	}
	expect := identity.Named(worker, identity.InRegion(source.ID().Fleet, region, identity.Node, identity.Gateway))
	if address == "" || !rpc.Answers(ctx, c.Network(source), address, source, expect) {
		return nil
	}
	return fmt.Errorf("worker %q: %w: %w", worker, adminport.ErrInUse, &adminport.IsolatedError{GRPC: address, Gossip: gossip})
}

// addressOfWorker returns the gRPC address of a region node; empty if no router tells it. It is
// also empty for a revoked node, which may be evicted while it runs.
func addressOfWorker(ctx context.Context, c *client.Client, region, worker string) (address string) {
	_ = c.AskRouter(ctx, func(ctx context.Context, conn *client.Conn) error {
		reply, err := conn.Router().Fleet(ctx, &routerpb.FleetRequest{})
		for _, p := range reply.GetProcesses() {
			if p.GetRegion() == region && p.GetName() == worker && !p.GetRevoked() {
				address = p.GetAddress()
			}
		}
		return err
	})
	return address
}
