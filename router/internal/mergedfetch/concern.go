package mergedfetch

import (
	"slices"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/store/sqlite/mergedsql"
	"github.com/firebreak-dev/firebreak/internal/fleet"
)

// equalTo returns the values of a condition "column IN (…)" under the column's own collation.
func equalTo(c mergedsql.Condition) []record.Value {
	if c.Op != "IN" || c.Collation != "" {
		return nil
	}
	return c.Values
}

// admits reports whether a row whose column has this text may meet a condition.
func admits(c mergedsql.Condition, text string) bool {
	if !decidable(c) {
		return true
	}
	return slices.Contains(c.Values, record.Of(text)) == (c.Op == "IN")
}

func decidable(c mergedsql.Condition) bool {
	return c.Collation == "" && (c.Op == "IN" || c.Op == "<>")
}

func isRegion(t mergedsql.Table, column int) bool { return t.Columns[column].Source == mergedsql.Label }

// concerns reports whether the conditions of a scan admit a region.
func concerns(t mergedsql.Table, s mergedsql.Scan, region fleet.Region) bool {
	return !slices.ContainsFunc(s.Conditions, func(c mergedsql.Condition) bool {
		return isRegion(t, c.Column) && !admits(c, string(region))
	})
}

// namedRegions returns the regions to which a scan is limited by name, or nil.
func namedRegions(t mergedsql.Table, s mergedsql.Scan) []record.Value {
	for _, c := range s.Conditions {
		if names := equalTo(c); names != nil && isRegion(t, c.Column) {
			return names
		}
	}
	return nil
}

// runningApps returns some apps if a scan finds rows only in the regions that run them. The rows of
// ended machines outlast their app's entry in the directory, so a scan must exclude them.
func runningApps(t mergedsql.Table, s mergedsql.Scan) []fleet.App {
	excludesEnded := func(c mergedsql.Condition) bool { return t.Columns[c.Column].Name == "state" && !admits(c, "ended") }
	if t.Name == "fleet_machines" && !slices.ContainsFunc(s.Conditions, excludesEnded) {
		return nil
	}
	return namedApps(t, s)
}

// namedApps returns the apps to which a scan of machines is limited, or nil.
func namedApps(t mergedsql.Table, s mergedsql.Scan) (apps []fleet.App) {
	if t.Name != "fleet_current" && t.Name != "fleet_machines" {
		return nil
	}
	i := slices.IndexFunc(s.Conditions, func(c mergedsql.Condition) bool { return t.Columns[c.Column].Name == "app" && equalTo(c) != nil })
	if i < 0 {
		return nil
	}
	for _, v := range s.Conditions[i].Values {
		apps = append(apps, fleet.App(v.Data))
	}
	return apps
}
