package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/firebreak-dev/firebreak/internal/client"
	"github.com/firebreak-dev/firebreak/internal/fleet/trouble"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/ops/survey"
	regionpb "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

const (
	healthCheckEvery = 10 * time.Second // between checks of a region's health
	effectCheckEvery = time.Second      // between checks whether all nodes have the schema in effect
	effectLimit      = 10 * time.Minute // for all nodes to have the schema in effect; steps wait for each other, and large tables take long
)

// rollout loads schema files region by region. Regions do not communicate about
// it: only this command coordinates them, from outside.
type rollout struct {
	e        *env
	dir, who string
	files    []*regionpb.SchemaFile
	soak     time.Duration
	regions  []*rolledRegion
}

// rolledRegion is a region of a rollout with its progress.
type rolledRegion struct {
	Region string       `json:"region"`
	State  string       `json:"state"`            // waits, unchanged, in effect or stopped
	Nodes  []string     `json:"nodes"`            // nodes that have the schema in effect
	Silent []string     `json:"silent,omitempty"` // nodes that their peers see alive, but that this host cannot reach
	Steps  []schemaStep `json:"steps"`
	Why    string       `json:"why,omitempty"`  // why it stopped
	Next   []string     `json:"next,omitempty"` // commands that continue the rollout or revert it

	hash   string
	node   client.Endpoint // node that made the plan; a plan depends on what its node has loaded before
	loaded bool
}

// The values of rolledRegion.State.
const (
	rollWaits     = "waits"
	rollUnchanged = "unchanged"
	rollDone      = "in effect"
	rollStopped   = "stopped"
)

func (e *env) rollOut(ctx context.Context, dir, who string, names []string, soak time.Duration) error {
	files, err := schemaFiles(dir)
	if err != nil {
		return err
	}
	r := &rollout{e: e, dir: dir, who: who, files: files, soak: soak}
	asking, cancel := context.WithTimeout(ctx, e.client.Timeout())
	defer cancel()
	known, err := e.client.Regions(asking)
	if err != nil {
		return err
	}
	var all []string
	for _, i := range known {
		all = append(all, i.GetRegion())
	}
	for i, name := range names {
		if slices.Contains(names[:i], name) {
			return exit.With(exit.Usage, fmt.Errorf("region %s is named twice", name))
		} else if !slices.Contains(all, name) {
			return exit.With(exit.Usage, fmt.Errorf("there is no region %q: there are %s", name, strings.Join(all, ", ")))
		}
		r.regions = append(r.regions, &rolledRegion{Region: name, State: rollWaits, Nodes: []string{}, Steps: []schemaStep{}})
	}
	stopped := r.run(ctx)
	if exit.Code(stopped) == exit.Usage && !slices.ContainsFunc(r.regions, func(g *rolledRegion) bool { return g.loaded }) {
		return stopped // the files are refused
	}
	if err := r.print(stopped); err != nil || stopped == nil {
		return err
	}
	return exit.With(exit.Partial, stopped)
}

// run first makes a plan in every region, and then loads the files region by
// region. It stops at the first problem.
func (r *rollout) run(ctx context.Context) error {
	for _, g := range r.regions {
		if err := r.plan(ctx, g); err != nil {
			return r.stop(g, err)
		}
	}
	var first *rolledRegion
	for _, g := range r.regions {
		switch {
		case g.State == rollUnchanged:
		case first == nil:
			first = g
		case g.hash != first.hash:
			return r.stop(g, fmt.Errorf("the files would change other things than in region %s, so nothing was changed: 'firebreak schema plan %s --node %s' shows what",
				first.Region, r.dir, g.node.Flag()))
		}
	}
	for _, g := range r.regions {
		if err := r.load(ctx, g); err != nil {
			return r.stop(g, err)
		}
	}
	return nil
}

// stop records why the rollout stopped at a region.
func (r *rollout) stop(g *rolledRegion, err error) error {
	if errors.Is(err, context.Canceled) {
		err = errors.New("interrupted")
	}
	g.State, g.Why = rollStopped, strings.TrimPrefix(err.Error(), "region "+g.Region+": ")
	return exit.With(exit.Code(err), fmt.Errorf("region %s: %s", g.Region, g.Why))
}

