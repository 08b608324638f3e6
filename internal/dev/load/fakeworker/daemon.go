// Package fakeworker stands in for the workers of a fleet of real nodes. A [Daemon] is the source of
// one worker's machines for package region/worker, which tells the node. [Hosts] answer requests to
// the machines. A [Platform] decides on which worker a machine runs.
//
// A machine runs before its node hears of it, and is stopped once the node has heard, or
// could not be told, that it has ended.
package fakeworker

import (
	"context"
	"fmt"
	"io"
	"sync"
	"sync/atomic"
	"time"

	"github.com/firebreak-dev/firebreak/internal/dev/devfleet"
	"github.com/firebreak-dev/firebreak/internal/dev/verify/propagation"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	"github.com/firebreak-dev/firebreak/region/worker"
)

// Bounds.
const (
	maxWaiting  = 10_000                 // changes that the node has yet to hear; an Offer beyond waits
	callTimeout = 20 * time.Second       // of one call to the node
	lingers     = time.Second            // between the message that a copy stops and its end, so that edges hear of it first
	retryAfter  = 200 * time.Millisecond // after a failure, as while a node restarts
)

// DaemonConfig of a Daemon.
type DaemonConfig struct {
	Place    devfleet.Place
	Client   regionv1.RegionServiceClient // of the worker's own node
	Hosts    *Hosts
	Truth    *devfleet.Truth
	Tracker  *propagation.Tracker
	Progress func(line string)
}

// Daemon is one worker's daemon. Safe for concurrent use.
type Daemon struct {
	// Set by NewDaemon, then constant.
	cfg    DaemonConfig
	daemon *worker.Daemon
	turn   chan struct{} // held while the node is told; callers get it in the order in which they wait

	told    atomic.Int64
	refusal atomic.Pointer[error] // of the last failed write that was no repetition; nil if there was none

	mu      sync.Mutex
	changed *sync.Cond // one of the following has changed, or the turn is free
	copies  map[fleet.MachineID]*machineCopy
	list    []worker.Machine             // what the node should have, as of the last turn
	timed   map[string]propagation.Write // by id: the writes of this turn whose propagation is measured
	waiting int                          // changes that the node has not been told yet
	behind  bool                         // the node may lack changes of earlier turns
	failing error                        // why the last turn failed; nil after a good one
}

// machineCopy is a machine on this worker.
type machineCopy struct {
	write     propagation.Write // the last one of it
	health    devfleet.Health   // last result of its checks; unspecified before the first
	ended     bool
	destroyed bool // it has ended and will never start again
	last      bool // it was the last machine of its app in the region
	stopping  bool // it runs elsewhere, and ends here soon
	changed   bool // since the last turn
	deployed  bool // since the last turn; then it has changed too
	listed    worker.Machine
}

// NewDaemon makes a daemon. Run starts it.
func NewDaemon(cfg DaemonConfig) (_ *Daemon, err error) {
	d := &Daemon{cfg: cfg, turn: make(chan struct{}, 1), behind: true, copies: map[fleet.MachineID]*machineCopy{}}
	d.changed = sync.NewCond(&d.mu)
	source := worker.Source{List: d.listed, Stop: d.stop, Trusted: true}
	// Without comparisons, what people write by hand stays until the node asks for the list.
	d.daemon, err = worker.New(worker.Config{Node: tap{cfg.Client, d}, Sources: []worker.Source{source}, Compare: -1})
	return d, err
}

// Offer writes changes into the truth, and tells the node later of the last state of each
// machine. It waits while too many changes have not been told.
func (d *Daemon) Offer(ctx context.Context, changes ...devfleet.Change) error {
	return devfleet.WaitFor(ctx, d.changed, func() bool {
		if d.waiting >= maxWaiting {
			return false
		}
		for _, c := range changes {
			d.happen(c)
		}
		return true
	})
}

// happen writes a change into the truth. Called with mu held, so that the truth changes in
// the order in which the node is told.
func (d *Daemon) happen(c devfleet.Change) {
	m := d.copies[c.ID]
	switch {
	case c.Gone:
		app, last := d.cfg.Truth.End(d.cfg.Place, c.ID)
		if app == "" {
			return // there is no such machine
		}
		*m = machineCopy{write: m.write, ended: true, destroyed: c.Destroyed, last: last}
	case c.Health != regionv1.HealthStatus_HEALTH_STATUS_UNSPECIFIED:
		if !d.cfg.Truth.SetFailing(d.cfg.Place, c.ID, c.Health == regionv1.HealthStatus_HEALTH_STATUS_FAILING) {
			return
		}
		m.health = c.Health
	default:
		m = d.start(c.ID, c.App)
	}
	d.note(m)
}

