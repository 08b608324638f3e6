package configcheck

import (
	"fmt"
	"slices"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/route"
)

// checkWildcards names the foreign wildcards that an edge serves without an acceptance. It returns an error
// if one of them serves the free paths of a host name of the home under the previous release.
func checkWildcards(table *route.Table, home string) (notes []string, err error) {
	for _, w := range table.All() {
		if home == "" || w.Region == home || !w.IsWildcard() || w.Accepted || w.Vacant() {
			continue
		}
		accept := fleet.Command("route", "accept", w.Pattern.String(), w.App, "--home", home)
		alone := route.NewTable(home, []route.Route{w}, nil)
		i := slices.IndexFunc(table.All(), func(r route.Route) bool {
			_, isBelow := alone.Match(r.Host, w.Path)
			_, staysServed := table.Match(r.Host, w.Path)
			return r.Region == home && r.Since.After(w.Since) && isBelow && !staysServed
		})
		if i >= 0 {
			return nil, fmt.Errorf("after the restart, %s would not serve the free paths of %s: run %s", w.Pattern, table.All()[i].Host, accept)
		}
		notes = append(notes, fmt.Sprintf("this edge keeps the foreign wildcard %s, but a new edge serves it only after %s", w.Pattern, accept))
	}
	return notes[:min(len(notes), maxHostLines)], nil
}
