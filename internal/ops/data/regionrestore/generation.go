package regionrestore

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/client"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/appreport"
	"github.com/firebreak-dev/firebreak/internal/fleet/appreport/wire"
	"github.com/firebreak-dev/firebreak/internal/host/timing/backoff"
	globalpb "github.com/firebreak-dev/firebreak/proto/firebreak/global/v1"
	regionpb "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

// restartWithin is how long a restore waits for nodes that restart.
const restartWithin = 2 * time.Minute

// adoptGeneration restarts the nodes in the generation of a checkpoint from after a reseed. They keep their
// databases, so it refuses if one has data from before that checkpoint: the reseed may have discarded it.
func adoptGeneration(ctx context.Context, c *client.Client, cfg Config, nodes []client.Endpoint, later *regionpb.LaterCheckpoint) error {
	next := wire.DecodeGeneration(later.GetGeneration())
	statuses, errs := client.All(nodes, func(n client.Endpoint) (*regionpb.StatusResponse, error) { return statusOf(ctx, c, n) })
	if err := errors.Join(errs...); err != nil {
		return err
	}
	for _, s := range statuses {
		if predates(s, later) {
			return fmt.Errorf("the checkpoint of %s is from after a reseed, but %s has older data, which that reseed may have discarded. "+
				"To preview how the checkpoint would replace the region's data:\n  %s", later.GetNode(), s.GetNode(),
				fleet.Command("region", "reseed", cfg.Region, "--from", later.GetStorage(), "--of", later.GetNode()))
		}
	}
	cfg.Note("the checkpoints are from after a reseed: the nodes keep their data, and restart in generation %v", next)
	err := c.AskGlobal(ctx, func(ctx context.Context, conn *client.Conn) error {
		_, err := conn.Operator().RaiseGeneration(ctx, &globalpb.RaiseGenerationRequest{Region: cfg.Region, Generation: later.GetGeneration()})
		return err
	})
	if err != nil { // rebuilt global nodes learn it from the region, and others raise an alarm
		cfg.Note("no global node has stored the generation, so check 'firebreak status' afterwards: %v", err)
	}
	// All at once: a node without data would otherwise follow the first by itself.
	_, errs = client.AllAtMost(len(nodes), nodes, func(n client.Endpoint) (any, error) {
		current := statuses[slices.Index(nodes, n)].GetGeneration()
		if wire.DecodeGeneration(current) == next {
			return nil, nil // an interrupted run has restarted it
		}
		return nil, c.Ask(ctx, client.Region, n, func(ctx context.Context, conn *client.Conn) error {
			_, err := conn.Region().Reseed(ctx, &regionpb.ReseedRequest{Generation: later.GetGeneration(), Back: current})
			return err
		})
	})
	if err := errors.Join(errs...); err != nil {
		return fmt.Errorf("%w\n%s", err, unfinished)
	}
	return awaitGeneration(ctx, c, nodes, next)
}

// awaitGeneration waits until all nodes run in a generation.
func awaitGeneration(ctx context.Context, c *client.Client, nodes []client.Endpoint, next appreport.Generation) error {
	ctx, cancel := context.WithTimeout(ctx, restartWithin)
	defer cancel()
	for _, n := range nodes {
		for {
			if s, _ := statusOf(ctx, c, n); wire.DecodeGeneration(s.GetGeneration()) == next {
				break
			}
			if backoff.Wait(ctx, 200*time.Millisecond) != nil {
				return fmt.Errorf("node %s has not restarted\n%s", n.Name, unfinished)
			}
		}
	}
	return nil
}

// predates reports whether a node of an earlier generation has writes of a process that started before a
// checkpoint. Boot numbers are Unix seconds.
func predates(s *regionpb.StatusResponse, later *regionpb.LaterCheckpoint) bool {
	boot := s.GetOldestSharedBoot()
	return s.GetGeneration().GetNumber() < later.GetGeneration().GetNumber() && boot != 0 && boot < uint64(later.GetMomentUnixMs()/1000)
}

func statusOf(ctx context.Context, c *client.Client, n client.Endpoint) (answer *regionpb.StatusResponse, err error) {
	ctx, cancel := context.WithTimeout(ctx, c.Timeout())
	defer cancel()
	err = c.Ask(ctx, client.Region, n, client.RegionStatus(&regionpb.StatusRequest{}, &answer))
	return answer, err
}
