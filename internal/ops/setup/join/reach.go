package join

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/client"
	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/serve/config"
	"github.com/firebreak-dev/firebreak/internal/serve/join/renewal"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
)

// maxRouters limits the routers that are asked whether they reach a process.
const maxRouters = 3

// unreached returns a warning for each process that has not answered this host. what is their role.
func unreached(what string, addresses []string, errs []error) (warnings []string) {
	for i, err := range errs {
		switch {
		case err == nil:
		case isDown(err):
			warnings = append(warnings, fmt.Sprintf("the %s at %s is not running", what, addresses[i]))
		case isDenied(err):
			warnings = append(warnings, fmt.Sprintf("%s %v", what, err))
		default:
			warnings = append(warnings,
				fmt.Sprintf("TCP port %s from this host to the %s at %s is blocked, or that host is down",
					portOf(addresses[i]), what, addresses[i]))
		}
	}
	return warnings
}

// reachesGlobals warns of global nodes that do not answer. A process works without them for weeks.
func (w WaitConfig) reachesGlobals(ctx context.Context) ([]string, error) {
	globals := knownTo(w.File).globals
	return unreached("global node", globals, handshakes(ctx, w.files(), globals)), nil
}

// reachesRegions warns of gateways that a router cannot call.
func (w WaitConfig) reachesRegions(ctx context.Context) ([]string, error) {
	var s *routerv1.StatusResponse
	if err := w.askSelf(ctx, client.Into(&s, routerStatus)); err != nil {
		return nil, err
	}
	var gateways []string
	for _, r := range s.GetRegions() {
		gateways = append(gateways, r.GetGateways()...)
	}
	return unreached("gateway", gateways, handshakes(ctx, w.files(), gateways)), nil
}

// reachesHome warns of gateways of its home that an edge cannot call. It needs one when no router answers.
func (w WaitConfig) reachesHome(ctx context.Context) ([]string, error) {
	home := homeInForce(w.File)
	if home == "" {
		return nil, nil
	}
	k := knownTo(w.File)
	gateways := gatewaysOf(ctx, w.files(), k.routers, home)
	if len(gateways) == 0 {
		gateways = k.seeds
	}
	return unreached("home region's gateway", gateways, handshakes(ctx, w.files(), gateways)), nil
}

// reachedByRouter checks the process's gRPC port from outside, which only a router can do.
func (w WaitConfig) reachedByRouter(ctx context.Context) ([]string, error) {
	routers := knownTo(w.File).routers
	routers = routers[:min(len(routers), maxRouters)]
	fleets, errs := askAll(ctx, w.files(), routers,
		func(ctx context.Context, conn *client.Conn) (*routerv1.FleetResponse, error) {
			return conn.Router().Fleet(ctx, &routerv1.FleetRequest{})
		})
	return w.judgeReach(ctx, routers, fleets, errs)
}

// judgeReach is the check reachedByRouter, given each router's answer or error.
func (w WaitConfig) judgeReach(ctx context.Context, routers []string, fleets []*routerv1.FleetResponse, errs []error) (warnings []string, _ error) {
	own := renewal.AddressesOf(w.File).GetGrpc()
	var missing []error
	reached := false
	refused := false
	for i, f := range fleets {
		if errs[i] != nil || !tellsReach(f) {
			continue
		}
		reach := alarm.Reach(w.findSelf(f).GetReach())
		refused = refused || reach == alarm.Closed
		switch reach {
		case alarm.Answered:
			reached = true
		case alarm.Denied, alarm.Revoked:
			missing = append(missing,
				fmt.Errorf("the router at %s and this process do not accept each other's certificates: "+
					"the router's log says why", routers[i]))
		case alarm.NotTried:
			missing = append(missing, fmt.Errorf(
				"the router at %s has not reached this host at %s yet; if this persists, open TCP port %s for the routers",
				routers[i], own, portOf(own)))
		case alarm.Stalled:
			missing = append(missing, fmt.Errorf("small packets pass from the router at %s to this host (%s), and large ones do not: %s",
				routers[i], own, alarm.LowerMTU))
			warnings = append(warnings, missing[len(missing)-1].Error())
		default:
			missing = append(missing, fmt.Errorf("TCP port %s is blocked from the router at %s to this host (%s): "+
				"open it for the routers, or correct the address with --address", portOf(own), routers[i], own))
			warnings = append(warnings, missing[len(missing)-1].Error())
		}
	}
	switch {
	case reached && refused: // that router may have tried before the process listened, and tries again soon
		return nil, doubt{errors.New(strings.Join(warnings, "; "))}
	case reached:
		return warnings, nil
	case len(missing) > 0 && w.mayBeFirewalled(ctx):
		return nil, doubt{fmt.Errorf("%w; this node needs that port when it becomes a gateway", missing[0])}
	case len(missing) > 0:
		return nil, errors.Join(missing...)
	case len(routers) > 0:
		unknown := fmt.Errorf("no router could check whether TCP port %s of this host is open", portOf(own))
		if w.RouterStarts || slices.ContainsFunc(fleets, func(f *routerv1.FleetResponse) bool { return len(f.GetProcesses()) > 0 }) {
			return nil, doubt{unknown} // a router that has just started reaches a global node soon
		}
		return []string{unknown.Error()}, nil
	}
	return nil, nil
}

// tellsReach reports whether a router's answer shows if it reaches a new process. A router without a
// global node does not learn of new processes.
func tellsReach(f *routerv1.FleetResponse) bool {
	return slices.ContainsFunc(f.GetProcesses(), func(p *routerv1.Process) bool {
		return p.GetRole() == alarm.RoleGlobal && alarm.Reach(p.GetReach()) == alarm.Answered
	})
}

// findSelf returns the process in a router's answer, or nil.
func (w WaitConfig) findSelf(f *routerv1.FleetResponse) *routerv1.Process {
	for _, p := range f.GetProcesses() {
		if p.GetRole() == string(w.Role) && p.GetRegion() == regionOf(w.File) && p.GetName() == w.File.Shared().Node {
			return p
		}
	}
	return nil
}

// mayBeFirewalled reports whether the process is a region node that is no gateway.
func (w WaitConfig) mayBeFirewalled(ctx context.Context) bool {
	if w.Role != config.RoleRegion {
		return false
	}
	var s *regionv1.StatusResponse
	err := w.askSelf(ctx, client.RegionStatus(&regionv1.StatusRequest{}, &s))
	return err == nil && !s.GetGateway()
}
