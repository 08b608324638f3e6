package admission

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/firebreak-dev/firebreak/internal/client"
	"github.com/firebreak-dev/firebreak/internal/host/backoff"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/ops/machine"
	issuerpb "github.com/firebreak-dev/firebreak/proto/firebreak/issuer/v1"
	regionpb "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

// LeaveConfig configures Leave.
type LeaveConfig struct {
	Force       bool          // also take out the last gateway of a region, the last router or the last global node
	AllowShrink bool          // also take out a worker that has machines
	Wait        time.Duration // for the machines of a drained worker to move; zero does not wait

	Note  func(format string, args ...any)           // reports progress; required
	Pause func(context.Context, time.Duration) error // waits between attempts; nil sleeps
}

// Left is the answer of leave with a name.
type Left struct {
	Revoked
	Machines uint64 `json:"machines"` // that went with it
	Ran      bool   `json:"ran"`      // it answered before it was revoked, and nothing has stopped it
}

// Leave takes a process out of the fleet: it drains a worker that answers, revokes the process, and
// evicts or forgets it. It revokes nothing before all checks have passed.
func Leave(ctx context.Context, c *client.Client, name string, cfg LeaveConfig) (out Left, _ error) {
	if cfg.Pause == nil {
		cfg.Pause = backoff.Wait
	}
	s, err := findSubject(ctx, c, name, false)
	switch {
	case err != nil:
		return out, err
	case s.Role == identity.Operator || !s.listed:
		return out, exit.With(exit.NotFound,
			fmt.Errorf("%s is not a process of the fleet: to revoke its certificate, run 'firebreak revoke %[1]s'", s.path))
	case len(s.roster) == 0:
		return out, exit.With(exit.Unanswered,
			errors.New("no router returned the list of processes in time: see 'firebreak status', and try again"))
	}
	if _, err := s.revoke(ctx, c, &issuerpb.RevokeRequest{Force: cfg.Force, DryRun: true}); err != nil {
		return out, err
	}
	l := leaver{s, c, cfg}
	if s.Role == identity.Node {
		if err := l.drain(ctx); err != nil {
			return out, err
		}
	}
	if out.Revoked, err = s.revoke(ctx, c, &issuerpb.RevokeRequest{Force: cfg.Force, Leave: s.Role != identity.Node}); err != nil {
		return out, err
	}
	if out.Machines, err = l.takeOut(ctx); err != nil {
		return out, fmt.Errorf("%w\n%s is revoked, but still on the roster (the fleet's list of processes): run this command again to finish", err, s.path)
	}
	out.Expected, out.Ran = false, s.process.Answers || s.process.Revoked
	return out, nil
}

// leaver is one call of Leave.
type leaver struct {
	subject
	client *client.Client
	cfg    LeaveConfig
}

// drain drains the worker if it answers, and waits for its machines to move. It returns an error if
// some are left that may not go with it.
func (l leaver) drain(ctx context.Context) error {
	machines, err := l.countMachines(ctx)
	if err != nil {
		return err
	}
	refusal := func(remedy string) error {
		return fmt.Errorf("%s has %d machines, which would stop getting traffic: %s, or add --allow-shrink to remove them too", l.path,
			machines, remedy)
	}
	switch {
	case machines == 0 || l.cfg.AllowShrink:
	case !l.process.Answers:
		return refusal("move them with 'firebreak machine takeover' on other workers")
	case l.cfg.Wait == 0:
		return refusal("add --wait to drain the worker while you move its machines")
	}
	if !l.process.Answers || !l.startDrain(ctx) {
		l.cfg.Wait = 0
	}
	for waited, told := time.Duration(0), 0; machines > 0 && waited < l.cfg.Wait; waited += retryEvery {
		if machines != told {
			l.cfg.Note("%s is draining; waiting for %d machines to move", l.path, machines)
		}
		if err := l.cfg.Pause(ctx, retryEvery); err != nil {
			return err
		}
		told = machines
		if machines, err = l.countMachines(ctx); err != nil {
			return err
		}
	}
	if machines > 0 && !l.cfg.AllowShrink {
		return refusal("move the machines and run this command again")
	}
	return nil
}

// startDrain marks the worker as draining, and reports whether that worked. A firewall may keep the
// operator from a node that is no gateway.
func (l leaver) startDrain(ctx context.Context) bool {
	at := []client.Endpoint{{Address: l.process.Address}}
	err := l.ask(ctx, client.Region, at, func(ctx context.Context, conn *client.Conn) error {
		if conn.At.Region != l.Region || conn.At.Name != l.Name {
			return fmt.Errorf("another process, %v, answers at the worker's address", conn.At)
		}
		_, err := conn.Region().SetWorker(ctx, &regionpb.SetWorkerRequest{Draining: true, OnlyDraining: true})
		return err
	})
	if err != nil {
		l.cfg.Note("cannot drain %s: %v", l.path, err)
	}
	return err == nil
}

// countMachines asks the worker's region. It returns zero if the worker is its only node, and gone.
func (l leaver) countMachines(ctx context.Context) (count int, _ error) {
	nodes := l.peers(client.Region)
	if len(nodes) == 0 && !l.process.Answers {
		return 0, nil
	} else if len(nodes) == 0 {
		nodes = []client.Endpoint{{Address: l.process.Address}}
	}
	err := l.ask(ctx, client.Region, nodes, func(ctx context.Context, conn *client.Conn) error {
		all, err := machine.Fetch(ctx, conn.Region(), &regionpb.ListMachinesRequest{Worker: l.Name})
		count = len(all)
		return err
	})
	if err != nil {
		return 0, fmt.Errorf("%w\nanother node of region %s must be running to remove %s. Without another node, you can still run 'firebreak revoke %[3]s'",
			err, l.Region, l.path)
	}
	return count, nil
}

// ask calls the first of some processes that answers, within the timeout.
func (l leaver) ask(ctx context.Context, role string, endpoints []client.Endpoint, call client.Call) error {
	ctx, cancel := context.WithTimeout(ctx, l.client.Timeout())
	defer cancel()
	return l.client.AskFirst(ctx, role, endpoints, call)
}
