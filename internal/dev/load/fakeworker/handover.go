package fakeworker

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/firebreak-dev/firebreak/internal/dev/devfleet"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/host/timing/backoff"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	"github.com/firebreak-dev/firebreak/region/worker"
)

// TakeOver runs a copy of a machine that another worker has, and returns the copy's epoch.
// Above is the epoch of the other copy, which this worker may not have heard of. A
// refusal or a failure is tried again until ctx ends.
func (d *Daemon) TakeOver(ctx context.Context, id fleet.MachineID, app fleet.App, above uint64) (epoch uint64, err error) {
	free := func() bool { return d.copies[id] == nil || !d.copies[id].stopping }
	for {
		var taken bool
		if err = devfleet.WaitFor(ctx, d.changed, free); err == nil {
			err = d.inTurn(ctx, func(ctx context.Context) (err error) {
				epoch, taken, err = d.takeOver(ctx, id, app, above)
				return err
			})
		}
		if taken {
			return epoch, nil // if its start could not be told, a later turn does that
		}
		if stop := backoff.Wait(ctx, retryAfter); stop != nil {
			return 0, fmt.Errorf("worker %v: take over %s: %w", d.cfg.Place, id, cmp.Or(err, stop))
		}
	}
}

// takeOver tries once. A refusal is no error: the node may have just restarted.
func (d *Daemon) takeOver(ctx context.Context, id fleet.MachineID, app fleet.App, above uint64) (epoch uint64, taken bool, err error) {
	if err := d.tell(ctx); err != nil { // an earlier copy may have just ended here
		return 0, false, err
	}
	epoch, err = d.daemon.TakeOver(ctx, worker.Machine{ID: string(id), App: string(app)}, above)
	if status.Code(err) == codes.FailedPrecondition {
		return 0, false, nil
	} else if err != nil {
		return 0, false, err
	}
	d.mu.Lock()
	d.note(d.start(id, app))
	d.mu.Unlock()
	return epoch, true, d.tell(ctx)
}

// Move tells the node which worker of another region will take a machine over, and returns the
// machine's epoch here.
func (d *Daemon) Move(ctx context.Context, id fleet.MachineID, to devfleet.Place) (epoch uint64, err error) {
	for {
		d.told.Add(1)
		call, cancel := context.WithTimeout(ctx, callTimeout)
		answer, err := d.cfg.Client.Move(call, &regionv1.MoveRequest{Id: string(id), To: to.String()})
		cancel()
		if err == nil || status.Code(err) == codes.NotFound && !d.runs(id) { // the node may not have heard of a new machine yet
			return answer.GetEpoch(), err
		}
		if backoff.Wait(ctx, retryAfter) != nil {
			return 0, fmt.Errorf("worker %v: move %s: %w", d.cfg.Place, id, err)
		}
	}
}

func (d *Daemon) runs(id fleet.MachineID) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	m := d.copies[id]
	return m != nil && !m.ended && !m.stopping
}

// Supersede ends the copy of a machine that runs elsewhere. It first tells the node that the copy
// stops. It may be called more than once.
func (d *Daemon) Supersede(id fleet.MachineID) {
	d.mu.Lock()
	defer d.mu.Unlock()
	m := d.copies[id]
	if m == nil || m.ended || m.stopping {
		return
	}
	m.stopping = true
	d.note(m)
	time.AfterFunc(lingers, func() {
		d.mu.Lock()
		defer d.mu.Unlock()
		if d.copies[id] == m && m.stopping {
			d.happen(devfleet.Change{ID: id, Gone: true})
		}
	})
}

// stop supersedes a copy as its node has instructed, and waits until it has ended.
func (d *Daemon) stop(ctx context.Context, name string) error {
	id := fleet.MachineID(name)
	d.Supersede(id)
	return devfleet.WaitFor(ctx, d.changed, func() bool { return d.copies[id] == nil || !d.copies[id].stopping })
}

// Lose ends the machines of a host that is gone, and returns them.
func (d *Daemon) Lose() (lost []devfleet.Machine) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for id, m := range d.copies {
		if !m.ended {
			lost = append(lost, m.write.Machine)
			d.happen(devfleet.Change{ID: id, Gone: true})
		}
	}
	slices.SortFunc(lost, devfleet.Machine.Compare)
	return lost
}
