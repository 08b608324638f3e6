package cli

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"golang.org/x/sync/errgroup"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/firebreak-dev/firebreak/internal/client"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
	adminpb "github.com/firebreak-dev/firebreak/proto/firebreak/admin/v1"
	regionpb "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

func (e *env) workerCommand() *cobra.Command {
	c := &cobra.Command{Use: "worker", Short: "Drain workers, or remove them"}
	var shrink bool
	evict := e.withTargetFlags(&cobra.Command{
		Use: "evict WORKER", Short: "Remove a worker that will not come back",
		Long: `Remove a worker that will not come back. Send the command to any other node of its
region (--node), or through a router to the one region that misses the worker. If
several regions have a worker of that name, write REGION/WORKER. Every node then
deletes the rows that the worker owned, and the region's answers are complete again.
Rows that it wrote to shared tables stay.

A worker whose node runs is refused, also if it hears no peer and answers only at its
gRPC address. If an evicted worker comes back later, its rows come back unconfirmed,
and its daemon is asked which machines run.

Exit code 1: the worker's node runs, or it has machines and --allow-shrink is
missing. 3: the worker is unknown.`,
		Args: cobra.ExactArgs(1), ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(c *cobra.Command, args []string) error {
			region, worker, of := strings.Cut(args[0], "/")
			if !of {
				region, worker = "", args[0]
			}
			ask := func(ctx context.Context, a adminpb.AdminServiceClient) error {
				return e.evictWorker(ctx, a, worker, shrink)
			}
			if !e.client.HasNode() {
				return e.inRegionOf(c.Context(), region, worker, ask)
			}
			if of {
				if err := e.checkNodeIsIn(c.Context(), region); err != nil {
					return err
				}
			}
			return e.onAdmin(c.Context(), ask)
		},
	}, aRouter|aNode)
	evict.Flags().BoolVar(&shrink, "allow-shrink", false, "remove the worker even if it has machines; they get no traffic any more")
	c.AddCommand(evict, e.drainCommand(false), e.drainCommand(true))
	return c
}

// checkNodeIsIn returns an error unless the node that the flags name belongs to a region.
func (e *env) checkNodeIsIn(ctx context.Context, region string) error {
	ctx, cancel := context.WithTimeout(ctx, e.client.Timeout())
	defer cancel()
	node, err := e.client.Node(client.Region)
	if err != nil {
		return err
	}
	var own string
	err = e.client.Ask(ctx, client.Region, node, func(ctx context.Context, conn *client.Conn) error {
		s, err := conn.Region().Status(ctx, &regionpb.StatusRequest{})
		own = s.GetRegion()
		return err
	})
	if err == nil && own != region {
		return exit.With(exit.Usage, fmt.Errorf("this node belongs to region %s: ask a node of %s, or a router", own, region))
	}
	return err
}

// inRegionOf calls ask with a gateway of the region that misses a worker. If no
// region misses it, the region where it runs is asked, and refuses. If several
// regions have a missing worker of that name, the user must name the region.
func (e *env) inRegionOf(ctx context.Context, region, worker string, ask func(context.Context, adminpb.AdminServiceClient) error) error {
	ctx, cancel := context.WithTimeout(ctx, e.client.Timeout())
	defer cancel()
	regions, err := e.client.Gateways(ctx)
	if err != nil {
		return err
	}
	if region != "" {
		regions = slices.DeleteFunc(regions, func(r client.Gateways) bool { return r.Region != region })
	}
	members, silent := make([]*regionpb.Member, len(regions)), make([]error, len(regions))
	var g errgroup.Group
	for i, r := range regions {
		g.Go(func() error {
			silent[i] = e.client.AskFirst(ctx, client.Region, r.Endpoints, func(ctx context.Context, conn *client.Conn) error {
				s, err := conn.Region().Status(ctx, &regionpb.StatusRequest{})
				if s.GetNode() == worker { // a node does not list itself as a member
					members[i] = &regionpb.Member{State: "alive"}
				}
				for _, m := range s.GetMembers() {
					if m.GetNode() == worker {
						members[i] = m
					}
				}
				return err
			})
			return nil
		})
	}
	_ = g.Wait()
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
	case len(found) == 1 && errors.Join(silent...) == nil:
		if missing != nil {
			if err := e.checkSilent(ctx, found[0].Region, worker, missing.GetAddress()); err != nil {
				return err
			}
		}
		return e.client.AskFirst(ctx, client.Region, found[0].Endpoints, func(ctx context.Context, conn *client.Conn) error {
			return ask(ctx, conn.Admin())
		})
	case len(found) > 0:
		return exit.With(exit.Usage, fmt.Errorf("worker %q may be missing in several regions: give it as REGION/%s", worker, worker))
	case errors.Join(silent...) != nil:
		return exit.With(exit.Partial, fmt.Errorf("no region that answers misses a worker %q: %w", worker, errors.Join(silent...)))
	}
	return exit.With(exit.NotFound, fmt.Errorf("no region misses a worker %q", worker))
}

func (e *env) evictWorker(ctx context.Context, a adminpb.AdminServiceClient, worker string, shrink bool) error {
	r, err := a.EvictWorker(ctx, &adminpb.EvictWorkerRequest{Worker: worker, AllowShrink: shrink})
	if s := status.Convert(err); s.Code() == codes.NotFound {
		return exit.With(exit.NotFound, errors.New(s.Message()))
	}
	if err != nil {
		return err
	}
	if e.format != formatTable {
		return e.json(struct {
			Worker   string `json:"worker"`
			Boot     uint64 `json:"boot"`
			Machines uint64 `json:"machines"`
		}{worker, r.GetBoot(), r.GetMachines()})
	}
	_, err = fmt.Fprintf(e.out, "%s is evicted; %d machines went with it\n", worker, r.GetMachines())
	return err
}
