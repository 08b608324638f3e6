package replicaset

import (
	"context"
	"log/slog"
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/host/timing/backoff"
	"github.com/firebreak-dev/firebreak/internal/host/timing/beat"
	"github.com/firebreak-dev/firebreak/internal/host/timing/wakeup"
	"github.com/firebreak-dev/firebreak/region/table"
)

const (
	lookEvery = 250 * time.Millisecond // on a replica; other nodes wait for a daemon with a shared source
	differFor = 5 * time.Minute        // before an alarm; longer than a rolling restart with new settings
)

// Index is the part of the node's index that a Writer uses.
type Index interface {
	AdviseReplica(current bool) Advice
	DifferingCopies(since time.Time) (shown fleet.Worker, names []string)
	CatchUp(context.Context) error
}

// Config configures a Writer. All fields except AlarmsEarlier are required.
type Config struct {
	Self          fleet.Worker
	Index         Index
	IsCurrent     func() bool
	SetWorker     func(context.Context, func(*table.Worker)) error
	AlarmsEarlier time.Duration // shortens the time before alarms, for tests
	Logger        *slog.Logger
}

// Writer keeps this worker's state as a replica in its row. Safe for concurrent use.
type Writer struct {
	cfg  Config
	wake chan struct{} // capacity 1
}

// NewWriter returns a Writer. Run starts it.
func NewWriter(cfg Config) *Writer { return &Writer{cfg: cfg, wake: make(chan struct{}, 1)} }

// Changed says that the result of Config.IsCurrent may have changed. It never blocks.
func (w *Writer) Changed() { wakeup.Send(w.wake) }

// Run writes the state after each change, until ctx ends.
func (w *Writer) Run(ctx context.Context) error {
	for {
		a := w.cfg.Index.AdviseReplica(w.cfg.IsCurrent())
		if a.Want != a.Has {
			w.write(ctx)
		}
		var look <-chan time.Time
		if a.IsReplica || a.Want.Current {
			look = beat.Next(lookEvery)
		}
		select {
		case <-w.wake:
		case <-look:
		case <-ctx.Done():
			return nil
		}
	}
}

// write decides within the transaction, because a write can wait for a long time.
func (w *Writer) write(ctx context.Context) {
	var a Advice
	err := w.cfg.SetWorker(ctx, func(row *table.Worker) {
		a = w.cfg.Index.AdviseReplica(w.cfg.IsCurrent())
		if a.Want != a.Has {
			row.SetReplica(a.Want)
		}
	})
	if err == nil {
		err = w.cfg.Index.CatchUp(ctx)
	}
	switch {
	case err != nil: // other alarms report a store that fails
		w.cfg.Logger.Debug("cannot write whether this replica is current", "err", err)
		_ = backoff.Wait(ctx, time.Second) // Run sees the end of ctx
	case a.Reason != "":
		w.cfg.Logger.Info("readers now get the cluster's machines from this replica", "why", a.Reason, "peer", a.Shown)
	}
}

// Alarms reports that this replica and the shown one have listed different machines for a long time.
func (w *Writer) Alarms() (out alarm.Findings) {
	shown, names := w.cfg.Index.DifferingCopies(time.Now().Add(w.cfg.AlarmsEarlier - differFor))
	if len(names) > 0 {
		slices.Sort(names)
		out.Raise(alarm.ReplicasDiffer, alarm.Args{
			"worker": string(w.cfg.Self), "shown": string(shown), "machines": alarm.NameFew("machine", slices.Values(names)),
		})
	}
	return out
}
