package catalog

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet/app/requestcount"
	"github.com/firebreak-dev/firebreak/internal/host/timing/backoff"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
	"github.com/firebreak-dev/firebreak/router/catalog/internal/tally"
)

// sendCounts tells the router the requests of the last minute, until ctx ends. It sends nothing while there
// are none. Each message is complete, so a router that has just started lacks nothing.
func (c *Client) sendCounts(ctx context.Context) error {
	recent := recentCounts{home: c.cfg.Home}
	for backoff.Wait(ctx, requestcount.SendEvery) == nil {
		recent.advance(c.counts.Totals(), time.Now())
		if counts := recent.proto(); len(counts) > 0 {
			c.do(ctx, func(d *driver) { d.router.replaceCounts(counts) })
		}
	}
	return nil
}

// replaceCounts queues counts in place of those that still wait. It may be called without a session.
func (r *requester) replaceCounts(counts []*routerv1.RequestCount) {
	if r == nil {
		return
	}
	r.queue = slices.DeleteFunc(r.queue, func(req *routerv1.WatchRequest) bool { return req.GetRequestCounts() != nil })
	part := &routerv1.WatchRequest_RequestCounts{RequestCounts: &routerv1.RequestCounts{Counts: counts}}
	r.queue = append(r.queue, &routerv1.WatchRequest{Part: part})
}

// recentCounts turns the rising totals of a tally into the counts of a sliding window.
type recentCounts struct {
	home   string
	totals map[countedRelease]requestcount.Counts // as of the last step
	steps  []countStep                            // within the window, the oldest first
}

type countedRelease struct{ app, region, release string }

// countStep has the requests between two calls of advance.
type countStep struct {
	at    time.Time // of the later call
	added map[countedRelease]requestcount.Counts
}

// advance adds a step with what is new in the totals, and drops the steps that have left the window.
func (r *recentCounts) advance(totals []tally.Total, now time.Time) {
	step := countStep{now, map[countedRelease]requestcount.Counts{}}
	before := r.totals
	r.totals = make(map[countedRelease]requestcount.Counts, len(totals))
	for _, t := range totals {
		key := countedRelease{t.App, t.Region, t.Release}
		added := t.Counts
		r.totals[key] = added
		if old := before[key]; old.Requests <= t.Requests && old.Errors <= t.Errors { // or else it has begun again
			added = added.Minus(old)
		}
		if added.Requests > 0 {
			step.added[key] = added
		}
	}
	isOld := func(s countStep) bool { return now.Sub(s.at) >= requestcount.Window }
	r.steps = append(slices.DeleteFunc(r.steps, isOld), step)
}

// proto returns the counts as of the last step. Requests without a machine count for the home.
func (r *recentCounts) proto() []*routerv1.RequestCount {
	now := r.steps[len(r.steps)-1].at
	sums := requestcount.Table{}
	for _, step := range r.steps {
		for of, added := range step.added {
			counts := requestcount.Windows{Counts: added}
			if now.Sub(step.at) < requestcount.RecentWindow {
				counts.Recent = added
			}
			origin := requestcount.Origin{Region: cmp.Or(of.region, r.home)}
			sums.Add(requestcount.Key{App: of.app, Origin: origin}, of.release, counts)
		}
	}
	all := requestcount.Proto(sums.Apps())
	return all[:min(len(all), requestcount.MaxSent)]
}
