package cli

import (
	"context"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"
	"google.golang.org/grpc"

	"github.com/firebreak-dev/firebreak/internal/fleet/trouble"
	routerpb "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
)

// statusOfFleet prints what a router knows about the whole fleet. It returns
// done = false if the flags name a node, or if no router answers that supports
// this request. Then the caller asks the processes one by one.
func (e *env) statusOfFleet(ctx context.Context) (said error, done bool) {
	if e.target.node != "" || e.target.socket != "" {
		return nil, false
	}
	routers, d, err := e.target.routersToAsk()
	if err != nil || len(routers) == 0 {
		return nil, false
	}
	var reply *routerpb.FleetResponse
	var by endpoint
	err = e.askFirst(ctx, "router", routers, d, func(ctx context.Context, conn *grpc.ClientConn, p endpoint) (err error) {
		by = p
		reply, err = routerpb.NewRouterServiceClient(conn).Fleet(ctx, &routerpb.FleetRequest{})
		return err
	})
	if err != nil {
		return nil, false
	}
	all, found := fleetOf(reply)
	others := slices.DeleteFunc(routers, func(p endpoint) bool {
		return p.address == by.address || slices.ContainsFunc(all, func(s nodeStatus) bool { return s.Role == "router" && (s.Address == p.address || s.Name == p.name) })
	})
	if len(others) > 0 { // routers that the flags name, but the first router's configuration does not
		more, _ := e.statusOfAll(ctx, others, d)
		more = slices.DeleteFunc(more, func(s nodeStatus) bool {
			return slices.ContainsFunc(all, func(o nodeStatus) bool { return o.Role == "router" && o.Name == s.Name })
		})
		for _, p := range processes(withEdges(more)) {
			p.Regions = nil // the first router has reported them
			found = append(found, trouble.Find([]trouble.Process{p}, time.Now())...)
		}
		all = append(all, more...)
	}
	if len(e.target.routers) > 0 { // put the router that was asked first, where scripts expect it
		slices.SortStableFunc(all, func(a, b nodeStatus) int { return a.sortKey() - b.sortKey() })
	}
	if e.format != formatTable {
		e.addSwitches(ctx, all, d)
	}
	if err := e.printStatus(withEdges(all), append(found, d.ownCertificate()...)); err != nil {
		return err, true
	}
	return statusError(all, found), true
}

// sortKey puts the router that reported the fleet first, and other routers
// second.
func (s nodeStatus) sortKey() int {
	switch {
	case s.Role != "router":
		return 2
	case len(s.Regions) == 0:
		return 1
	}
	return 0
}

// fleetOf converts a router's description of the fleet.
func fleetOf(reply *routerpb.FleetResponse) (all []nodeStatus, found []trouble.Trouble) {
	for _, p := range reply.GetProcesses() {
		s := nodeStatus{Alarms: []string{}}
		switch {
		case p.GetNodeStatus() != nil:
			s.fillRegion(p.GetNodeStatus())
		case p.GetGlobalStatus() != nil:
			s.fillGlobal(p.GetGlobalStatus())
		case p.GetRouterStatus() != nil:
			s.fillRouter(p.GetRouterStatus())
		}
		s.Role, s.Region, s.Name, s.Address, s.state = p.GetRole(), p.GetRegion(), p.GetName(), p.GetAddress(), p.GetState()
		s.Answers = slices.Contains([]string{"alive", "suspected", "draining"}, s.state)
		if s.Ready = s.Ready && s.Answers; !s.Answers {
			s.Error = p.GetBecause()
		}
		all = append(all, s)
	}
	for _, t := range reply.GetTroubles() {
		one := trouble.Trouble{
			Kind: trouble.Kind(t.GetKind()), Where: t.GetWhere(), SinceMS: t.GetSinceUnixMs(), What: t.GetWhat(),
			Commands: append([]string{}, t.GetCommands()...), Danger: t.GetDanger(),
		}
		if one.SinceMS > 0 {
			one.AgeMS = max(1, time.Since(time.UnixMilli(one.SinceMS)).Milliseconds())
		}
		found = append(found, one)
	}
	return all, found
}

// switchesTime limits the request for the kill switches of one process. Routers
// do not know the switches, and this host may be unable to reach the process.
const switchesTime = time.Second

func (e *env) addSwitches(ctx context.Context, all []nodeStatus, d *dialer) {
	var g errgroup.Group
	g.SetLimit(parallelStatus)
	for i := range all {
		if !all[i].Answers || all[i].Address == "" {
			continue
		}
		g.Go(func() error {
			_ = e.askOne(ctx, "", endpoint{address: all[i].Address}, d, switchesTime, func(ctx context.Context, conn *grpc.ClientConn, _ endpoint) error {
				ctx, cancel := context.WithTimeout(ctx, switchesTime)
				defer cancel()
				all[i].askSwitches(ctx, conn)
				return nil
			})
			return nil
		})
	}
	_ = g.Wait()
}
