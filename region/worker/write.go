package worker

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

// machinesPerPart is how many machines a round may visit for each part that it writes.
const machinesPerPart = 20 * batchMachines

// write adds what differs to the backlog, and sends the node its first part. A round that has merged
// long lists, or has many unsettled entries, sends several parts. Otherwise a busy source would leave
// little time for the backlog.
func (l *loop) write(ctx context.Context, merged int) error {
	l.host.queue(l.host.toPublish(time.Now()))
	for more := (merged + len(l.host.unsettled)) / machinesPerPart; ; more-- {
		if err := l.writePart(ctx); err != nil {
			l.stale = true // the part has left the backlog, so only the node's rows show what is missing
			return err
		}
		if more == 0 || len(l.host.backlog.writes) == 0 {
			return nil
		}
		l.host.backlog.outdated = true
		l.writeFailures(ctx)
	}
}

func (l *loop) writePart(ctx context.Context) error {
	maxEnds := 10 * batchMachines // the node's alarm about a bulk removal counts the ends of one call
	if l.cfg.shares() {
		maxEnds = batchMachines
	}
	changed, ended := l.host.nextPart(maxEnds)
	if len(changed) > 0 {
		l.beatIfDue(ctx)
		if err := l.publish(ctx, changed); err != nil {
			return err
		}
	}
	if len(ended) == 0 {
		return nil
	}
	l.beatIfDue(ctx)
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	if _, err := l.node.Withdraw(paced(ctx), &regionv1.WithdrawRequest{Ids: ended}); err != nil {
		return fmt.Errorf("withdraw machines: %w", err)
	}
	l.host.withdrawn(ended)
	l.metrics.writes.Add(float64(len(ended)))
	return nil
}

// publish writes machines. The node refuses a call whole, so after a refusal it tries each half,
// until it has found the machines that are the cause.
func (l *loop) publish(ctx context.Context, entries []*entry) error {
	err := l.put(ctx, entries)
	switch code := status.Code(err); {
	case err == nil:
		for _, e := range entries {
			l.host.published(e, time.Now())
			e.logOutput(l.cfg.Logger)
		}
		l.metrics.writes.Add(float64(len(entries)))
		return nil
	case code != codes.InvalidArgument && code != codes.FailedPrecondition:
		return fmt.Errorf("publish machines: %w", err)
	case len(entries) == 1:
		reason := fmt.Errorf("the node refused it: %s", status.Convert(err).Message())
		l.host.refused(entries[0], reason, code == codes.FailedPrecondition)
		return nil
	}
	half := len(entries) / 2
	if err := l.publish(ctx, entries[:half]); err != nil {
		return err
	}
	return l.publish(ctx, entries[half:])
}

// put makes the calls that write machines. Publish cannot remove a machine's health.
func (l *loop) put(ctx context.Context, entries []*entry) error {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	if !slices.ContainsFunc(entries, func(e *entry) bool { return l.host.limits.mayLoop(e, l.host.rows[e.id], time.Now()) }) {
		ctx = paced(ctx)
	}
	var machines []*regionv1.Machine
	var unchecked []*regionv1.Health
	for _, e := range entries {
		machines = append(machines, e.want)
		if e.want.GetHealth() == 0 && l.host.rows[e.id].GetHealth() != 0 {
			unchecked = append(unchecked, &regionv1.Health{Id: e.id})
		}
	}
	_, err := l.node.Publish(ctx, &regionv1.PublishRequest{Machines: machines})
	if err == nil && len(unchecked) > 0 {
		_, err = l.node.SetHealth(ctx, &regionv1.SetHealthRequest{Health: unchecked})
	}
	return err
}

// paced asks the node not to delay a call, because checks and heartbeats would wait too.
func paced(ctx context.Context) context.Context {
	return metadata.AppendToOutgoingContext(ctx, fleet.PacedHeader, "true")
}

// takeOver implements [Daemon.TakeOver].
func (l *loop) takeOver(ctx context.Context, m Machine, above uint64) (epoch uint64, err error) {
	e, err := l.host.newCopy(m, time.Now())
	if err != nil {
		return 0, fmt.Errorf("take over machine %q: %w", m.ID, err)
	}
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	request := &regionv1.PublishRequest{Machines: []*regionv1.Machine{e.want}, TakeOver: true, Above: above}
	answer, err := l.node.Publish(ctx, request)
	if err == nil && len(answer.GetTaken()) != 1 {
		err = errors.New("the node's answer to the take-over is missing the machine's epoch (a counter of take-overs)")
	}
	if err != nil {
		l.stale, l.host.ending[e.id] = true, true // the row may have been written; a listed machine keeps it
		return 0, fmt.Errorf("take over machine %q: %w", m.ID, err)
	}
	l.host.put(e)
	l.host.published(e, time.Now())
	return answer.GetTaken()[0].GetEpoch(), nil
}

// move implements [Daemon.Move].
func (l *loop) move(ctx context.Context, id, to string) (epoch uint64, err error) {
	if l.host.isLocal(id) {
		return 0, fmt.Errorf("move machine %q to %s: its source is Local, so its id names this worker: "+
			"start a new machine there, or list it in a source that is not Local", id, to)
	}
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	answer, err := l.node.Move(ctx, &regionv1.MoveRequest{Id: id, To: to})
	if err != nil {
		return 0, fmt.Errorf("move machine %q to %s: %w", id, to, err)
	}
	return answer.GetEpoch(), nil
}

// stopSuperseded has the sources stop the machines that lost a hand-over. Their rows say by now
// that they are stopping.
func (l *loop) stopSuperseded(ctx context.Context) {
	for _, e := range l.host.toStop() {
		stop, id := e.source.Stop, e.given.ID
		l.tasks.Go(func() {
			err := stop(ctx, id)
			if err != nil && ctx.Err() == nil {
				l.cfg.Logger.Warn("cannot stop a machine; the node will request it again", "machine", id, "err", err)
			}
			send(ctx, l.events, func(context.Context, *loop) { e.stopEnded(err) })
			l.changed()
		})
	}
}
