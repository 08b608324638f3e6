package real

import (
	"context"
	"fmt"
	"slices"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/trouble"
	"github.com/firebreak-dev/firebreak/internal/lab"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
)

// Holds returns the holds of all routers that run.
func (f *Fleet) Holds(ctx context.Context) ([]lab.Hold, error) {
	var out []lab.Hold
	for _, n := range f.plan.Of(lab.Router) {
		if slices.Contains(f.Down(), n) {
			continue
		}
		holds, err := f.holdsOf(ctx, n)
		if err != nil {
			return nil, fmt.Errorf("holds of %v: %w", n, err)
		}
		out = append(out, holds...)
	}
	return out, nil
}

// Deny narrows a hold to the row at which its proxies fell.
func (f *Fleet) Deny(ctx context.Context, h lab.Hold) error {
	if _, err := f.Router(h.Router).DenyHold(ctx, &routerv1.DenyHoldRequest{Region: string(h.Worker.Region), Worker: string(h.Worker.Worker)}); err != nil {
		return fmt.Errorf("deny the hold of %v at %v: %w", h.Worker, h.Router, err)
	}
	return nil
}

func (f *Fleet) holdsOf(ctx context.Context, n lab.Node) (out []lab.Hold, err error) {
	list, err := f.Router(n).ListCanaries(ctx, &routerv1.ListCanariesRequest{})
	if len(list.GetHolds()) == 0 {
		return nil, err
	}
	status, err := f.Router(n).Status(ctx, &routerv1.StatusRequest{})
	if err != nil {
		return nil, err
	}
	hold := lab.Hold{Router: n}
	for _, c := range list.GetCanaries() {
		hold.Proxies = append(hold.Proxies, c.GetName())
	}
	for _, a := range trouble.ParseAlarms(status.GetAlarms(), status.GetAlarmKinds()) {
		if a.Kind == trouble.Held {
			hold.Alarms = append(hold.Alarms, a.Text)
		}
	}
	for _, h := range list.GetHolds() {
		hold.Worker, hold.Fell = lab.Place{Region: fleet.Region(h.GetRegion()), Worker: fleet.Worker(h.GetWorker())}, h.GetProxies()
		out = append(out, hold)
	}
	return out, nil
}
