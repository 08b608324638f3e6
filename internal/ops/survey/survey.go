package cli

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/sync/errgroup"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/firebreak-dev/firebreak/internal/client"
	"github.com/firebreak-dev/firebreak/internal/fleet/trouble"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
	adminpb "github.com/firebreak-dev/firebreak/proto/firebreak/admin/v1"
	routerpb "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
	"github.com/firebreak-dev/firebreak/router/overview"
)

// parallelStatus is how many processes are asked at the same time.
const parallelStatus = 64

func (e *env) statusCommand() *cobra.Command {
	return e.withTargetFlags(&cobra.Command{
		Use:   "status",
		Short: "Show what needs attention, and the state of every process",
		Long: `Show what needs attention, and the state of every process of the fleet as a router
knows it (--router, or the dev federation), or what one node knows (--node,
--socket). During an upgrade it also shows which processes run which version, and
what waits for the older ones.

Every process that was ever part of the fleet is expected until you take it out:
see 'worker evict', 'edge forget' and 'router forget'.

Exit code 0: nothing needs attention. 4: something does. 5: no process answered.`,
		Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			s, err := e.fleetStatus(c.Context())
			if err != nil {
				return err
			}
			if e.format != formatTable {
				e.addSwitches(c.Context(), s.processes)
			}
			if err := e.printStatus(s.processes, s.troubles); err != nil {
				return err
			}
			return s.exitError()
		},
	}, aRouter|aNode)
}

// fleetStatus is the answer of status.
type fleetStatus struct {
	processes []nodeStatus
	troubles  []trouble.Trouble // as trouble.Lines arranges them
	denied    bool              // a process has refused this command
}

// fleetStatus asks a router. If the flags name a node, or no router answers, it asks the processes
// itself.
func (e *env) fleetStatus(ctx context.Context) (fleetStatus, error) {
	narrow := e.client.HasNode()
	var routerErr error
	if !narrow {
		var s fleetStatus
		if s, routerErr = e.statusAtRouter(ctx); routerErr == nil {
			return s, nil
		}
	}
	endpoints, err := e.client.Processes()
	if err != nil {
		return fleetStatus{}, err
	}
	ctx, cancel := context.WithTimeout(ctx, e.client.Timeout())
	defer cancel()
	s := e.collectStatus(ctx, endpoints, narrow)
	i := slices.IndexFunc(s.processes, func(p nodeStatus) bool { return p.Role == trouble.RoleRouter && p.Answers })
	if !narrow && i >= 0 && !errors.Is(routerErr, errNoFleet) {
		s.troubles = append(s.troubles, trouble.New(trouble.NoRoster, []string{s.processes[i].Name}, trouble.Args{"error": routerErr.Error()}))
	}
	return s, nil
}

var errNoFleet = errors.New("the router is too old to describe the fleet")

// statusAtRouter returns what the first router that answers knows of the fleet.
func (e *env) statusAtRouter(ctx context.Context) (fleetStatus, error) {
	ctx, cancel := context.WithTimeout(ctx, e.client.Timeout())
	defer cancel()
	routers, err := e.client.Routers()
	if err != nil {
		return fleetStatus{}, err
	}
	var reply *routerpb.FleetResponse
	var by client.Endpoint
	err = e.client.AskFirst(ctx, client.Router, routers, func(ctx context.Context, conn *client.Conn) (err error) {
		p := conn.At
		by = p
		reply, err = conn.Router().Fleet(ctx, &routerpb.FleetRequest{Edges: true})
		if status.Code(err) == codes.Unimplemented {
			return errNoFleet
		}
		return err
	})
	if err != nil {
		return fleetStatus{}, err
	}
	s := fleetStatus{processes: statusesOf(reply), troubles: overview.TroublesFromProto(reply.GetTroubles(), time.Now())}
	s.add(e.collectStatus(ctx, slices.DeleteFunc(routers, func(p client.Endpoint) bool {
		return p.Address == by.Address || s.has(trouble.RoleRouter, p.Name, p.Address)
	}), true))
	if e.client.HasRouter() { // scripts expect the router that was asked first, and the other routers next
		rank := func(p nodeStatus) int {
			return slices.Index([]bool{p.Role == trouble.RoleRouter && p.Name == by.Name, p.Role == trouble.RoleRouter, true}, true)
		}
		slices.SortStableFunc(s.processes, func(a, b nodeStatus) int { return rank(a) - rank(b) })
	}
	return s, nil
}

