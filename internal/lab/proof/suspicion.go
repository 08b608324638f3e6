package proof

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/firebreak-dev/firebreak/internal/dev/devfleet"
	"github.com/firebreak-dev/firebreak/internal/host/timing/backoff"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

// watchMembers returns an error if a node suspects another before stop ends.
func (r *stormRun) watchMembers(ctx, stop context.Context) error {
	before, err := r.failedProbes()
	for err == nil && backoff.Wait(stop, time.Second) == nil {
		err = r.checkMembers(ctx)
	}
	if err != nil {
		return err
	}
	after, err := r.failedProbes()
	if after > before {
		return fmt.Errorf("nodes suspected each other after %s", devfleet.Plural(after-before, "failed probe"))
	}
	return err
}

// failedProbes counts suspicions in the logs, because a status omits one that is refuted in time.
func (r *stormRun) failedProbes() (count int, err error) {
	for _, n := range r.nodes {
		log, err := os.ReadFile(filepath.Join(r.Dir(), n.String(), "log"))
		if err != nil {
			return 0, err
		}
		count += strings.Count(string(log), "memberlist: Suspect ")
	}
	return count, nil
}

// checkMembers returns an error unless each node sees all others as alive.
func (r *stormRun) checkMembers(ctx context.Context) error {
	for _, n := range r.nodes {
		status, err := r.Daemon(n).Status(ctx, &regionv1.StatusRequest{})
		if err != nil {
			return err
		}
		if len(status.Members) < len(r.nodes)-1 {
			return fmt.Errorf("%v lists only %d members", n, len(status.Members))
		}
		for _, m := range status.Members {
			if m.State != "alive" {
				return fmt.Errorf("%v sees %s as %s", n, m.Node, m.State)
			}
		}
	}
	return nil
}
