package session

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/dev/devfleet"
	"github.com/firebreak-dev/firebreak/internal/dev/rehearsal"
	"github.com/firebreak-dev/firebreak/internal/dev/verify/audit"
	"github.com/firebreak-dev/firebreak/internal/dev/verify/propagation"
)

// Rehearsal is the result of an upgrade. Its keys are a contract: see `firebreak dev upgrade --help`.
type Rehearsal struct {
	Checks []devfleet.Check `json:"checks"` // of the upgrade, and of the fleet after it
	OK     bool             `json:"ok"`
	Up     rehearsal.Result `json:"up"`

	Catalogs devfleet.Check `json:"-"` // also among Checks
}

// Upgrade says what to rehearse.
type Upgrade struct {
	From, To string        // paths of the programs
	Pause    time.Duration // between two restarts
}

// Rehearse starts a fleet of processes with one program, and rolls it to another. The result is nil
// if the run did not reach its check. The fleet's temporary directory stays after a failure, and the
// error names it.
func Rehearse(ctx context.Context, cfg Config, u Upgrade) (*Rehearsal, error) {
	dir, err := os.MkdirTemp("", "firebreak-upgrade-")
	if err != nil {
		return nil, fmt.Errorf("create a temporary directory: %w", err)
	}
	cfg.Data, cfg.Checkpoints, cfg.Out = filepath.Join(dir, "fleet"), filepath.Join(dir, "copies"), io.Discard
	if cfg.Schema, err = audit.WriteSchema(dir); err != nil {
		return nil, err
	}
	r := &Rehearsal{}
	s := &session{Config: cfg, say: newProgress(cfg.Progress), throwAway: true, binary: u.From}
	s.drive = func(ctx context.Context, s *session) error { return r.roll(ctx, s, u) }
	err = s.run(ctx)
	if ctx.Err() != nil {
		return nil, errors.Join(errInterrupted, os.RemoveAll(dir))
	}
	if s.result.Checks == nil {
		r = nil
	} else {
		err = cmp.Or(r.judge(s.result), err)
	}
	if err != nil {
		return r, fmt.Errorf("%w\nthe logs of the nodes are in %s", err, cfg.Data)
	}
	return r, os.RemoveAll(dir)
}

// roll rolls the fleet to the newer program.
func (r *Rehearsal) roll(ctx context.Context, s *session, u Upgrade) (err error) {
	if !s.awaitRequests(ctx) {
		return nil
	}
	r.Up, err = rehearsal.Roll(ctx, rehearsal.Config{Fleet: s.world, Copies: s.Checkpoints, Requests: s.tally, Pause: u.Pause, Say: s.say.say}, u.To)
	if ctx.Err() != nil {
		return nil // Ctrl-C
	}
	return err
}

// judge collects the checks, and returns those that failed as an error. Final describes the
// fleet after the upgrade.
func (r *Rehearsal) judge(final Report) error {
	r.Catalogs = rehearsal.CheckCatalogs(final.Propagation[propagation.Catalog])
	r.Checks = slices.Concat(r.Up.Checks(), []devfleet.Check{r.Catalogs}, final.Checks)
	err := devfleet.Result{Checks: r.Checks}.Err()
	r.OK = err == nil
	return err
}
