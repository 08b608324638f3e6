package realproxy

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/firebreak-dev/firebreak/internal/dev/devfleet"
	"github.com/firebreak-dev/firebreak/internal/dev/verify/judge"
	"github.com/firebreak-dev/firebreak/internal/fleet"
)

// Check sends a request for each app that has a healthy machine through a proxy, and checks that
// a machine of this app answers.
func (h *Host) Check(kind Kind, truth devfleet.Snapshot) devfleet.Check {
	var differs []string
	apps := slices.DeleteFunc(slices.Sorted(maps.Keys(truth.Routable().Apps())), func(app fleet.App) bool {
		return kind == HAProxyDNS && app != "web" && app != "api" || slices.ContainsFunc(truth, func(m devfleet.Machine) bool { return m.App == app && h.cfg.Fleet.Plan().IsGuest(m.Place) })
	})
	for _, app := range apps {
		got, err := judge.Get(context.Background(), h.Addr(kind), app)
		if err != nil {
			differs = append(differs, fmt.Sprintf("app %s: %v", app, err))
		} else if !slices.ContainsFunc(truth, func(m devfleet.Machine) bool {
			return m.App == app && m.Place.String()+"/"+string(m.ID) == got.String()
		}) {
			differs = append(differs, fmt.Sprintf("app %s: machine %s answered", app, got))
		}
	}
	return devfleet.NewCheck("proxy "+string(kind), differs, fmt.Sprintf("all %d apps answer through the proxy", len(apps)))
}
