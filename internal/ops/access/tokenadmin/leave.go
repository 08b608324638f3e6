package tokenadmin

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/client"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/host/timing/backoff"
	"github.com/firebreak-dev/firebreak/internal/ops/inspect/statussurvey"
	"github.com/firebreak-dev/firebreak/internal/ops/steer/machineadmin"
	"github.com/firebreak-dev/firebreak/internal/ops/steer/workeradmin"
	"github.com/firebreak-dev/firebreak/internal/serve/adminport"
	issuerpb "github.com/firebreak-dev/firebreak/proto/firebreak/issuer/v1"
	regionpb "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

// LeaveConfig configures Leave.
type LeaveConfig struct {
	Force       bool          // also take out the last gateway of a region, the last router or the last global node; with AllowShrink, a node whose region is gone
	AllowShrink bool          // also take out a worker that has machines, or rows in users' tables
	Wait        time.Duration // for the machines of a drained worker to move; zero does not wait

	Note func(format string, args ...any) // reports progress; required
}

// Left is the answer of leave with a name.
type Left struct {
	Revoked
	Machines uint64 `json:"machines"` // that went with it
	Ran      bool   `json:"ran"`      // it answered before it was revoked, and nothing has stopped it

	Stranded []string `json:"stranded_tokens,omitempty"` // ids of active tokens that name no remaining global node
}

// Leave takes processes out of the fleet: it drains the workers that answer, revokes the processes, and
// evicts or forgets them. It revokes nothing before the checks of all have passed. It returns those that
// have left, also with an error.
func Leave(ctx context.Context, c *client.Client, names []string, cfg LeaveConfig) (done []Left, _ error) {
	subjects, err := findSubjects(ctx, c, names, false)
	if err != nil {
		return nil, err
	}
	var all []leaver
	var holders []identity.Holder
	for _, s := range subjects {
		l := leaver{subject: s, client: c, cfg: cfg, leaving: workersIn(s.Region, subjects)}
		if l.Role == identity.Node && cfg.Force && cfg.AllowShrink {
			l.noticeSilentRegion(ctx)
		}
		if l.machines, err = l.check(ctx); err != nil {
			return nil, err
		}
		all = append(all, l)
		holders = append(holders, s.holders()...)
	}
	if len(all) > 1 && !cfg.Force {
		if err := checkOthersRemain(ctx, c, holders); err != nil {
			return nil, err
		}
	}
	for i, l := range all { // all before any wait, so that no machine moves to a worker that leaves too
		all[i].drained = l.Role == identity.Node && l.process.Answers && l.startDrain(ctx)
		if !all[i].drained {
			all[i].cfg.Wait = 0
		}
	}
	var waited time.Duration
	for _, l := range all {
		if err := l.awaitMoves(ctx, &waited); err != nil {
			return nil, err
		}
	}
	for _, l := range all {
		left, err := l.leave(ctx)
		if err != nil {
			return done, err
		}
		done = append(done, left)
	}
	return done, nil
}

// leaver takes one process out.
type leaver struct {
	subject
	client   *client.Client
	cfg      LeaveConfig
	machines int      // of a worker, when it was checked
	leaving  []string // the workers of its region that this command takes out
	drained  bool     // this command has drained the worker
}

func workersIn(region string, subjects []subject) (names []string) {
	for _, s := range subjects {
		if s.Role == identity.Node && s.Region == region {
			names = append(names, s.Name)
		}
	}
	return names
}

// noticeSilentRegion corrects the roster if no node of the region answers. Routers take some seconds to
// notice that. All subjects share the roster, so only the first waits for the silent addresses.
func (l *leaver) noticeSilentRegion(ctx context.Context) {
	region := subject{ID: identity.ID{Role: identity.Node, Region: l.Region}, roster: l.roster}
	err := l.ask(ctx, client.Region, region.runningPeers(client.Region), client.RegionStatus(&regionpb.StatusRequest{}, new(*regionpb.StatusResponse)))
	if exit.Code(err) != exit.Unanswered {
		return
	}
	l.process.Answers = false
	for i, e := range l.roster {
		if e.ID.Role == identity.Node && e.ID.Region == l.Region {
			l.roster[i].Answers = false
			l.roster[i].Ready = false
		}
	}
}

