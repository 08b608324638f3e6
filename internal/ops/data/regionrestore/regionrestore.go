// Package regionrestore carries out an operator's decision about a region that has lost data: to restore its
// checkpoints, or to start over. Package region/internal/database/recovery describes what the nodes do.
package regionrestore

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/client"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
	regionpb "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

// Config says which checkpoints to restore.
type Config struct {
	Region string
	From   string // address of the checkpoints, as the nodes reach it; empty means each node's own
	Of     string // node that made them; empty means all nodes

	Note func(format string, args ...any) // reports progress; required
}

// Result lists the checkpoints that were read.
type Result struct {
	Region      string       `json:"region"`
	Checkpoints []Checkpoint `json:"checkpoints"`
}

// Checkpoint is the newest checkpoint of one node.
type Checkpoint struct {
	Node   string    `json:"node"`
	Moment time.Time `json:"moment,omitzero"`
	Added  bool      `json:"added"`
	Damage string    `json:"damage,omitempty"`
}

const unfinished = "the restore is not finished: fix this, and run the command again"

// Run merges the checkpoints into the running nodes. If the checkpoints are from after a reseed that the
// nodes do not know of, it first restarts the nodes. After an error the nodes keep waiting, and Run can
// be repeated.
func Run(ctx context.Context, c *client.Client, cfg Config) (Result, error) {
	nodes, err := find(ctx, c, cfg.Region)
	if err != nil {
		return Result{}, err
	}
	for { // each round but the last raises the generation
		m := merger{Config: cfg, client: c, nodes: nodes, result: Result{Region: cfg.Region, Checkpoints: []Checkpoint{}}}
		if err := m.run(ctx); err != nil || m.later == nil {
			return m.result, err
		}
		if err := adoptGeneration(ctx, c, cfg, nodes, m.later); err != nil {
			return Result{}, err
		}
	}
}

// merger lets the nodes merge checkpoints while they stay in one generation.
type merger struct {
	Config
	client *client.Client
	nodes  []client.Endpoint

	result     Result
	later      *regionpb.LaterCheckpoint // at which a node has stopped; nil if none has
	otherFirst bool                      // a node has skipped a checkpoint of another first generation
}

// run holds the nodes, lets them merge, and releases them.
func (m *merger) run(ctx context.Context) error {
	if _, err := tell(ctx, m.client, m.nodes, regionpb.RecoverStep_RECOVER_STEP_HOLD); err != nil {
		return err
	}
	err := m.mergeAll(ctx, false)
	if err == nil && m.later == nil && m.otherFirst {
		// They may also be left from an earlier fleet with the same names, so the region's own come first.
		if m.result.added() {
			m.Note("skipped the checkpoints from before the global nodes were rebuilt: if data is still missing, run the command again")
		} else {
			m.Note("the checkpoints are from before the global nodes were rebuilt")
			err = m.mergeAll(ctx, true)
		}
	}
	if err != nil {
		if !m.result.added() { // a node whose release fails only keeps waiting
			_, _ = tell(context.WithoutCancel(ctx), m.client, m.nodes, regionpb.RecoverStep_RECOVER_STEP_RELEASE)
		}
		return fmt.Errorf("%w\n%s", err, unfinished)
	}
	_, err = tell(ctx, m.client, m.nodes, regionpb.RecoverStep_RECOVER_STEP_RELEASE)
	return err
}

// mergeAll asks one node after the other, until one finds a checkpoint of a later generation.
func (m *merger) mergeAll(ctx context.Context, anyFirst bool) error {
	request := &regionpb.RecoverRequest{Step: regionpb.RecoverStep_RECOVER_STEP_MERGE, From: m.From, Of: m.Of, AnyFirstGeneration: anyFirst}
	if m.From == "" && m.Of == "" { // each reads its own
		for _, n := range m.nodes {
			request.Skip = append(request.Skip, n.Name)
		}
	}
	for _, n := range m.nodes {
		m.Note("%s is reading checkpoints", n.Name)
		answer, err := ask(ctx, m.client, n, request)
		if err != nil {
			return err
		}
		for _, c := range answer.GetCheckpoints() {
			request.Skip = append(request.Skip, c.GetNode())
			m.result.add(c)
		}
		m.otherFirst = m.otherFirst || answer.GetOtherFirstGeneration()
		if m.later = answer.GetLater(); m.later != nil {
			return nil
		}
	}
	return nil
}

// add lists a checkpoint once, even if several nodes have read it.
func (r *Result) add(m *regionpb.MergedCheckpoint) {
	c := Checkpoint{Node: m.GetNode(), Added: m.GetAdded(), Damage: m.GetDamage()}
	if ms := m.GetMomentUnixMs(); ms != 0 {
		c.Moment = time.UnixMilli(ms).UTC()
	}
	i := slices.IndexFunc(r.Checkpoints, func(o Checkpoint) bool { return o.Node == c.Node && o.Moment.Equal(c.Moment) })
	if i < 0 {
		r.Checkpoints = append(r.Checkpoints, c)
	} else if c.Added {
		r.Checkpoints[i] = c
	}
}

func (r Result) added() bool {
	return slices.ContainsFunc(r.Checkpoints, func(c Checkpoint) bool { return c.Added })
}

// Err returns an error with an exit code if nothing was restored, or if a checkpoint is damaged.
func (r Result) Err() error {
	var damage []error
	for _, c := range r.Checkpoints {
		if c.Damage != "" {
			damage = append(damage, fmt.Errorf("the latest checkpoint of %s is damaged, so its last writes may be missing: %s", c.Node, c.Damage))
		}
	}
	code := exit.NotFound
	if len(damage) > 0 {
		code = exit.Partial
	}
	switch {
	case !r.added():
		return exit.With(code, errors.Join(errors.Join(damage...), fmt.Errorf(
			"the nodes found no checkpoint with data that region %s lacks\n"+
				"If the checkpoints are elsewhere: %s\n"+
				"If they are of a host that was removed, add --of NODE.\n"+
				"To continue without lost data: %s", r.Region,
			fleet.Command("region", "restore", r.Region, "--from", "LOCATION"), fleet.Command("region", "start-over", r.Region))))
	case len(damage) > 0:
		return exit.With(code, errors.Join(damage...))
	}
	return nil
}
