package explain

import (
	"fmt"
	"slices"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/fleet/route/routeview"
)

// findSettings begins the answer with the settings, which the proxy obeys before it chooses a machine.
func (a *URLAnswer) findSettings() {
	i := slices.IndexFunc(a.Edges, func(e routeview.Edge) bool { return e.Closed })
	format := "Closed at %s, so the answer there is 503: %s. "
	if i < 0 {
		i = slices.IndexFunc(a.Edges, func(e routeview.Edge) bool { return e.Settings != "" })
		format = "The settings in %[2]s apply at %[1]s, and may answer in place of the app. "
	}
	if i < 0 {
		return
	}
	var names []string
	for _, e := range a.Edges {
		if e.Settings == a.Edges[i].Settings {
			names = append(names, e.Name)
		}
	}
	a.Because = fmt.Sprintf(format, alarm.Abbreviate(names), strings.TrimSuffix(a.Edges[i].Settings, ".")) + a.Because
}
