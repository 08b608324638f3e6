// Package rehearsal rehearses an upgrade. It restarts a fleet of processes with another program, node
// by node, while it writes rows and checks answers.
//
// It takes the tiers in one order: regions, global nodes, routers.
package rehearsal

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/firebreak-dev/firebreak/internal/dev/devfleet"
	"github.com/firebreak-dev/firebreak/internal/dev/load/visitor"
	"github.com/firebreak-dev/firebreak/internal/dev/real"
	"github.com/firebreak-dev/firebreak/internal/dev/verify/audit"
	"github.com/firebreak-dev/firebreak/internal/host/timing/backoff"
)

// Config of a roll. All fields are required.
type Config struct {
	Fleet    *real.World    // of processes that are ready, with the schema of package audit
	Copies   string         // its directory for checkpoints
	Requests *visitor.Tally // counts the requests that the caller sends through edges
	Pause    time.Duration  // after each restart, so that each mixture of versions carries traffic
	Say      func(line string)
}

// roll is one call of Roll.
type roll struct {
	cfg   Config
	audit *audit.Auditor
}

// Roll restarts every node with a program. It returns an error if a node does not become
// ready; Result.Checks judges everything else.
func Roll(ctx context.Context, cfg Config, program string) (Result, error) {
	r := &roll{cfg, audit.New(cfg.Fleet.Truth())}
	plan, begun, before := r.cfg.Fleet.Plan(), time.Now(), r.cfg.Requests.Report()
	if _, err := r.audit.Settle(ctx, plan.Of(devfleet.Region)...); err != nil { // the nodes may still load the schema
		return Result{}, err
	}
	out := Result{From: r.cfg.Fleet.Version(ctx, plan.Nodes[0])}
	w := startWitness(ctx, r.cfg.Fleet, r.audit)
	err := r.restartAll(ctx, w, program, &out)
	out.Answers = w.stop()
	if err != nil {
		return out, err
	}
	rows, err := r.audit.Settle(ctx, plan.Of(devfleet.Region)...)
	out.Rows = Rows{rows.Live, rows.Missing, rows.Deleted, rows.Returned}
	after := r.cfg.Requests.Report()
	out.Requests = Requests{
		Sent: after.Requests - before.Requests, Failed: after.Errors - before.Errors,
		Excused: after.Excused - before.Excused, WrongMachine: after.WrongMachine - before.WrongMachine,
		Failure: after.Failure,
	}
	out.To, out.Seconds = r.cfg.Fleet.Version(ctx, plan.Nodes[0]), time.Since(begun).Seconds()
	return out, err
}

// A router dials a gateway again after a pause that grows with the gateway's absence, up to
// maxRedial. The region's other gateway must run until then.
const maxRedial = 8 * time.Second

func (r *roll) restartAll(ctx context.Context, w *witness, program string, out *Result) error {
	f := r.cfg.Fleet
	for _, n := range slices.Concat(f.Plan().Of(devfleet.Region), f.Plan().Of(devfleet.Global), f.Plan().Of(devfleet.Router)) {
		if err := backoff.Wait(ctx, r.cfg.Pause); err != nil {
			return err
		}
		unknown, err := r.unknownMessages(ctx, n)
		if err != nil {
			return err
		}
		d := r.diskOf(n)
		away, err := r.restart(ctx, w, n, d, program)
		if err != nil {
			return fmt.Errorf("restart %v with %s: %w", n, program, err)
		}
		if err := f.WaitReady(ctx, f.Plan().Nodes...); err != nil { // as an operator waits for status
			return err
		}
		r.cfg.Say(fmt.Sprintf("%v runs %s%s, ready after %.1f s", n, f.Version(ctx, n), d, away.Seconds()))
		out.Restarts++
		out.Unknown += unknown
		out.AwaySeconds = max(out.AwaySeconds, away.Seconds())
		if n.Gateway {
			if err := backoff.Wait(ctx, min(away, maxRedial)); err != nil {
				return err
			}
		}
	}
	return backoff.Wait(ctx, r.cfg.Pause)
}

// disk says with which database a region node starts. Its text ends a line of progress.
type disk string

const (
	kept     disk = ""
	emptied  disk = " on an empty disk"
	restored disk = " from a checkpoint of the other release"
)

// diskOf chooses two nodes of the first region that do not keep their database. The first node
// is a gateway, so it makes checkpoints. The second gets its rows from peers of both versions.
func (r *roll) diskOf(n devfleet.Node) disk {
	plan := r.cfg.Fleet.Plan()
	switch first := plan.In(plan.Spec.Regions[0]); {
	case len(first) < 2:
	case n == first[0]:
		return restored
	case n == first[1]:
		return emptied
	}
	return kept
}

// restart restarts one node, and returns for how long it was not ready.
func (r *roll) restart(ctx context.Context, w *witness, n devfleet.Node, d disk, program string) (time.Duration, error) {
	f := r.cfg.Fleet
	if d != kept { // a write that only this disk has would be lost by right
		defer w.holdWrites(n)()
		daemon := f.Daemons[n.Place()]
		if err := daemon.Hold(ctx); err != nil {
			return 0, err
		}
		defer daemon.Release()
		// A peer that shows this write has the daemon's earlier ones too.
		if err := errors.Join(r.audit.Write(ctx, n), r.audit.Spread(ctx, f.Plan().In(n.Region)...)); err != nil {
			return 0, err
		}
	}
	defer w.excuse(n)()
	begun := time.Now()
	if err := f.Stop(ctx, n); err != nil {
		return 0, err
	}
	if err := r.replaceDisk(ctx, n, d, program); err != nil {
		return 0, err
	}
	f.Install(program, n)
	if err := f.Start(ctx, n); err != nil {
		return 0, err
	}
	err := f.WaitReady(ctx, n)
	return time.Since(begun), err
}

func (r *roll) replaceDisk(ctx context.Context, n devfleet.Node, d disk, program string) error {
	if d == kept {
		return nil
	}
	if err := r.cfg.Fleet.Wipe(n); err != nil || d == emptied {
		return err
	}
	dir := filepath.Join(r.cfg.Copies, string(n.Region))
	restore := exec.CommandContext(ctx, program, "checkpoint", "restore",
		"--dir", dir, "--node", string(n.Name), "--to", r.cfg.Fleet.DB(n))
	if out, err := restore.CombinedOutput(); err != nil {
		return fmt.Errorf("restore a checkpoint: %w: %s", err, bytes.TrimSpace(out))
	}
	return nil
}

// unknownMessages returns how many messages of its peers a node has skipped since its start,
// because it does not know their kind. Stray packets do not count.
func (r *roll) unknownMessages(ctx context.Context, n devfleet.Node) (sum int, err error) {
	metrics, err := r.cfg.Fleet.Metrics(ctx, n)
	if err != nil {
		return 0, fmt.Errorf("metrics of %v: %w", n, err)
	}
	for name, count := range metrics {
		if strings.HasPrefix(name, "firebreak_mesh_unknown_total") && !strings.Contains(name, `"packet"`) {
			sum += int(count)
		}
	}
	return sum, nil
}
