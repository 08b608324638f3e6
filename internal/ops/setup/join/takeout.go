package join

import (
	"context"
	"errors"
	"fmt"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/firebreak-dev/firebreak/internal/client"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/host/network"
	"github.com/firebreak-dev/firebreak/internal/host/timing/backoff"
	"github.com/firebreak-dev/firebreak/internal/ops/setup/installation"
	"github.com/firebreak-dev/firebreak/internal/ops/steer/machineadmin"
	"github.com/firebreak-dev/firebreak/internal/ops/steer/workeradmin"
	"github.com/firebreak-dev/firebreak/internal/serve/adminport"
	"github.com/firebreak-dev/firebreak/internal/serve/config"
	"github.com/firebreak-dev/firebreak/internal/serve/join/renewal"
	"github.com/firebreak-dev/firebreak/internal/serve/join/signed"
	adminv1 "github.com/firebreak-dev/firebreak/proto/firebreak/admin/v1"
	issuerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/issuer/v1"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
)

const (
	missedWithin = 45 * time.Second // until the peers of a stopped process see it as down
	askEvery     = 250 * time.Millisecond
)

// askFirst calls the first of some processes that answers. If there are none, it calls nobody.
func (l *leaver) askFirst(ctx context.Context, addresses []string, call client.Call) error {
	if len(addresses) == 0 {
		return nil
	}
	var endpoints []client.Endpoint
	for _, address := range addresses {
		endpoints = append(endpoints, client.Endpoint{Address: address})
	}
	ctx, cancel := context.WithTimeout(ctx, missedWithin+answerWithin)
	defer cancel()
	return clientFor(l.files, addresses[0]).AskFirst(ctx, client.AnyRole, endpoints, call)
}

// revoke revokes the process's own certificates, or only asks whether it may.
func (l *leaver) revoke(ctx context.Context, dryRun bool) error {
	source, err := identity.Load(l.files)
	if err != nil {
		return err
	}
	key, err := identity.ReadHostKey(renewal.HostKeyFile(l.files))
	if err != nil {
		return fmt.Errorf("%w: without its host key file, the process cannot revoke its own certificate: an operator must remove the process with '%s'", err, l.byOperator())
	}
	statement, err := signed.Resign(source.ID(), key)
	if err != nil {
		return err
	}
	globals := knownTo(l.file).globals
	if dryRun { // a global node has stopped by the time of the real call
		globals = network.Distinct(globals, []string{ownGlobal(l.file)})
	}
	return l.askFirst(ctx, globals, func(ctx context.Context, conn *client.Conn) error {
		_, err := issuerv1.NewIssuerServiceClient(conn).Revoke(ctx, &issuerv1.RevokeRequest{
			Revocations: []*issuerv1.Signed{statement}, DryRun: dryRun, Force: l.Force || !dryRun, // it has stopped
		})
		s := status.Convert(err)
		l.revoked = l.revoked || s.Code() == codes.PermissionDenied && s.Message() == identity.ErrRevoked.Error()
		l.unsure = l.unsure || !dryRun && exit.Code(err) == exit.Unanswered
		return err
	})
}

// resign revokes the process's own certificates. The global node may close the connection before it
// has answered; then its refusal of the next one shows that the revocation is stored.
func (l *leaver) resign(ctx context.Context) error {
	err := l.revoke(ctx, false)
	if exit.Code(err) == exit.Unanswered {
		err = l.revoke(ctx, false)
	}
	if l.revoked || l.unsure && isDenied(err) {
		return nil
	}
	return err
}

// local returns a client for the socket of the region node, or nil if that does not run or has none.
func (l *leaver) local() *client.Client {
	if r, ok := l.file.(*config.Region); ok && r.Socket != "" && installation.InUse(r.Data) {
		return client.Exactly(client.Settings{Socket: r.Socket}, answerWithin)
	}
	return nil
}