// check returns the number of a worker's machines, or an error if the process may not leave.
func (l leaver) check(ctx context.Context) (machines int, err error) {
	switch {
	case l.Role == identity.Operator || !l.listed:
		return 0, notFound("%s is not a process of the fleet: to revoke its certificate, run 'firebreak revoke %[1]s'", l.path)
	case len(l.roster) == 0:
		return 0, exit.With(exit.Unanswered,
			errors.New("no router returned the list of processes in time: see 'firebreak status', and try again"))
	}
	_, err = l.revoke(ctx, l.client, &issuerpb.RevokeRequest{Force: l.cfg.Force, DryRun: true})
	if err != nil || l.Role != identity.Node || l.leavesWithoutRegion() {
		return 0, err
	}
	machines, rows, err := l.count(ctx, true)
	switch {
	case err != nil || l.cfg.AllowShrink:
	case rows != "":
		err = adminport.OwnsRows(l.path, machines, rows)
	case machines == 0:
	case !l.process.Answers:
		err = fmt.Errorf("%s does not answer, and its region still lists %d machines on it: "+
			"move them with 'firebreak machine takeover' on other workers, or add --allow-shrink to remove them too", l.path, machines)
	case l.cfg.Wait == 0:
		err = l.refusal(machines, "add --wait to drain the worker while you move its machines")
	}
	return machines, err
}

// leavesWithoutRegion reports whether a silent node may leave although no ready node can evict it.
func (l leaver) leavesWithoutRegion() bool {
	ready := l.peersThat(client.Region, func(e statussurvey.Entry) bool { return e.Ready })
	return l.cfg.Force && l.cfg.AllowShrink && !l.process.Answers && len(ready) == 0
}

func (l leaver) refusal(machines int, remedy string) error {
	return fmt.Errorf("%s has %d machines, which would stop getting traffic: %s, or add --allow-shrink to remove them too", l.path,
		machines, remedy)
}

func (l leaver) leave(ctx context.Context) (out Left, err error) {
	if l.keyLost {
		l.cfg.Note("warning: "+keyLostText, l.path)
	}
	if out.Revoked, err = l.revoke(ctx, l.client, &issuerpb.RevokeRequest{Force: l.cfg.Force, Leave: true}); err != nil {
		return out, err
	}
	if i := slices.IndexFunc(l.roster, func(e statussurvey.Entry) bool { return e.ID == l.ID }); i >= 0 {
		l.roster[i].Revoked = true // so that it is not asked to remove the next subject
	}
	if out.Machines, err = l.takeOut(ctx); err != nil {
		return out, fmt.Errorf("%w\n%s is revoked, but still on the roster (the fleet's list of processes): run this command again to finish", err, l.path)
	}
	if l.drained {
		l.endDrain(ctx)
	}
	out.Expected = false
	out.Ran = l.process.Answers || l.process.Revoked
	if l.Role == identity.Global && !out.OnlySelf {
		out.Stranded = l.strandedTokens(ctx)
	}
	return out, nil
}

// strandedTokens returns the ids of the active tokens that name none of the remaining global nodes.
func (l leaver) strandedTokens(ctx context.Context) (ids []string) {
	var tokens []Token
	err := l.client.AskIssuerBesides(ctx, l.Name, client.Into(&tokens, listTokens))
	if err != nil {
		l.cfg.Note("cannot check whether join tokens depend on %s; see 'firebreak token list': %v", l.path, err)
	}
	for _, t := range tokens {
		if t.Stranded {
			ids = append(ids, t.ID)
		}
	}
	return ids
}

