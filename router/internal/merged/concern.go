package merged

import (
	"slices"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/store/sqlite/reduce"
	"github.com/firebreak-dev/firebreak/internal/fleet"
)

// equalTo returns the values of a condition "column IN (…)" under the column's own collation.
func equalTo(c reduce.Condition) []record.Value {
	if c.Op != "IN" || c.Collation != "" {
		return nil
	}
	return c.Values
}

// admits reports whether a row whose column has this text may meet a condition.
func admits(c reduce.Condition, text string) bool {
	if !decidable(c) {
		return true
	}
	return slices.Contains(c.Values, record.Of(text)) == (c.Op == "IN")
}

func decidable(c reduce.Condition) bool { return c.Collation == "" && (c.Op == "IN" || c.Op == "<>") }

func isRegion(t reduce.Table, column int) bool { return t.Columns[column].Source == reduce.Label }

// concerns reports whether the conditions of a scan admit a region.
func concerns(t reduce.Table, s reduce.Scan, region fleet.Region) bool {
	return !slices.ContainsFunc(s.Conditions, func(c reduce.Condition) bool {
		return isRegion(t, c.Column) && !admits(c, string(region))
	})
}

// namedRegions returns the regions to which a scan is limited by name, or nil.
func namedRegions(t reduce.Table, s reduce.Scan) []record.Value {
	for _, c := range s.Conditions {
		if names := equalTo(c); names != nil && isRegion(t, c.Column) {
			return names
		}
	}
	return nil
}

// runningApps returns some apps if a scan finds rows only in the regions that run them. The rows of
// ended machines outlast their app's entry in the directory, so a scan must exclude them.
func runningApps(t reduce.Table, s reduce.Scan) []fleet.App {
	excludesEnded := func(c reduce.Condition) bool { return t.Columns[c.Column].Name == "state" && !admits(c, "ended") }
	if t.Name == "fleet_machines" && !slices.ContainsFunc(s.Conditions, excludesEnded) {
		return nil
	}
	return namedApps(t, s)
}

// namedApps returns the apps to which a scan of machines is limited, or nil.
func namedApps(t reduce.Table, s reduce.Scan) (apps []fleet.App) {
	if t.Name != "fleet_current" && t.Name != "fleet_machines" {
		return nil
	}
	i := slices.IndexFunc(s.Conditions, func(c reduce.Condition) bool { return t.Columns[c.Column].Name == "app" && equalTo(c) != nil })
	if i < 0 {
		return nil
	}
	for _, v := range s.Conditions[i].Values {
		apps = append(apps, fleet.App(v.Data))
	}
	return apps
}
