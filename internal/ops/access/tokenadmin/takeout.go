package tokenadmin

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/firebreak-dev/firebreak/internal/client"
	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/host/timing/backoff"
	adminpb "github.com/firebreak-dev/firebreak/proto/firebreak/admin/v1"
	routerpb "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
)

// The peers of a revoked process see it as alive until they have heard of the revocation, and have
// had no contact with it for some seconds.
const (
	retryEvery = time.Second
	patience   = 45 * time.Second
)

// takeOut evicts or forgets the revoked process, and returns how many machines went with it. Its peers
// decide whether it is gone: this client knows no revocations, and would still get an answer from it.
func (l leaver) takeOut(ctx context.Context) (machines uint64, err error) {
	evict := func(ctx context.Context, conn *client.Conn) error {
		request := &adminpb.EvictWorkerRequest{Worker: l.Name, AllowShrink: l.cfg.AllowShrink}
		reply, err := conn.Admin().EvictWorker(ctx, request)
		machines = reply.GetMachines()
		return err
	}
	role := alarm.RoleEdge
	switch l.Role {
	case identity.Node:
		peers := l.peers(client.Region)
		if len(peers) == 0 && l.process.ID == l.ID {
			l.cfg.Note("region %s has no other node: to remove the whole region, run 'firebreak leave region/%[1]s'", l.Region)
		}
		if !l.leavesWithoutRegion() {
			_, err = l.insist(ctx, client.Region, peers, evict)
			return machines, err
		}
		evicted, err := l.insist(ctx, client.Region, l.runningPeers(client.Region), evict)
		if err != nil && !client.NoAnswer(err) {
			return 0, err
		}
		if len(peers) > 0 && (!evicted || err != nil) { // routers learn of the departure from a global node
			l.cfg.Note("no node that knows %s answers; if one returns, run this command again to remove the machines there", l.path)
		}
		return machines, nil
	case identity.Global:
		if found, err := l.insist(ctx, client.Global, l.peers(client.Global), evict); found || err != nil {
			return 0, err
		}
		role = alarm.RoleGlobal // the other global nodes have never met it, but a router may have
	case identity.Router:
		role = alarm.RoleRouter
	}
	return 0, l.forget(ctx, role)
}

// forget tells every router that answers, and waits until these no longer expect the process. The
// other routers learn of the departure from them, or from a global node.
func (l leaver) forget(ctx context.Context, role string) error {
	routers := l.routers()
	_, errs := client.All(routers, func(at client.Endpoint) (bool, error) {
		quiet := l
		if at != routers[0] {
			quiet.cfg.Note = func(string, ...any) {}
		}
		return quiet.insist(ctx, client.Router, []client.Endpoint{at}, func(ctx context.Context, conn *client.Conn) error {
			_, err := conn.Router().Forget(ctx, &routerpb.ForgetRequest{Role: role, Name: l.Name})
			return err
		})
	})
	if slices.Contains(errs, nil) {
		errs = slices.DeleteFunc(errs, client.NoAnswer)
	}
	return errors.Join(errs...)
}

// routers returns the routers of the client and of the roster, without the subject.
func (l leaver) routers() []client.Endpoint {
	named, _ := l.client.Routers() // it has none if it names a node
	all := subject{ID: identity.ID{Role: identity.Router}, roster: l.roster}.peers(client.Router)
	for _, at := range named {
		if !slices.ContainsFunc(all, func(e client.Endpoint) bool { return e.Address == at.Address }) {
			all = append(all, at)
		}
	}
	return slices.DeleteFunc(all, func(e client.Endpoint) bool {
		return l.Role == identity.Router && (e.Name == l.Name || e.Address == l.process.Address)
	})
}

// insist repeats a call while it is refused because the subject seems to run. found is false if there
// is nobody to ask, or if the subject is unknown there.
func (l leaver) insist(
	ctx context.Context, role string, peers []client.Endpoint, call client.Call,
) (found bool, _ error) {
	if len(peers) == 0 {
		return false, nil
	}
	for attempt, begun := 0, time.Now(); ; attempt++ {
		var code codes.Code
		err := l.ask(ctx, role, peers, func(ctx context.Context, conn *client.Conn) error {
			if conn.At.Role == client.Router && l.Role == identity.Router && conn.At.Name == l.Name {
				return exit.With(exit.Unanswered, fmt.Errorf("%v is the router that is being removed, so another router must handle this request", conn.At))
			}
			err := call(ctx, conn)
			code = status.Code(err)
			return err
		})
		switch {
		case code == codes.NotFound:
			return false, nil
		case code != codes.FailedPrecondition:
			return true, err
		case time.Since(begun) > patience:
			return true, fmt.Errorf("%w\na peer still accepts %s because it has not received the revocation. That peer did not join with a token, or cannot reach a global node. To finish, stop the revoked "+
				"process on its host", err, l.path)
		case attempt == 0:
			l.cfg.Note("%s is revoked; waiting until its peers see it as down", l.path)
		}
		if err := backoff.Wait(ctx, retryEvery); err != nil {
			return true, err
		}
	}
}
