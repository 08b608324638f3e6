// Package rollout loads schema files, on one node or region by region, and compares the schema of
// nodes.
//
// Regions do not communicate about a rollout: Run coordinates them from outside. It changes nothing
// unless every region is healthy and would make the same change. It then loads one region, waits
// until every node there has the schema in effect, and watches the region's health for the soak time
// before it loads the next. Any problem stops it. A rollout keeps no state, so the same call
// continues it: regions that already have the schema are watched for the rest of their soak time.
//
// If a node refuses the files, the error has the exit code for wrong usage.
package rollout

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/firebreak-dev/firebreak/internal/client"
	"github.com/firebreak-dev/firebreak/internal/engine/schema/sqlfile"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
	regionpb "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

// Config describes a rollout. All fields are required.
type Config struct {
	Files
	Who     string        // name for the history
	Regions []string      // in the order of loading
	Soak    time.Duration // how long a region must stay healthy before the next one begins

	Pause func(context.Context, time.Duration) error // waits between checks
	Note  func(format string, args ...any)           // reports progress
}

// rollout is one call of Run.
type rollout struct {
	Config
	client  *client.Client
	files   []sqlfile.File
	regions []*Region // in the order of Config.Regions
}

// Run loads the files region by region. It returns an error if the rollout could not begin. If it
// has stopped later, see Result.Err.
func Run(ctx context.Context, c *client.Client, cfg Config) (Result, error) {
	files, err := cfg.read()
	if err != nil {
		return Result{}, err
	}
	if err := checkNames(ctx, c, cfg.Regions); err != nil {
		return Result{}, err
	}
	r := &rollout{Config: cfg, client: c, files: files}
	for _, name := range cfg.Regions {
		r.regions = append(r.regions, &Region{Region: name, State: Waits, Nodes: []string{}, Steps: []Step{}})
	}
	at, err := r.run(ctx)
	if err == nil {
		return Result{Complete: true, Regions: r.regions}, nil
	}
	err = at.stop(err)
	if exit.Code(err) == exit.Usage && !slices.ContainsFunc(r.regions, func(g *Region) bool { return g.loaded }) {
		return Result{}, err // the files are refused
	}
	r.addNextCommands()
	return Result{Regions: r.regions, stopped: exit.With(exit.Partial, err)}, nil
}

// checkNames refuses a region that a router does not know, or that is named twice.
func checkNames(ctx context.Context, c *client.Client, names []string) error {
	regions, err := c.Regions(ctx)
	if err != nil {
		return err
	}
	var known []string
	for _, r := range regions {
		known = append(known, r.GetRegion())
	}
	for i, name := range names {
		if slices.Contains(names[:i], name) {
			return exit.Usagef("region %s is named twice", name)
		}
		if !slices.Contains(known, name) {
			return exit.Usagef("unknown region %q: the regions are %s", name, strings.Join(known, ", "))
		}
	}
	return nil
}

// run first makes a plan in every region, and then loads the files region by
// region. It stops at the first problem, and returns it with its region.
func (r *rollout) run(ctx context.Context) (*Region, error) {
	for _, g := range r.regions {
		if err := r.plan(ctx, g); err != nil {
			return g, err
		}
	}
	var first *Region
	for _, g := range r.regions {
		switch {
		case g.State == Unchanged:
		case first == nil:
			first = g
		case g.hash != first.hash:
			return g, fmt.Errorf("the files would make different changes here than in region %s, so nothing was changed: "+
				"'firebreak schema plan %s --node %s' shows the changes for this region", first.Region, r.Dir, g.node.Flag())
		}
	}
	for _, g := range r.regions {
		if err := r.load(ctx, g); err != nil {
			return g, err
		}
	}
	return nil, nil
}

// plan asks a region what would change. It returns an error if the region is
// not healthy.
func (r *rollout) plan(ctx context.Context, g *Region) error {
	seen, err := checkHealth(ctx, r.client, g.Region)
	if err != nil {
		return err
	}
	gateways := seen.gateways()
	err = askRegion(ctx, r.client, r.client.Timeout(), gateways, func(ctx context.Context, conn *client.Conn) error {
		plan, err := askPlan(ctx, conn, r.files)
		g.node, g.hash, g.Steps = conn.At, plan.Hash, plan.Steps
		for _, note := range plan.Notes {
			r.Note("%s: %s", g.Region, note)
		}
		return err
	})
	if err == nil && len(g.Steps) == 0 {
		g.State = Unchanged
	}
	return err
}

// load loads the files in a region and waits until every node has them in
// effect. It then watches the region until the soak time has passed since the
// last change.
func (r *rollout) load(ctx context.Context, g *Region) error {
	before, err := checkHealth(ctx, r.client, g.Region)
	if err != nil {
		return err
	}
	if g.State != Unchanged {
		if err := r.apply(ctx, g); err != nil {
			return err
		}
		r.Note("%s: schema loaded on %s; waiting for the other nodes", g.Region, g.node.Name)
	}
	if err := r.waitInEffect(ctx, g); err != nil {
		return err
	}
	soak := r.Soak
	if g.State == Unchanged { // an earlier run may have stopped during the soak time
		changed, err := r.lastChange(ctx, g)
		if err != nil {
			return err
		}
		soak -= time.Since(changed).Round(time.Second)
		if soak <= 0 {
			return nil
		}
	}
	r.Note("%s: in effect on %d of %d nodes; watching the region's health for %s",
		g.Region, len(g.Nodes), len(g.Nodes)+len(g.Silent), shortDuration(soak))
	if err := r.watch(ctx, g.Region, before, soak); err != nil {
		return err
	}
	if g.State != Unchanged {
		g.State = InEffect
	}
	return nil
}

// apply loads the files on the node that has made the plan.
func (r *rollout) apply(ctx context.Context, g *Region) error {
	g.loaded = true // set before the request: if it is refused, reverting it changes nothing
	planner := []client.Endpoint{g.node}
	return askRegion(ctx, r.client, effectLimit, planner, func(ctx context.Context, conn *client.Conn) error {
		_, err := conn.Region().ApplySchema(ctx, &regionpb.ApplySchemaRequest{Files: filesProto(r.files), Hash: g.hash, Who: r.Who})
		return err
	})
}

// lastChange returns when the schema of a region last changed.
func (r *rollout) lastChange(ctx context.Context, g *Region) (last time.Time, err error) {
	planner := []client.Endpoint{g.node}
	err = askRegion(ctx, r.client, r.client.Timeout(), planner, func(ctx context.Context, conn *client.Conn) error {
		history, err := conn.Region().SchemaHistory(ctx, &regionpb.SchemaHistoryRequest{})
		for _, change := range history.GetChanges() {
			if at := time.UnixMilli(change.GetUnixMs()); at.After(last) {
				last = at
			}
		}
		return err
	})
	return last, err
}
