// Package standin looks after the machines of this worker while its daemon is silent. It
// touches only machines with the trait Verify.
//
// A StandIn does what the daemon does for a source that fails: it runs
// each machine's check, withdraws a machine whose port has closed, and marks the others as
// unconfirmed after a minute.
package standin

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/claim"
	"github.com/firebreak-dev/firebreak/internal/fleet/evidence"
	"github.com/firebreak-dev/firebreak/internal/fleet/trait"
	"github.com/firebreak-dev/firebreak/internal/host/terminal/printable"
	"github.com/firebreak-dev/firebreak/internal/host/timing/beat"
	"github.com/firebreak-dev/firebreak/internal/host/timing/wakeup"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	"github.com/firebreak-dev/firebreak/region/internal/machines/ledger"
	"github.com/firebreak-dev/firebreak/region/internal/machines/machineindex"
	"github.com/firebreak-dev/firebreak/region/machine"
)

// maxResult limits the result of a check, in bytes.
const maxResult = 200

// machinesPerSecond limits the rows that regular rounds read. A cluster has thousands.
const machinesPerSecond = 1000

// Ledger is the part of the node's ledger that a StandIn uses.
type Ledger interface {
	Verified(context.Context) ([]fleet.MachineID, error)
	Amend(context.Context, func(*machine.Input) bool) (ledger.Written, error)
}

// Config configures a StandIn. All fields are required.
type Config struct {
	Self     fleet.Worker
	Ledger   Ledger
	Machines func(context.Context, []machineindex.Key) ([]*regionv1.Machine, error)
	IsSilent func() bool // reports whether the daemon is gone, or hangs
	OnWrite  func()      // called after a write, so that the daemon reads the rows again
	Logger   *slog.Logger
}

// StandIn looks after unconfirmed machines. Safe for concurrent use.
type StandIn struct {
	// Set by New, then constant.
	cfg   Config
	wake  chan struct{} // capacity 1; the daemon or the rows may have changed
	found chan struct{} // capacity 1; a watch has new evidence

	// Owned by Run.
	watches map[fleet.MachineID]*watch // empty unless the daemon is silent
	tasks   sync.WaitGroup
}

// New returns a StandIn. Run starts it.
func New(cfg Config) *StandIn {
	return &StandIn{cfg: cfg, wake: make(chan struct{}, 1), found: make(chan struct{}, 1), watches: map[fleet.MachineID]*watch{}}
}

// Changed says that the daemon has come or gone, or that peers have returned rows. It never blocks.
func (s *StandIn) Changed() { wakeup.Send(s.wake) }

// Run looks after the machines until ctx ends.
func (s *StandIn) Run(ctx context.Context) error {
	defer s.tasks.Wait()
	wasSilent := false
	for due := true; ; {
		pause := time.Second
		if silent := s.cfg.IsSilent(); due || len(s.watches) > 0 || silent != wasSilent {
			err := s.round(ctx, silent)
			if err != nil && ctx.Err() == nil {
				s.cfg.Logger.Debug("cannot look after the machines of a silent daemon", "err", err)
			}
			due = err != nil
			wasSilent = silent
			pause *= time.Duration(1 + len(s.watches)/machinesPerSecond)
		}
		select {
		case <-s.wake:
			due = true
		case <-s.found:
		case <-beat.Next(pause):
		case <-ctx.Done():
			return nil
		}
	}
}

// round finds the unconfirmed machines, and writes what is known of them.
func (s *StandIn) round(ctx context.Context, silent bool) error {
	rows, err := s.unconfirmedRows(ctx, silent)
	if err != nil {
		return err
	}
	s.followWatches(ctx, rows)
	due := false
	for id, row := range rows {
		due = due || s.watches[id].differsFrom(row)
	}
	if !due {
		return nil
	}
	written, err := s.cfg.Ledger.Amend(ctx, s.amend)
	if written.Changed > 0 {
		s.cfg.OnWrite()
	}
	return err
}

func (s *StandIn) unconfirmedRows(ctx context.Context, silent bool) (map[fleet.MachineID]*regionv1.Machine, error) {
	if !silent {
		return nil, nil
	}
	ids, err := s.cfg.Ledger.Verified(ctx)
	if err != nil {
		return nil, err
	}
	var keys []machineindex.Key
	for _, id := range ids {
		keys = append(keys, machineindex.Key{Worker: s.cfg.Self, ID: id})
	}
	rows, err := s.cfg.Machines(ctx, keys)
	out := map[fleet.MachineID]*regionv1.Machine{}
	for i, row := range rows {
		terminates := claim.StateOf(row) == claim.Stopping && trait.Of(row.GetMetadata()).Terminating
		if claim.StateOf(row) == claim.Started || terminates {
			out[ids[i]] = row
		}
	}
	return out, err
}

// amend changes a row to what is known of its machine. A daemon that has come back knows better.
func (s *StandIn) amend(in *machine.Input) bool {
	m := &in.Machine
	w := s.watches[m.ID]
	if w == nil || m.State != claim.StateOf(w.row) || !s.cfg.IsSilent() {
		return false
	}
	found := w.results()
	finding := w.finding()
	if finding.Verdict() == evidence.Gone {
		s.cfg.Logger.Warn("withdrawing a machine whose daemon is silent, because its port has closed or is about to", "machine", m.ID)
		m.State = claim.Ended
		return true
	}
	metadata, err := trait.Edit(m.Metadata, func(t *trait.Traits) {
		t.Unconfirmed = t.Unconfirmed || finding == evidence.Silent
		if found.result.Status != 0 {
			t.Result, t.Output = printable.Clip(found.result.Summary, maxResult), ""
		}
		w.notePort(t)
	})
	if err == nil && len(metadata) <= fleet.MaxMetadata {
		m.Metadata = metadata
	}
	in.Health = claim.Health(found.result.Status) // they have the same numbers
	return true
}