// checkMachines finds the node's peers, and returns an error if its machines or rows may not go with it.
func (l *leaver) checkMachines(ctx context.Context) error {
	known, own := knownTo(l.file), renewal.AddressesOf(l.file).GetGrpc()
	var gateways, stranded []string
	var rows string
	machines := 0
	look := func(ctx context.Context, conn *client.Conn) error {
		s, err := conn.Region().Status(ctx, &regionv1.StatusRequest{})
		if err != nil {
			return err
		}
		for _, m := range s.GetMembers() {
			if m.GetConnected() {
				gateways = append(gateways, m.GetGateway())
			}
		}
		tables, err := conn.Region().SchemaStatus(ctx, &regionv1.SchemaStatusRequest{Owner: l.out.Name})
		if err != nil {
			return err
		}
		rows = tables.GetOwnedRows()
		all, err := machineadmin.DependingOn(ctx, conn.Region(), l.out.Name)
		if err != nil {
			return err
		}
		machines = len(all)
		stranded, err = workeradmin.Stranded(ctx, conn.Region(), all, l.out.Name)
		return err
	}
	c := l.local()
	if c != nil {
		if err := c.AskNode(ctx, client.Region, look); err != nil {
			return err
		}
	}
	if len(network.Distinct(gateways)) == 0 {
		gateways = gatewaysOf(ctx, l.files, known.routers, l.out.Region)
	}
	l.peers = network.Without(network.Distinct(gateways, withPortOf(own, known.seeds)), own)
	if c == nil {
		_ = l.askFirst(ctx, append([]string{installation.OwnGRPC(l.file)}, l.peers...), look) // the eviction checks again
	}
	l.out.Machines = uint64(machines)
	if len(stranded) > 0 {
		l.Note(workeradmin.StrandedWarning(l.path(), stranded))
	}
	if rows != "" && !l.AllowShrink {
		return adminport.OwnsRows(l.path(), machines, rows)
	}
	if machines == 0 || l.AllowShrink || l.Wait > 0 && c != nil {
		return nil
	}
	remedy := "add --wait to drain the worker while you move its machines"
	if c == nil {
		remedy = "move them with 'firebreak machine takeover' on other workers"
	}
	return fmt.Errorf("%s has %d machines, which would stop getting traffic: %s, or add --allow-shrink to remove them too", l.path(),
		machines, remedy)
}

// drain drains a worker that runs, and waits for its machines to move.
func (l *leaver) drain(ctx context.Context) error {
	c := l.local()
	if c == nil {
		return nil
	}
	err := workeradmin.Drain(ctx, c, workeradmin.DrainConfig{Wait: l.Wait, Report: func(r workeradmin.Remaining) error {
		if l.out.Machines = uint64(r.Machines); r.Machines > 0 && l.Wait > 0 {
			l.Note(fmt.Sprintf("%s is draining; waiting for %d machines to move", l.path(), r.Machines))
		}
		return nil
	}})
	if l.AllowShrink || l.out.Machines == 0 { // a node that has never met a peer cannot be drained, and may leave
		return ctx.Err()
	}
	return errors.Join(err, fmt.Errorf("it has %d machines: move them, add --allow-shrink, "+
		"or stop draining with 'firebreak worker undrain'", l.out.Machines))
}

// evictors returns the processes that can take the role out, and what they are.
func (l *leaver) evictors() (what string, addresses []string) {
	switch l.Role {
	case config.RoleRegion:
		return "peer", l.peers
	case config.RoleGlobal:
		return "global node", knownTo(l.file).globals
	}
	return "router", knownTo(l.file).routers
}

// takeOut makes the fleet stop expecting the process: a peer evicts a node, and a router forgets the other
// roles. One router is enough. It tells the others, and the process has ended, so it cannot undo that.
func (l *leaver) takeOut(ctx context.Context) error {
	evict := func(ctx context.Context, conn *client.Conn) error {
		r, err := conn.Admin().EvictWorker(ctx,
			&adminv1.EvictWorkerRequest{Worker: l.out.Name, AllowShrink: l.AllowShrink})
		l.out.Machines = max(l.out.Machines, r.GetMachines())
		return err
	}
	_, addresses := l.evictors()
	if l.Role == config.RoleRegion || l.Role == config.RoleGlobal {
		return l.askFirst(ctx, addresses, untilMissed(evict))
	}
	return l.askFirst(ctx, addresses, untilMissed(func(ctx context.Context, conn *client.Conn) error {
		_, err := conn.Router().Forget(ctx, &routerv1.ForgetRequest{Role: string(l.Role), Name: l.out.Name})
		return err
	}))
}

// untilMissed repeats a call while the server sees the process as alive. A server that does not
// know the process has nothing to do.
func untilMissed(call client.Call) client.Call {
	return func(ctx context.Context, conn *client.Conn) error {
		for until := time.Now().Add(missedWithin); ; {
			err := call(ctx, conn)
			if status.Code(err) == codes.NotFound {
				return nil
			}
			if status.Code(err) != codes.FailedPrecondition || time.Now().After(until) ||
				backoff.Wait(ctx, askEvery) != nil {
				return err
			}
		}
	}
}
