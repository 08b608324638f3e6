package catalog

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/endpoint"
	"github.com/firebreak-dev/firebreak/internal/fleet/route"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	"github.com/firebreak-dev/firebreak/router/catalog/trial"
	"github.com/firebreak-dev/firebreak/router/follow"
)

// maxReason is how many bytes of a reason a node keeps.
const maxReason = 256

// answer answers a question of `firebreak wait`, which a node of the home has passed on.
func (c *Client) answer(ctx context.Context, q *regionv1.EdgeQuestion) *regionv1.EdgeAnswer {
	if c.cfg.checks() && !q.GetGone() {
		c.watchForTrial(q.GetApp()) // the router's question about the same machine may come later
	}
	if !c.cfg.AllApps && !c.wanted.has(q.GetApp()) {
		return &regionv1.EdgeAnswer{Unconcerned: true}
	}
	if q.GetCounts() {
		return c.answerCounts(q)
	}
	err := c.judge(ctx, q)
	if err == nil && c.cfg.Loaded != nil {
		if err = c.cfg.Loaded(ctx, q.GetApp()); err == nil {
			err = c.judge(ctx, q) // the proxy may have loaded a later change
		}
	}
	if err != nil {
		return notDone(err.Error())
	}
	return &regionv1.EdgeAnswer{Done: true}
}

func notDone(reason string) *regionv1.EdgeAnswer {
	return &regionv1.EdgeAnswer{Reason: strings.ToValidUTF8(reason[:min(len(reason), maxReason)], "")}
}

func (c *Client) judge(ctx context.Context, q *regionv1.EdgeQuestion) error {
	c.table.replacing.Lock() // otherwise an app's first machine could seem to have no route
	view, _ := c.Lookup(q.GetApp())
	routes := c.table.routes.Load()
	c.table.replacing.Unlock()
	err := judge(q, view, routes, c.cfg.Home)
	if q.GetGone() {
		return err
	}
	result := cmp.Or(err, context.Canceled) // unless the driver runs
	c.do(ctx, func(*driver) { result = c.judgeTrials(q, err) })
	return result
}

// judgeTrials returns an error if the proxy withholds a machine. Otherwise it returns other, or else an error if the
// proxy has yet to survive one: until then, the machine does not go abroad.
func (c *Client) judgeTrials(q *regionv1.EdgeQuestion, other error) error {
	for _, id := range q.GetIds() {
		key := follow.Key{Worker: fleet.Worker(q.GetWorker()), ID: fleet.MachineID(id)}
		withheld, onTrial := c.core.Trials.Status(trial.Row{Topic: trial.Topic{Region: c.cfg.Home, App: q.GetApp()}, Key: key})
		if withheld {
			return fmt.Errorf("it withholds %s, because it has died or failed its check with that row: see 'firebreak canary list'", id)
		}
		if onTrial && other == nil {
			other = fmt.Errorf("it has not passed its check with %s for a second yet", id)
		}
	}
	return other
}

// judge returns why a proxy with a view and routes does not do what a question asks, or nil.
func judge(q *regionv1.EdgeQuestion, view View, table *route.Table, home string) error {
	first := map[string]bool{} // the worker's machines in a pool; false for those that are only backups
	add := func(e *Endpoint) {
		if e.Region == home && e.Worker == q.GetWorker() {
			first[e.Machine] = first[e.Machine] || !e.Backup && !e.Failing
		}
	}
	routed := false
	for _, r := range table.All() {
		if r.App != q.GetApp() || r.Vacant() {
			continue
		}
		routed = true
		pool := endpoint.Select(view.Candidates, route.SelectorOf(r), "")
		for _, t := range pool {
			e := *t.Endpoint
			e.Backup = t.Rank > pool[0].Rank
			add(&e)
		}
	}
	if !routed || q.GetGone() { // calls by name use these
		for i := range view.Endpoints {
			add(&view.Endpoints[i])
		}
	}
	refused := slices.IndexFunc(table.Refusals(), func(r route.Refusal) bool { return r.App == q.GetApp() && r.Region == home })
	for _, id := range q.GetIds() {
		isFirst, listed := first[id]
		switch {
		case q.GetGone() && listed:
			return fmt.Errorf("it still uses %s: drain a machine before you wait for that", id)
		case q.GetGone():
		case refused >= 0 && (!routed || !listed):
			r := table.Refusals()[refused]
			return fmt.Errorf("it refuses the route %s%s (%s): see 'firebreak route list'", r.Host, r.Path, r.Reason)
		case listed && !isFirst:
			return fmt.Errorf("it uses %s only as a backup: if the worker or its region is drained, use --ready", id)
		case !listed && routed:
			return fmt.Errorf("none of its routes leads to %s: check its key route, or use --ready if it needs none", id)
		case !listed:
			return fmt.Errorf("it does not use %s", id)
		}
	}
	return nil
}
