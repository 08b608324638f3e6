// Package worker is the workers of a fleet of real nodes. A [Daemon] tells each worker's
// node of the machines that run there, over the node's unix socket. [Hosts] answer requests
// to the machines. A [Platform] decides on which worker a machine runs.
//
// A daemon knows what its worker runs, and which of that its node has yet to hear. After
// any failure it sends the full list, which is right whatever its node has missed. A
// machine runs before its node hears of it, and is stopped once the node has heard, or
// could not be told, that it has ended.
package worker

import (
	"context"
	"fmt"
	"io"
	"sync"
	"sync/atomic"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/host/backoff"
	"github.com/firebreak-dev/firebreak/internal/lab"
	"github.com/firebreak-dev/firebreak/internal/lab/propagation"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

// Bounds.
const (
	maxWaiting  = 10_000           // changes that the node has yet to hear; an Offer beyond waits
	callTimeout = 20 * time.Second // of one call to the node
	lingers     = time.Second      // between the message that a copy stops and its end, so that edges hear of it first
	retryAfter  = time.Second      // after a refusal, as while a node has just restarted
)

// DaemonConfig of a Daemon.
type DaemonConfig struct {
	Place    lab.Place
	Client   regionv1.RegionServiceClient // of the worker's own node
	Hosts    *Hosts
	Truth    *lab.Truth
	Tracker  *propagation.Tracker
	Progress func(line string)
	Seed     uint64 // of the pauses between attempts
}

// Daemon is one worker's daemon. Safe for concurrent use.
type Daemon struct {
	cfg     DaemonConfig  // constant
	turn    chan struct{} // held during a call to the node; callers get it in the order in which they wait
	told    atomic.Int64
	refused atomic.Int64

	mu      sync.Mutex
	changed *sync.Cond // one of the following has changed, or the turn is free
	copies  map[fleet.MachineID]*machineCopy
	waiting int   // changes that the node has not been told yet
	full    bool  // the node needs the full list
	asked   bool  // the node has asked for the full list once
	failing error // why the last call failed; nil after a good one
}

// machineCopy is a machine on this worker.
type machineCopy struct {
	write     propagation.Write // the last one of it
	health    lab.Health        // last result of its checks; unspecified before the first
	ended     bool
	destroyed bool // it has ended and will never start again
	last      bool // it was the last machine of its app in the region
	stopping  bool // it runs elsewhere, and ends here soon
	known     bool // the node may have been told of it
	news      news // what the node has not been told yet
}

// news is a set of changes of a machine.
type news uint8

const (
	publishes news = 1 << iota // it has started, was deployed again, or stops soon
	health
	ends
)

// NewDaemon makes a daemon. Run starts it.
func NewDaemon(cfg DaemonConfig) *Daemon {
	d := &Daemon{cfg: cfg, turn: make(chan struct{}, 1), full: true, copies: map[fleet.MachineID]*machineCopy{}}
	d.changed = sync.NewCond(&d.mu)
	return d
}

// Offer writes changes into the truth, and tells the node later of the last state of each
// machine. It waits while too many changes have not been told.
func (d *Daemon) Offer(ctx context.Context, changes ...lab.Change) error {
	return lab.WaitFor(ctx, d.changed, func() bool {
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
func (d *Daemon) happen(c lab.Change) {
	m := d.copies[c.ID]
	switch {
	case c.Gone:
		d.told.Add(1)
		app, last := d.cfg.Truth.End(d.cfg.Place, c.ID)
		if app == "" {
			return // there is no such machine
		}
		m.ended, m.destroyed, m.last, m.stopping = true, c.Destroyed, last, false
		m.news = ends
	case c.Health != regionv1.HealthStatus_HEALTH_STATUS_UNSPECIFIED:
		if !d.cfg.Truth.SetFailing(d.cfg.Place, c.ID, c.Health == regionv1.HealthStatus_HEALTH_STATUS_FAILING) {
			return
		}
		m.health = c.Health
		m.news |= health
	default:
		d.told.Add(1)
		d.start(c.ID, c.App)
	}
	d.waiting++
	d.changed.Broadcast()
}

// start notes that a machine starts, or is deployed again. Called with mu held.
func (d *Daemon) start(id fleet.MachineID, app fleet.App) *machineCopy {
	m := d.copies[id]
	if m == nil {
		m = &machineCopy{}
		d.copies[id] = m
	}
	at := lab.Machine{Place: d.cfg.Place, ID: id, App: app}
	isNew, first := d.cfg.Truth.Put(at)
	if m.ended && m.health != regionv1.HealthStatus_HEALTH_STATUS_UNSPECIFIED { // the node may not hear of the end
		m.health = regionv1.HealthStatus_HEALTH_STATUS_PASSING
		m.news |= health
	}
	unheard := m.news&publishes != 0 // then the node hears of both as one
	m.write = propagation.Write{Number: d.cfg.Tracker.Number(), Machine: at, New: isNew || unheard && m.write.New, First: first || unheard && m.write.First}
	m.ended, m.news = false, m.news&^ends|publishes
	return m
}

// hasNews reports whether the node has yet to hear something. Called with mu held.
func (d *Daemon) hasNews() bool {
	for _, m := range d.copies {
		if m.news != 0 {
			return true
		}
	}
	return d.full
}

// Idle waits until the node has been told all changes. The error says why this failed.
func (d *Daemon) Idle(ctx context.Context) error {
	err := lab.WaitFor(ctx, d.changed, func() bool {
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

// Hold waits for the end of a call to the node, and prevents further ones until Release. The
// node may restart meanwhile: changes happen, and wait to be told.
func (d *Daemon) Hold(ctx context.Context) error {
	select {
	case d.turn <- struct{}{}:
		return nil
	case <-ctx.Done():
		return fmt.Errorf("worker %v: %w", d.cfg.Place, ctx.Err())
	}
}

// Release ends Hold. The node has restarted, so it is sent the full list.
func (d *Daemon) Release() {
	d.mu.Lock()
	defer d.mu.Unlock()
	<-d.turn
	d.full = true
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
			d.start(id, fleet.App(m.App)).known = true
			if m.Health != regionv1.HealthStatus_HEALTH_STATUS_UNSPECIFIED {
				d.happen(lab.Change{ID: id, Health: m.Health})
			}
		}
		d.mu.Unlock()
	}
	if err != io.EOF {
		return fmt.Errorf("worker %v: list: %w", d.cfg.Place, err)
	}
	return nil
}

// Run tells the node what happens, until ctx ends. It begins with the full list.
func (d *Daemon) Run(ctx context.Context) error {
	retry := d.pauses()
	for lab.WaitFor(ctx, d.changed, d.hasNews) == nil {
		err := d.call(ctx, d.tell)
		if err == nil {
			retry.Reset()
		} else if backoff.Wait(ctx, retry.Next()) != nil {
			break
		}
	}
	return nil
}

// Refused returns how many calls with changes have failed. The daemon has sent the full list after
// each. Failed full lists do not count.
func (d *Daemon) Refused() int64 { return d.refused.Load() }

func (d *Daemon) pauses() *backoff.Backoff {
	return backoff.New(backoff.Config{Base: 100 * time.Millisecond, Max: 3 * time.Second}, d.cfg.Seed)
}

// call calls the node. After an error the node needs the full list.
func (d *Daemon) call(ctx context.Context, do func(context.Context) error) error {
	if err := d.Hold(ctx); err != nil {
		return err
	}
	err := do(ctx)
	d.mu.Lock()
	d.full = d.full || err != nil
	before := d.failing
	if err != nil || !d.full {
		d.failing = err
	}
	after := d.failing
	<-d.turn
	d.changed.Broadcast()
	d.mu.Unlock()
	switch {
	case ctx.Err() != nil:
	case before == nil && after != nil:
		d.cfg.Progress(fmt.Sprintf("worker %v cannot tell its node: %v; it will reconcile", d.cfg.Place, err))
	case before != nil && after == nil:
		d.cfg.Progress(fmt.Sprintf("worker %v has reconciled", d.cfg.Place))
	}
	return err
}

// Listen follows the instructions of the node: to send the full list, and to stop copies of
// machines that run elsewhere. It returns when ctx ends.
func (d *Daemon) Listen(ctx context.Context) error {
	pause := d.pauses()
	for backoff.Wait(ctx, pause.Next()) == nil {
		in, err := d.cfg.Client.Instructions(ctx, &regionv1.InstructionsRequest{Client: "daemon"})
		for err == nil {
			var order *regionv1.InstructionsResponse
			if order, err = in.Recv(); err != nil {
				break // the node may be down
			}
			pause.Reset()
			if s := order.GetSuperseded(); s != nil {
				d.Supersede(fleet.MachineID(s.GetId()))
				continue
			}
			d.mu.Lock()
			d.full, d.asked = true, true
			d.changed.Broadcast()
			d.mu.Unlock()
		}
	}
	return nil
}

// Asked waits until the node has asked for the full list, as it does first of all.
func (d *Daemon) Asked(ctx context.Context) error {
	if err := lab.WaitFor(ctx, d.changed, func() bool { return d.asked }); err != nil {
		return fmt.Errorf("worker %v: its node has not asked for the list: %w", d.cfg.Place, err)
	}
	return nil
}
