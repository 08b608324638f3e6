package history

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/firebreak-dev/firebreak/internal/fleet/endpoint"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
)

// maxOpenSpills bounds the spills of one home that wait for their app to return.
const maxOpenSpills = 1000

// Spills finds the apps whose traffic begins or ceases to leave a home region. All edges of one home
// cause one change. The zero value knows no spill. Not safe for concurrent use.
type Spills struct {
	apps map[string]map[string]bool // home → the apps that spill
}

// Observe returns the changes since its last call, given the reports of all connected edges. A spill
// ends only if an edge of its home is connected, and no list of spills from there is cut off. The
// home must also run the app, because an edge that restarts forgets where an app once ran.
func (s *Spills) Observe(reports []*routerv1.EdgeReport, runs func(region, app string) bool) (changes []Change) {
	if s.apps == nil {
		s.apps = map[string]map[string]bool{}
	}
	now := map[string]map[string]bool{}
	cut := map[string]bool{}
	for _, r := range reports {
		home := r.GetPlace().GetHome()
		if now[home] == nil {
			now[home] = map[string]bool{}
		}
		cut[home] = cut[home] || len(r.GetSpills()) >= endpoint.MaxSpills
		for _, spill := range r.GetSpills() {
			app := spill.GetApp()
			if !s.apps[home][app] && !now[home][app] {
				text := fmt.Sprintf("spills %d %% of its traffic out of", spill.GetPercent())
				changes = append(changes, Change{What: "spill", Region: home, Name: app, Text: text})
			}
			now[home][app] = true
		}
	}
	for home, apps := range now {
		for app := range s.apps[home] {
			switch {
			case apps[app] || cut[home]:
			case !runs(home, app):
				if len(apps) < maxOpenSpills {
					apps[app] = true
				}
			default:
				changes = append(changes, Change{What: "spill", Region: home, Name: app, Text: "no longer spills out of", Good: true})
			}
		}
		s.apps[home] = apps
	}
	slices.SortFunc(changes, func(a, b Change) int { return cmp.Or(cmp.Compare(a.Region, b.Region), cmp.Compare(a.Name, b.Name)) })
	return changes
}
