package real

import (
	"context"
	"fmt"
	"slices"

	"github.com/firebreak-dev/firebreak/internal/dev/devfleet"
	"github.com/firebreak-dev/firebreak/internal/dev/fault"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
)

// Holds returns the holds of all routers that run.
func (f *Fleet) Holds(ctx context.Context) ([]fault.Hold, error) {
	var out []fault.Hold
	for _, n := range f.plan.Of(devfleet.Router) {
		if slices.Contains(f.Down(), n) {
			continue
		}
		list, err := f.Router(n).ListCanaries(ctx, &routerv1.ListCanariesRequest{})
		if err != nil {
			return nil, fmt.Errorf("list the holds of %v: %w", n, err)
		}
		var proxies []string
		for _, c := range list.GetCanaries() {
			proxies = append(proxies, c.GetName())
		}
		for _, h := range list.GetHolds() {
			at := devfleet.Listing{Region: fleet.Region(h.GetRegion()), App: fleet.App(h.GetApp())}
			out = append(out, fault.Hold{Router: n, Listing: at, Tried: h.GetProxies(), Proxies: proxies})
		}
	}
	return out, nil
}
