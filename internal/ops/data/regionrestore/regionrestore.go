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

// Run merges the checkpoints into the running nodes. After an error the nodes keep waiting, and Run can
// be repeated.
func Run(ctx context.Context, c *client.Client, cfg Config) (Result, error) {
	nodes, err := find(ctx, c, cfg.Region)
	if err != nil {
		return Result{}, err
	}
	if _, err := tell(ctx, c, nodes, regionpb.RecoverStep_RECOVER_STEP_HOLD); err != nil {
		return Result{}, err
	}
	request := &regionpb.RecoverRequest{Step: regionpb.RecoverStep_RECOVER_STEP_MERGE, From: cfg.From, Of: cfg.Of}
	if cfg.From == "" && cfg.Of == "" { // each reads its own
		for _, n := range nodes {
			request.Skip = append(request.Skip, n.Name)
		}
	}
	result := Result{Region: cfg.Region, Checkpoints: []Checkpoint{}}
	for _, n := range nodes {
		cfg.Note("%s is reading checkpoints", n.Name)
		answer, err := ask(ctx, c, n, request)
		if err != nil {
			if !result.added() { // a node whose release fails only keeps waiting
				_, _ = tell(context.WithoutCancel(ctx), c, nodes, regionpb.RecoverStep_RECOVER_STEP_RELEASE)
			}
			return Result{}, fmt.Errorf("%w\nthe restore is not finished: fix this, and run the command again", err)
		}
		for _, m := range answer.GetCheckpoints() {
			request.Skip = append(request.Skip, m.GetNode())
			result.add(m)
		}
	}
	_, err = tell(ctx, c, nodes, regionpb.RecoverStep_RECOVER_STEP_RELEASE)
	return result, err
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
