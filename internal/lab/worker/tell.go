package worker

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

// maxBatch bounds the machines of one call: well below the cap of a changeset.
const maxBatch = record.MaxRecords / 2

// take returns the machines with news, or all that run if the node needs the full list. They
// count as told from then on.
func (d *Daemon) take() (all []machineCopy, full bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	full = d.full
	for _, id := range slices.Sorted(maps.Keys(d.copies)) {
		m := d.copies[id]
		if full && !m.ended || !full && m.news != 0 && (!m.ended || m.known) {
			all = append(all, *m)
			m.known = true
		}
		m.news = 0
		if m.ended {
			delete(d.copies, id)
		}
	}
	d.waiting, d.full = 0, false
	d.changed.Broadcast()
	return all, full
}

// tell tells the node all news.
func (d *Daemon) tell(ctx context.Context) error {
	all, full := d.take()
	if full {
		return d.reconcile(ctx, all)
	}
	for _, step := range []struct {
		what      news
		destroyed bool
		do        func(context.Context, []machineCopy) error
	}{{publishes, false, d.publish}, {health, false, d.setHealth}, {ends, false, d.withdraw}, {ends, true, d.withdraw}} {
		machines := slices.DeleteFunc(slices.Clone(all), func(m machineCopy) bool {
			return m.news&step.what == 0 || step.what == ends && m.destroyed != step.destroyed
		})
		for batch := range slices.Chunk(machines, maxBatch) {
			call, cancel := context.WithTimeout(ctx, callTimeout)
			err := step.do(call, batch)
			cancel()
			if err != nil {
				d.refused.Add(1)
				return err
			}
		}
	}
	return nil
}

func ids(all []machineCopy) (out []fleet.MachineID) {
	for _, m := range all {
		out = append(out, m.write.Machine.ID)
	}
	return out
}

func (d *Daemon) publish(ctx context.Context, all []machineCopy) error {
	req := &regionv1.PublishRequest{}
	now := time.Now()
	for _, m := range all {
		if !m.stopping {
			d.cfg.Tracker.Begin(m.write, now)
		}
		req.Machines = append(req.Machines, d.run(m))
	}
	if _, err := d.cfg.Client.Publish(ctx, req); err != nil {
		return fmt.Errorf("publish: %w", err)
	}
	now = time.Now()
	for _, m := range all {
		d.cfg.Tracker.Acked(m.write, now)
	}
	d.cfg.Hosts.Told(d.cfg.Place, ids(all)...)
	return nil
}

// run runs a machine, and returns it as its node is told of it.
func (d *Daemon) run(m machineCopy) *regionv1.Machine {
	id, app := string(m.write.Machine.ID), string(m.write.Machine.App)
	at, state := d.cfg.Hosts.Start(m.write.Machine), regionv1.MachineState_MACHINE_STATE_STARTED
	if m.stopping {
		state = regionv1.MachineState_MACHINE_STATE_STOPPING
		d.cfg.Hosts.SetFailing(d.cfg.Place, m.write.Machine.ID, true)
	}
	return &regionv1.Machine{
		Id: id, App: app, State: state,
		Services:  []*regionv1.Service{{Name: "http", Port: uint32(at.Port()), Protocol: "tcp"}},
		Addresses: []string{at.Addr().String()},
		Image:     "registry.example/" + app + ":1",
		Metadata:  m.write.Metadata(),
	}
}

func (d *Daemon) setHealth(ctx context.Context, all []machineCopy) error {
	req := &regionv1.SetHealthRequest{}
	for _, m := range all {
		d.cfg.Hosts.SetFailing(d.cfg.Place, m.write.Machine.ID, m.fails())
		req.Health = append(req.Health, &regionv1.Health{Id: string(m.write.Machine.ID), Status: m.health})
	}
	if _, err := d.cfg.Client.SetHealth(ctx, req); err != nil {
		return fmt.Errorf("set health: %w", err)
	}
	d.cfg.Hosts.Told(d.cfg.Place, ids(all)...)
	return nil
}

// fails reports whether edges must avoid the machine.
func (m machineCopy) fails() bool {
	return m.stopping || m.health == regionv1.HealthStatus_HEALTH_STATUS_FAILING
}

var errUnknown = errors.New("the node does not know machines that it was told of")

func (d *Daemon) withdraw(ctx context.Context, all []machineCopy) error {
	req := &regionv1.WithdrawRequest{Why: regionv1.EndWhy_END_WHY_WITHDRAWN}
	for _, m := range all {
		if m.destroyed {
			req.Why = regionv1.EndWhy_END_WHY_DESTROYED
		}
		d.cfg.Tracker.Ended(m.write.Machine, m.last)
		d.cfg.Hosts.SetFailing(d.cfg.Place, m.write.Machine.ID, true)
		req.Ids = append(req.Ids, string(m.write.Machine.ID))
	}
	answer, err := d.cfg.Client.Withdraw(ctx, req)
	for _, m := range all {
		d.cfg.Hosts.Stop(d.cfg.Place, m.write.Machine.ID)
	}
	if err != nil {
		return fmt.Errorf("withdraw: %w", err)
	}
	if len(answer.Unknown) > 0 {
		return fmt.Errorf("withdraw: %w: %d, the first is %q", errUnknown, len(answer.Unknown), answer.Unknown[0])
	}
	d.cfg.Hosts.Told(d.cfg.Place, ids(all)...)
	return nil
}

// reconcile sends the full list. Machines that are not in it end.
func (d *Daemon) reconcile(ctx context.Context, list []machineCopy) error {
	var machines []*regionv1.Machine
	listed := map[fleet.MachineID]bool{}
	for _, m := range list {
		p := d.run(m)
		p.Health = m.health
		machines, listed[m.write.Machine.ID] = append(machines, p), true
		d.cfg.Hosts.SetFailing(d.cfg.Place, m.write.Machine.ID, m.fails())
	}
	var over []fleet.MachineID
	for _, m := range d.cfg.Hosts.Running(d.cfg.Place) {
		if !listed[m.ID] {
			over = append(over, m.ID)
			d.cfg.Hosts.SetFailing(d.cfg.Place, m.ID, true)
		}
	}
	err := d.sendList(ctx, machines)
	for _, id := range over {
		d.cfg.Hosts.Stop(d.cfg.Place, id)
	}
	if err != nil {
		return fmt.Errorf("reconcile: %w", err)
	}
	d.cfg.Hosts.Told(d.cfg.Place)
	return nil
}

func (d *Daemon) sendList(ctx context.Context, list []*regionv1.Machine) error {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	d.told.Add(int64(len(list)))
	stream, err := d.cfg.Client.Reconcile(ctx)
	if err != nil {
		return err
	}
	// The daemon knows what it wants, so the list may be much shorter than the last one.
	options := &regionv1.ReconcileRequest{Part: &regionv1.ReconcileRequest_Options{Options: &regionv1.ReconcileOptions{AllowShrink: true}}}
	err = stream.Send(options)
	for _, m := range list {
		if err != nil {
			break // CloseAndRecv returns the stream's own error
		}
		err = stream.Send(&regionv1.ReconcileRequest{Part: &regionv1.ReconcileRequest_Machine{Machine: m}})
	}
	_, err = stream.CloseAndRecv()
	return err
}