// has reports whether a process of a role is listed under a name or an address.
func (s *fleetStatus) has(role, name, address string) bool {
	return slices.ContainsFunc(s.processes, func(p nodeStatus) bool {
		return p.Role == role && (p.Name == name || address != "" && p.Address == address)
	})
}

// add adds what a router may not know: the routers that only the flags name with their edges, and
// the certificate of this command.
func (s *fleetStatus) add(more fleetStatus) {
	isNew := func(role, name, address string) bool {
		return (role == trouble.RoleRouter || role == trouble.RoleEdge) && !s.has(role, name, address)
	}
	for _, t := range more.troubles {
		if t.Role == trouble.RoleCommand || isNew(t.Role, t.Where[0], t.Where[0]) {
			s.troubles = append(s.troubles, t)
		}
	}
	for _, p := range more.processes {
		if !p.unasked && isNew(p.Role, p.Name, p.Address) {
			s.processes = append(s.processes, p)
		}
	}
}

// exitError returns nil exactly if nothing needs attention.
func (s fleetStatus) exitError() error {
	var places []string
	for _, t := range s.troubles {
		places = append(places, t.Where...)
	}
	for _, p := range s.processes {
		if len(s.troubles) == 0 && p.isOverlookedByOlderRouter() {
			places = append(places, nodePath(p.Region, p.Name))
		}
	}
	switch answers := slices.ContainsFunc(s.processes, func(p nodeStatus) bool { return p.Answers }); {
	case !answers && s.denied:
		return exit.With(exit.Denied, errors.New("nobody answered"))
	case !answers:
		return exit.With(exit.Unanswered, errors.New("nobody answered"))
	case len(places) > 0:
		return exit.With(exit.Partial, fmt.Errorf("needs attention: %s", trouble.JoinNames(slices.Compact(places))))
	}
	return nil
}

// isOverlookedByOlderRouter reports whether a process needs attention, although a router of the
// previous release has no trouble for it: a node that was stopped, or an edge that is not ready.
func (p nodeStatus) isOverlookedByOlderRouter() bool {
	if p.Role == trouble.RoleEdge {
		return p.Answers && !p.Ready
	}
	return !p.unasked && slices.Contains([]string{"restarting", "draining", "stopped"}, p.State)
}

// switchesTime limits the request for the kill switches of one process. Routers
// do not know the switches, and this host may be unable to reach the process.
const switchesTime = time.Second

// addSwitches fetches the kill switches. Most callers may not see them, so errors are ignored.
func (e *env) addSwitches(ctx context.Context, all []nodeStatus) {
	ctx, cancel := context.WithTimeout(ctx, e.client.Timeout())
	defer cancel()
	source, _ := e.client.Identity()
	socket := ""
	if _, node := e.client.Split(); node.HasNode() {
		if p, _ := node.Node(client.AnyRole); p.Socket {
			socket = p.Address
		}
	}
	var g errgroup.Group
	g.SetLimit(parallelStatus)
	for i, s := range all {
		local := s.Address == socket
		if !s.Answers || s.unasked || s.Address == "" || s.Role == trouble.RoleEdge || !local && source == nil {
			continue
		}
		g.Go(func() error {
			_ = e.client.WithTimeout(switchesTime).Ask(ctx, client.AnyRole, client.Endpoint{Address: s.Address, Socket: local}, func(ctx context.Context, conn *client.Conn) error {
				ctx, cancel := context.WithTimeout(ctx, switchesTime)
				defer cancel()
				if r, err := conn.Admin().Switches(ctx, &adminpb.SwitchesRequest{}); err == nil {
					all[i].Switches = &switches{r.GetFreezeEgress(), append([]string{}, r.GetDenyNode()...), r.GetSource(), r.GetError()}
				}
				return nil
			})
			return nil
		})
	}
	_ = g.Wait()
}
