package proof

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/firebreak-dev/firebreak/internal/dev/devfleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
)

// alarms adds what firebreak status would name to a map of texts by kind. It leaves out the
// silence of proxies that do not run.
func (r *dayRun) alarms(ctx context.Context, into map[string]string, runs func(proxy string) bool) error {
	for _, n := range r.Plan().Of(devfleet.Router) {
		answer, err := r.Router(n).Fleet(ctx, &routerv1.FleetRequest{})
		if err != nil {
			return fmt.Errorf("status at %v: %w", n, err)
		}
		for _, t := range answer.GetTroubles() {
			if t.GetKind() != string(alarm.EdgeSilent) || slices.ContainsFunc(t.GetWhere(), runs) {
				into[t.GetKind()] = t.GetWhat()
			}
		}
	}
	return nil
}

// emptyRosters takes the proxies of the day before out of the routers' rosters. It returns an error
// if there were any.
func (r *dayRun) emptyRosters(ctx context.Context) error {
	var g errgroup.Group
	for _, n := range r.Plan().Of(devfleet.Router) {
		answer, err := r.Router(n).Fleet(ctx, &routerv1.FleetRequest{Edges: true})
		if err != nil {
			return errors.Join(err, g.Wait())
		}
		for _, p := range answer.GetProcesses() {
			if p.GetRole() == alarm.RoleEdge {
				g.Go(func() error {
					_, err := r.Router(n).Forget(ctx, &routerv1.ForgetRequest{Role: p.GetRole(), Name: p.GetName()})
					return errors.Join(fmt.Errorf("%v still expects %s", n, p.GetName()), err)
				})
			}
		}
	}
	return g.Wait()
}
