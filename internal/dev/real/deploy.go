package real

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/firebreak-dev/firebreak/internal/dev/devfleet"
	"github.com/firebreak-dev/firebreak/internal/dev/fault"
	"github.com/firebreak-dev/firebreak/internal/dev/verify/judge"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/router/catalog"
)

const (
	deployRequests = 900
	deployWithin   = 2 * time.Minute
)

// TryDeploy sends requests for the app of the fault fault.BadDeploy, which must be active. They go through
// the Transport of a new catalog, once that knows the machines of all regions. home may be empty.
func (w *World) TryDeploy(ctx context.Context, home fleet.Region) (_ judge.Counts, err error) {
	c, err := catalog.New(catalog.Config{
		Routers: w.plan.Addresses(devfleet.Router), TLS: w.EdgeTLS(), Home: string(home), NoCanary: true,
	})
	if err != nil {
		return judge.Counts{}, err
	}
	ctx, cancel := context.WithTimeout(ctx, deployWithin)
	var running errgroup.Group
	running.Go(func() error { return c.Run(ctx) })
	defer func() {
		cancel()
		err = errors.Join(err, running.Wait())
	}()
	if err := awaitCandidates(ctx, c, fault.DeployApp, w.truth.Snapshot().Apps()[fault.DeployApp]); err != nil {
		return judge.Counts{}, err
	}
	client := &http.Client{Transport: c.Transport()}
	defer client.CloseIdleConnections()
	route := judge.Route{Region: home, App: fault.DeployApp, Send: judge.HTTP(string(fault.DeployApp), judge.Request{Client: client})}
	var results judge.Results
	for range deployRequests {
		results = append(results, route.Try(ctx))
	}
	return results.Count(), ctx.Err()
}

func awaitCandidates(ctx context.Context, c *catalog.Client, app fleet.App, want int) error {
	c.Watch(string(app))
	for {
		changed := c.Changed()
		view, _ := c.Lookup(string(app))
		if len(view.Candidates) == want {
			return nil
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return fmt.Errorf("a catalog has %d of the %d machines of app %s: %w", len(view.Candidates), want, app, ctx.Err())
		}
	}
}
