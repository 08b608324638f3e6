package session

import (
	"context"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/firebreak-dev/firebreak/internal/dev/devfleet"
	"github.com/firebreak-dev/firebreak/internal/dev/fault"
	"github.com/firebreak-dev/firebreak/internal/dev/load/visitor"
	"github.com/firebreak-dev/firebreak/internal/dev/verify/judge"
	"github.com/firebreak-dev/firebreak/internal/host/timing/backoff"
)

const (
	minDeployRate   = 10                     // requests a second at each home
	deployLookEvery = 250 * time.Millisecond // between two looks for a bad deploy
	visitWithin     = 5 * time.Second        // for the answer to one request
	visitAfterHeal  = 30 * time.Second       // only requests that succeed end the warning, and a router may look only every 15 s
)

// visitBadDeploy requests fault.DeployApp at each home's edge while a bad deploy lasts, so that the page
// and `firebreak status` go on showing it. The self-check does not count these requests.
func (s *session) visitBadDeploy(ctx context.Context) error {
	edges := s.firstEdges()
	rate := max(minDeployRate, s.Requests/float64(len(edges))) // as many as for all other apps
	for backoff.Wait(ctx, deployLookEvery) == nil {
		if !s.hasBadDeploy() {
			continue
		}
		var visitors sync.WaitGroup
		for _, e := range edges {
			visitors.Go(func() { s.visitPastHeal(ctx, e, rate) })
		}
		visitors.Wait()
	}
	return nil
}

func (s *session) hasBadDeploy() bool {
	return slices.ContainsFunc(s.faults.Active(), func(c fault.Command) bool { return c.Kind == fault.BadDeploy })
}

func (s *session) visitPastHeal(ctx context.Context, e *visitor.Program, rate float64) {
	client := &http.Client{Transport: &http.Transport{}, Timeout: visitWithin}
	defer client.CloseIdleConnections()
	request := judge.Request{Host: string(fault.DeployApp), Client: client}
	brokenAt := time.Now()
	for limit := devfleet.Rate(time.Now(), rate); limit.Wait(ctx) == nil && time.Since(brokenAt) < visitAfterHeal; {
		if s.hasBadDeploy() {
			brokenAt = time.Now()
		}
		if hasDeployApp(e) { // otherwise a healthy region would fail requests until its edge has heard of the app
			_, _, _ = request.Do(ctx, e.Addr(), fault.DeployApp) // the edge counts the result
		}
	}
}

func hasDeployApp(e *visitor.Program) bool {
	view, _ := e.Lookup(string(fault.DeployApp))
	return len(view.Endpoints) > 0
}
