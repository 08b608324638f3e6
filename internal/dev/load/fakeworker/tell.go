package fakeworker

import (
	"context"
	"fmt"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/firebreak-dev/firebreak/internal/dev/devfleet"
	"github.com/firebreak-dev/firebreak/internal/dev/fault"
	"github.com/firebreak-dev/firebreak/internal/dev/verify/propagation"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/host/timing/backoff"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	"github.com/firebreak-dev/firebreak/region/worker"
)

// Run tells the node what happens, until ctx ends.
func (d *Daemon) Run(ctx context.Context) error {
	d.take() // so that the first list has the machines that are there from the start
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error { return d.daemon.Run(ctx) })
	for devfleet.WaitFor(ctx, d.changed, d.hasNews) == nil {
		if d.inTurn(ctx, d.tell) != nil && backoff.Wait(ctx, retryAfter) != nil {
			break
		}
	}
	return g.Wait()
}

func (d *Daemon) listed(context.Context) ([]worker.Machine, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.list, nil
}

// inTurn calls do while nothing else tells the node.
func (d *Daemon) inTurn(ctx context.Context, do func(context.Context) error) error {
	if err := d.Hold(ctx); err != nil {
		return err
	}
	limited, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	err := do(limited)
	d.mu.Lock()
	before := d.failing
	d.failing, d.behind, d.timed = err, d.behind || err != nil, nil
	<-d.turn
	d.changed.Broadcast()
	d.mu.Unlock()
	switch {
	case ctx.Err() != nil:
	case before == nil && err != nil:
		d.cfg.Progress(fmt.Sprintf("worker %v cannot publish to its node: %v; it will reconcile later", d.cfg.Place, err))
	case before != nil && err == nil:
		d.cfg.Progress(fmt.Sprintf("worker %v has reconciled its machines with its node", d.cfg.Place))
	}
	return err
}

// news is what has changed since the last turn.
type news struct {
	changed, ended []fleet.MachineID
	destroyed      []string
	behind         bool // the node may lack earlier changes too
}

// take starts the machines that are new, and makes the list.
func (d *Daemon) take() (n news) {
	d.mu.Lock()
	defer d.mu.Unlock()
	n.behind, d.waiting = d.behind, 0
	d.list, d.timed = make([]worker.Machine, 0, len(d.copies)), map[string]propagation.Write{}
	for id, m := range d.copies {
		if m.changed {
			n.changed = append(n.changed, id)
			m.listed = d.run(m)
		}
		if m.deployed && !m.stopping && !n.behind {
			d.timed[string(id)] = m.write
		}
		if m.changed, m.deployed = false, false; !m.ended {
			d.list = append(d.list, m.listed)
			continue
		}
		d.cfg.Tracker.Ended(m.write.Machine, m.last)
		if n.ended = append(n.ended, id); m.destroyed {
			n.destroyed = append(n.destroyed, string(id))
		}
		delete(d.copies, id)
	}
	d.changed.Broadcast()
	return n
}

// run runs a machine unless it has ended, and returns it as it is listed.
func (d *Daemon) run(m *machineCopy) (out worker.Machine) {
	id, app := m.write.Machine.ID, string(m.write.Machine.App)
	if !m.ended {
		at := d.cfg.Hosts.Start(m.write.Machine)
		out = worker.Machine{
			ID: string(id), App: app, State: worker.Started, Health: worker.Health(m.health), // both count alike
			Addresses: []string{at.Addr().String()},
			Services:  []worker.Service{{Name: "http", Port: int(at.Port()), Protocol: "tcp"}},
			Image:     "registry.example/" + app + ":1", Metadata: m.write.Metadata(),
		}
		if m.write.Machine.App == fault.DeployApp {
			out.Routes = []string{fault.DeployRoute}
			out.Image = fault.DeployImage(m.write.Machine)
		}
	}
	if m.stopping {
		out.State = worker.Stopping
	}
	d.cfg.Hosts.SetFailing(d.cfg.Place, id, m.ended || m.stopping || out.Health == worker.Failing)
	return out
}

// tell tells the node all news, and then stops the machines that have ended.
func (d *Daemon) tell(ctx context.Context) error {
	n := d.take()
	var err error
	if !n.behind {
		if err = d.daemon.Ready(); err == nil && len(n.destroyed) > 0 {
			request := &regionv1.WithdrawRequest{Ids: n.destroyed, Why: regionv1.EndWhy_END_WHY_DESTROYED}
			d.told.Add(int64(len(n.destroyed)))
			_, err = d.cfg.Client.Withdraw(ctx, request)
		}
		d.recordRefusal(err)
	}
	if err == nil {
		limited, cancel := context.WithTimeout(ctx, d.patience())
		err = d.daemon.Sync(limited)
		cancel()
	}
	for _, id := range n.ended {
		d.cfg.Hosts.Stop(d.cfg.Place, id)
	}
	switch {
	case err != nil:
		return err
	case n.behind:
		d.cfg.Hosts.Told(d.cfg.Place)
	case len(n.changed) > 0:
		d.cfg.Hosts.Told(d.cfg.Place, n.changed...)
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.behind = false
	return nil
}

// patience returns how long a turn waits for the node. Machines go on starting and stopping while
// it is down.
func (d *Daemon) patience() time.Duration {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.failing != nil && d.daemon.Ready() != nil {
		return retryAfter
	}
	return callTimeout
}

func (d *Daemon) recordRefusal(err error) {
	if err != nil {
		d.refusal.Store(&err)
	}
}