// note marks a machine for the next turn. Called with mu held.
func (d *Daemon) note(m *machineCopy) {
	m.changed = true
	d.waiting++
	d.changed.Broadcast()
}

// start notes that a machine starts, or is deployed again. Called with mu held.
func (d *Daemon) start(id fleet.MachineID, app fleet.App) *machineCopy {
	m := d.copies[id]
	if m == nil || m.ended {
		m = &machineCopy{}
		d.copies[id] = m
	}
	at := devfleet.Machine{Place: d.cfg.Place, ID: id, App: app}
	isNew, first := d.cfg.Truth.Put(at)
	m.write = propagation.Write{ // the node hears of two writes in one turn as one
		Number: d.cfg.Tracker.Number(), Machine: at,
		New: isNew || m.deployed && m.write.New, First: first || m.deployed && m.write.First,
	}
	m.deployed = true
	return m
}

// hasNews reports whether the node has yet to hear something. Called with mu held.
func (d *Daemon) hasNews() bool { return d.waiting > 0 || d.behind }

// Idle waits until the node has been told all changes. The error says why this failed.
func (d *Daemon) Idle(ctx context.Context) error {
	err := devfleet.WaitFor(ctx, d.changed, func() bool {
		for _, m := range d.copies {
			if m.stopping {
				return false
			}
		}
		return len(d.turn) == 0 && !d.hasNews()
	})
	if err == nil {
		return nil
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.failing != nil {
		err = d.failing
	}
	return fmt.Errorf("worker %v: %w", d.cfg.Place, err)
}

// Apply offers changes, and waits until the node has them. It fails if the node refuses a change,
// even if a retry succeeds. It first waits for the daemon's connection, which can return seconds
// after a restarted node is ready.
func (d *Daemon) Apply(ctx context.Context, changes ...devfleet.Change) error {
	if d.daemon.Ready() != nil {
		if err := d.daemon.Sync(ctx); err != nil {
			return fmt.Errorf("worker %v: connect to its node: %w", d.cfg.Place, err)
		}
	}
	before := d.refusal.Load()
	if err := d.Offer(ctx, changes...); err != nil {
		return err
	}
	if err := d.Idle(ctx); err != nil {
		return err
	}
	if refusal := d.refusal.Load(); refusal != before {
		return fmt.Errorf("node %v refused a change of its machines: %w", d.cfg.Place, *refusal)
	}
	return nil
}

// Hold waits until the node has been told what it is being told, and keeps further changes back
// until Release. The node may restart meanwhile.
func (d *Daemon) Hold(ctx context.Context) error {
	select {
	case d.turn <- struct{}{}:
		return nil
	case <-ctx.Done():
		return fmt.Errorf("worker %v: %w", d.cfg.Place, ctx.Err())
	}
}

// isHeld reports whether changes have to wait, for Release or for a call to the node.
func (d *Daemon) isHeld() bool { return len(d.turn) > 0 }

// Release ends Hold. The node has restarted.
func (d *Daemon) Release() {
	d.mu.Lock()
	defer d.mu.Unlock()
	<-d.turn
	d.behind = true
	d.changed.Broadcast()
}

// Told returns the greatest number of row changes that this daemon can have caused.
func (d *Daemon) Told() int64 { return d.told.Load() }

// Waiting returns how many changes the node has not been told yet.
func (d *Daemon) Waiting() int {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.waiting
}

// Adopt takes over the machines that the node has in this worker's name. Call
// it before Run, which starts them.
func (d *Daemon) Adopt(ctx context.Context) error {
	stream, err := d.cfg.Client.ListMachines(ctx, &regionv1.ListMachinesRequest{Worker: string(d.cfg.Place.Worker)})
	for err == nil {
		var part *regionv1.ListMachinesResponse
		part, err = stream.Recv()
		d.mu.Lock()
		for _, m := range part.GetMachines() {
			id := fleet.MachineID(m.Id)
			d.happen(devfleet.Change{ID: id, App: fleet.App(m.App)})
			if m.Health != regionv1.HealthStatus_HEALTH_STATUS_UNSPECIFIED {
				d.happen(devfleet.Change{ID: id, Health: m.Health})
			}
		}
		d.mu.Unlock()
	}
	if err != io.EOF {
		return fmt.Errorf("worker %v: list: %w", d.cfg.Place, err)
	}
	return nil
}