// plan asks a region what would change. It returns an error if the region is
// not healthy.
func (r *rollout) plan(ctx context.Context, g *rolledRegion) error {
	all, err := r.checkHealth(ctx, g)
	if err != nil {
		return err
	}
	var p *regionpb.SchemaPlan
	err = r.ask(ctx, r.e.client.Timeout(), gatewaysIn(all.nodes), func(ctx context.Context, c regionpb.RegionServiceClient, at client.Endpoint) error {
		answer, err := c.PlanSchema(ctx, &regionpb.PlanSchemaRequest{Files: r.files})
		p, g.node = answer.GetPlan(), at
		return err
	})
	g.hash, g.Steps = p.GetHash(), stepsOf(p.GetSteps())
	if err == nil && len(g.Steps) == 0 {
		g.State = rollUnchanged
	}
	return err
}

// load loads the files in a region and waits until every node has them in
// effect. It then watches the region until r.soak has passed since the last
// change.
func (r *rollout) load(ctx context.Context, g *rolledRegion) error {
	before, err := r.checkHealth(ctx, g)
	if err != nil {
		return err
	}
	if g.State != rollUnchanged {
		g.loaded = true // set before the request: if it is refused, reverting it changes nothing
		err := r.ask(ctx, effectLimit, []client.Endpoint{g.node}, func(ctx context.Context, c regionpb.RegionServiceClient, _ client.Endpoint) error {
			_, err := c.ApplySchema(ctx, &regionpb.ApplySchemaRequest{Files: r.files, Hash: g.hash, Who: r.who})
			return err
		})
		if err != nil {
			return err
		}
		r.e.note("%s: loaded at %s; the others follow", g.Region, g.node.Name)
	}
	if err := r.waitInEffect(ctx, g); err != nil {
		return err
	}
	soak := r.soak
	if g.State == rollUnchanged { // an earlier run may have stopped during the soak time
		changed, err := r.changed(ctx, g)
		if soak -= time.Since(changed).Round(time.Second); err != nil || soak <= 0 {
			return err
		}
	}
	r.e.note("%s: in effect at every node; watched for %s", g.Region, shortDuration(soak))
	if err := r.watch(ctx, g, before, soak); err != nil {
		return err
	}
	if g.State != rollUnchanged {
		g.State = rollDone
	}
	return nil
}

// changed returns when the schema of a region last changed.
func (r *rollout) changed(ctx context.Context, g *rolledRegion) (last time.Time, err error) {
	err = r.ask(ctx, r.e.client.Timeout(), []client.Endpoint{g.node}, func(ctx context.Context, c regionpb.RegionServiceClient, _ client.Endpoint) error {
		h, err := c.SchemaHistory(ctx, &regionpb.SchemaHistoryRequest{})
		for _, change := range h.GetChanges() {
			if at := time.UnixMilli(change.GetUnixMs()); at.After(last) {
				last = at
			}
		}
		return err
	})
	return last, err
}

// waitInEffect waits until every node of a region has the schema in effect.
func (r *rollout) waitInEffect(ctx context.Context, g *rolledRegion) error {
	for waited := time.Duration(0); ; waited += effectCheckEvery {
		all, err := r.observe(ctx, g)
		if err != nil {
			return err
		}
		lacks, err := r.notInEffect(ctx, g, all.nodes)
		if err != nil || lacks == "" {
			return err
		}
		if waited >= effectLimit {
			return fmt.Errorf("not in effect everywhere after %v: %s", effectLimit, lacks)
		}
		if err := r.e.pause(ctx, effectCheckEvery); err != nil {
			return err
		}
	}
}

