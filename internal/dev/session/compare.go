package session

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"github.com/firebreak-dev/firebreak/internal/dev/devfleet"
	"github.com/firebreak-dev/firebreak/internal/dev/fault"
)

// Comparison shows what one fault did to two fleets of the same nodes: one of two levels, and
// one that is flat. It is the output of `dev compare -o json`.
type Comparison struct {
	Fault     string  `json:"fault"`
	Regions   int     `json:"regions"`
	Workers   int     `json:"workers"` // of each region
	Seed      uint64  `json:"seed"`
	Duration  float64 `json:"duration_s"`
	Version   string  `json:"version"`
	TwoLevels Side    `json:"two_levels"`
	Flat      Side    `json:"flat"`

	OfEdges bool `json:"-"` // the fault is about edges, and the flat fleet had no canaries
}

// Side is what a fault did to one fleet.
type Side struct {
	Nodes    int   `json:"nodes"`             // of regions, all in all
	Touched  int   `json:"nodes_touched"`     // region nodes that took rows of the faulted workers, or ended
	Rows     int64 `json:"rows_written"`      // rows of the faulted workers that nodes took, in all
	Bytes    int64 `json:"bytes"`             // between region nodes, from the fault to the end of the check
	Restarts int64 `json:"restarts"`          // of region nodes
	Withheld int   `json:"nodes_withholding"` // region nodes that could not show a record
	Requests int   `json:"requests"`          // through the edges
	Failed   int   `json:"requests_failed"`

	Edges    int  `json:"edges"`
	Lost     int  `json:"edges_lost"`                    // that hung or crashed
	AtLost   int  `json:"requests_failed_at_lost_edges"` // among Failed
	Stopped  int  `json:"tries_of_stopped_machines"`     // that had stopped over 2 s before
	Canaries bool `json:"canaries"`                      // the router had them

	Deploy *Deploy `json:"deploy,omitempty"` // only with the fault bad-deploy
}

// Deploy counts the requests for a badly deployed app at two proxies outside the broken region.
type Deploy struct {
	Requests          int `json:"requests"` // at each proxy
	FailedWithHome    int `json:"failed_with_home"`
	FailedWithoutHome int `json:"failed_without_home"`
}

// poisonedEdges is the default number of edges with the fault poison-edge.
const poisonedEdges = 30

// Compare runs a fault against the regions of cfg, and then against the same nodes as one flat
// region. Each run lasts for cfg.ExitAfter, in a temporary directory. The fault begins after a
// quarter of that time.
func Compare(ctx context.Context, cfg Config, command fault.Command) (Comparison, error) {
	c := Comparison{
		Fault: command.String(), Regions: len(cfg.Spec.Regions), Workers: cfg.Spec.Workers,
		Seed: cfg.Seed, Duration: cfg.ExitAfter.Seconds(), Version: cfg.Version, OfEdges: command.Kind == fault.PoisonEdge,
	}
	dir, err := os.MkdirTemp("", "firebreak-compare-")
	if err != nil {
		return c, fmt.Errorf("create a temporary directory: %w", err)
	}
	defer os.RemoveAll(dir)
	if c.OfEdges {
		cfg.Edges = cmp.Or(cfg.Edges, poisonedEdges)
	}
	say := newProgress(cfg.Progress)
	for _, layout := range []struct {
		name string
		spec devfleet.Spec
		into *Side
	}{{"two-levels", cfg.Spec, &c.TwoLevels}, {"flat", cfg.Spec.Flat(), &c.Flat}} {
		say.sayf("running the %s fleet for %v; with startup and self-check this takes a minute or two",
			layout.name, cfg.ExitAfter)
		cfg.Spec, cfg.Data, cfg.Out = layout.spec, filepath.Join(dir, layout.name), io.Discard
		cfg.NoCanary = c.OfEdges && layout.into == &c.Flat
		if *layout.into, err = measure(ctx, cfg, command, say); err != nil {
			return c, fmt.Errorf("%s: %w", layout.name, err)
		}
	}
	if cfg.Requests > 0 && min(c.TwoLevels.Requests, c.Flat.Requests) == 0 {
		say.sayf("no requests were served within %v, so the table has no request figures: use a longer --duration",
			cfg.ExitAfter)
	}
	return c, nil
}

var errInterrupted = errors.New("interrupted")

// measure runs one fleet, and returns what the fault did to it.
func measure(ctx context.Context, cfg Config, command fault.Command, say *progress) (Side, error) {
	s := &session{Config: cfg, say: say, throwAway: true}
	s.steps = fault.Script{{At: cfg.ExitAfter / 4, Command: command, Line: 1}}
	var deploy *Deploy
	if command.Kind == fault.BadDeploy {
		deploy = &Deploy{}
		s.beforeHeal = deploy.measure
	}
	if err := s.run(ctx); err != nil {
		return Side{}, err
	}
	if len(s.result.Faults) == 0 {
		return Side{}, errors.Join(errInterrupted, ctx.Err())
	}
	v, e := s.result.Faults[0], s.result.Edges
	out := Side{
		Nodes: len(s.fleet.Plan().Of(devfleet.Region)), Touched: v.Nodes, Rows: v.Written, Withheld: v.Withholding,
		Requests: e.Requests, Failed: e.Errors, AtLost: e.LostEdge, Stopped: e.StoppedMachine,
		Edges: len(s.edges), Lost: v.Edges, Canaries: !cfg.NoCanary, Deploy: deploy,
	}
	for _, r := range v.Regions {
		out.Bytes += r.Bytes
		out.Restarts += r.Restarts
	}
	return out, nil
}

// measure sends the requests. The home is the last region, which in a flat fleet is the only one.
func (d *Deploy) measure(ctx context.Context, s *session) error {
	with, err := s.world.TryDeploy(ctx, s.Spec.Regions[len(s.Spec.Regions)-1])
	if err != nil {
		return err
	}
	without, err := s.world.TryDeploy(ctx, "")
	*d = Deploy{Requests: with.Requests, FailedWithHome: with.Failed, FailedWithoutHome: without.Failed}
	return err
}