// awaitMoves waits for the machines of a draining worker to move. It returns an error if some are left that
// may not go with it. waited counts the time for all workers together.
func (l leaver) awaitMoves(ctx context.Context, waited *time.Duration) (err error) {
	machines := l.machines
	if machines > 0 && *waited > 0 {
		if machines, _, err = l.count(ctx, false); err != nil {
			return err
		}
	}
	for told := 0; machines > 0 && *waited < l.cfg.Wait; *waited += retryEvery {
		if machines != told {
			l.cfg.Note("%s is draining; waiting for %d machines to move", l.path, machines)
		}
		if err := backoff.Wait(ctx, retryEvery); err != nil {
			return err
		}
		told = machines
		if machines, _, err = l.count(ctx, false); err != nil {
			return err
		}
	}
	if machines > 0 && !l.cfg.AllowShrink {
		return l.refusal(machines, "move the machines and run this command again")
	}
	return nil
}

// startDrain marks the worker as draining, and reports whether that worked. A firewall may keep the
// operator from a node that is no gateway.
func (l leaver) startDrain(ctx context.Context) bool {
	err := l.setDraining(ctx, true)
	if err != nil {
		l.cfg.Note("cannot drain %s: %v", l.path, err)
	}
	return err == nil
}

// endDrain removes the drain from the disk of a worker that has left, because the host may join again
// with that data. Its peers reject it, so its machines get no traffic from this.
func (l leaver) endDrain(ctx context.Context) {
	if err := l.setDraining(ctx, false); err != nil {
		l.cfg.Note("%s is still drained if it joins again with its data; in that case, run: firebreak undrain %[1]s", l.path)
	}
}

func (l leaver) setDraining(ctx context.Context, draining bool) error {
	at := []client.Endpoint{{Address: l.process.Address}}
	return l.ask(ctx, client.Region, at, func(ctx context.Context, conn *client.Conn) error {
		if conn.At.Region != l.Region || conn.At.Name != l.Name {
			return fmt.Errorf("another process, %v, answers at the worker's address", conn.At)
		}
		_, err := conn.Region().SetWorker(ctx, &regionpb.SetWorkerRequest{Draining: draining, OnlyDraining: true})
		return err
	})
}

// count asks the worker's region for its machines, and its rows in users' tables. It returns none if
// the worker is its only node, and gone. With warn, it names the apps that the region would lose.
func (l leaver) count(ctx context.Context, warn bool) (machines int, rows string, _ error) {
	nodes := l.peers(client.Region)
	if len(nodes) == 0 && !l.process.Answers {
		return 0, "", nil
	} else if len(nodes) == 0 {
		nodes = []client.Endpoint{{Address: l.process.Address}}
	}
	err := l.ask(ctx, client.Region, nodes, func(ctx context.Context, conn *client.Conn) error {
		all, err := machineadmin.DependingOn(ctx, conn.Region(), l.Name, l.leaving...)
		if err != nil {
			return err
		}
		machines = len(all)
		if warn {
			stranded, _ := workeradmin.Stranded(ctx, conn.Region(), all, l.leaving...) // the next call reports a node that fails
			if len(stranded) > 0 {
				l.cfg.Note("%s", workeradmin.StrandedWarning(l.path, stranded))
			}
		}
		s, err := conn.Region().SchemaStatus(ctx, &regionpb.SchemaStatusRequest{Owner: l.Name})
		rows = s.GetOwnedRows()
		return err
	})
	if err != nil {
		return 0, "", fmt.Errorf("%w\nanother node of region %s must be running to remove %s. If all hosts of the region are permanently gone, add --allow-shrink --force",
			err, l.Region, l.path)
	}
	return machines, rows, nil
}

// ask calls the first of some processes that answers, within the timeout.
func (l leaver) ask(ctx context.Context, role string, endpoints []client.Endpoint, call client.Call) error {
	ctx, cancel := context.WithTimeout(ctx, l.client.Timeout())
	defer cancel()
	return l.client.AskFirst(ctx, role, endpoints, call)
}