// notInEffect describes what is not in effect yet, or returns "". A step that
// failed is an error.
func (r *rollout) notInEffect(ctx context.Context, g *rolledRegion, all []survey.Process) (lacks string, err error) {
	var mu sync.Mutex
	var have []*regionpb.SchemaStatusResponse
	var silent []string
	var group errgroup.Group
	group.SetLimit(64)
	for _, s := range all {
		group.Go(func() error {
			var answer *regionpb.SchemaStatusResponse
			err := r.ask(ctx, r.e.client.Timeout(), []client.Endpoint{{Role: "region", Address: s.Address}}, func(ctx context.Context, c regionpb.RegionServiceClient, _ client.Endpoint) (err error) {
				answer, err = c.SchemaStatus(ctx, &regionpb.SchemaStatusRequest{})
				return err
			})
			mu.Lock()
			defer mu.Unlock()
			if err == nil {
				have = append(have, answer)
			} else if !s.Gateway && client.NoAnswer(err) && ctx.Err() == nil {
				silent, err = append(silent, s.Name), nil
			}
			return err
		})
	}
	if err := group.Wait(); err != nil {
		return "", err
	}
	slices.SortFunc(have, func(a, b *regionpb.SchemaStatusResponse) int { return strings.Compare(a.GetNode(), b.GetNode()) })
	slices.Sort(silent)
	g.Nodes, g.Silent = []string{}, silent
	for _, s := range have {
		for _, p := range s.GetPending() {
			if p.GetWhy() != "" {
				return "", fmt.Errorf("%s: %s %s %s: %s", s.GetNode(), p.GetAct(), p.GetTable(), p.GetName(), p.GetWhy())
			}
			lacks = cmp.Or(lacks, fmt.Sprintf("%s: %s %s %s waits", s.GetNode(), p.GetAct(), p.GetTable(), p.GetName()))
		}
		if s.GetEffect() != have[0].GetEffect() || s.GetReceived() != have[0].GetReceived() {
			lacks = cmp.Or(lacks, fmt.Sprintf("%s and %s differ", have[0].GetNode(), s.GetNode()))
		}
		g.Nodes = append(g.Nodes, s.GetNode())
	}
	return lacks, nil
}

// ask calls ask with the first of the region nodes that answers. If the files
// are refused, the error has the exit code for wrong usage.
func (r *rollout) ask(ctx context.Context, limit time.Duration, endpoints []client.Endpoint, ask func(context.Context, regionpb.RegionServiceClient, client.Endpoint) error) error {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	return r.e.client.AskFirst(ctx, client.Region, endpoints, func(ctx context.Context, conn *client.Conn) error {
		p := conn.At
		return usageIfRefused(ask(ctx, conn.Region(), p))
	})
}

// shortDuration formats a duration without "0s" and "0m" at the end.
func shortDuration(d time.Duration) string {
	return strings.Replace(strings.Replace(d.String(), "m0s", "m", 1), "h0m", "h", 1)
}

// print prints the state of each region. If the rollout stopped, it also prints
// the commands that continue or revert it.
func (r *rollout) print(stopped error) error {
	var names []string
	for _, g := range r.regions {
		names = append(names, g.Region)
	}
	again := fmt.Sprintf("firebreak schema apply %s --regions %s --soak %s", r.dir, strings.Join(names, ","), shortDuration(r.soak))
	rows := [][]string{}
	for _, g := range r.regions {
		what := g.Why
		if g.State == rollStopped {
			g.Next = append(g.Next, again)
			what += "; to go on: " + again
		}
		if stopped != nil && g.loaded {
			back := "firebreak schema apply FORMER --node " + g.node.Flag()
			g.Next = append(g.Next, back)
			what += "; to take it back, with the files as they were in FORMER: " + back
		}
		if len(g.Silent) > 0 {
			what += "; alive and out of reach: " + trouble.Abbreviate(g.Silent)
		}
		rows = append(rows, []string{g.Region, g.State, strconv.Itoa(len(g.Steps)), strconv.Itoa(len(g.Nodes)), strings.TrimPrefix(what, "; ")})
	}
	if r.e.format != formatTable {
		return r.e.json(struct {
			Complete bool            `json:"complete"`
			Regions  []*rolledRegion `json:"regions"`
		}{stopped == nil, r.regions})
	}
	return r.e.table([]string{"REGION", "STATE", "STEPS", "NODES", "WHAT"}, rows)
}
