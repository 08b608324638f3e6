// Package plan decides which regions a router asks and how to combine their answers:
// whether enough regions have answered, and how the answer is covered. For each region it
// also decides when to stop asking a failing one, and when to ask a second gateway.
//
// A region that provably does not matter is never asked. A region that is not asked is
// named with the reason. No type here holds data of two regions, so no region uses up
// another's limits. The package does no I/O.
//
// This package is not a supported API: any release may change it.
package plan

import (
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/coverage"
	"github.com/firebreak-dev/firebreak/router/directory"
)

// Plan lists the regions to ask, and the coverage of those that are not asked.
type Plan struct {
	Ask      []fleet.Region
	NotAsked []coverage.Part
}

// ForApp plans a query about an app. It asks the regions that run the app and those that
// may run it.
func ForApp(statuses []directory.AppStatus) Plan {
	var p Plan
	for _, s := range statuses {
		if s.MayPrune() || s.Part.State == coverage.Fenced {
			p.NotAsked = append(p.NotAsked, s.Part)
		} else {
			p.Ask = append(p.Ask, s.Region)
		}
	}
	return p
}

// ForRegions plans a query that names its regions or goes to all of them. Regions that the
// router does not know are unreachable.
func ForRegions(wanted []fleet.Region, known func(fleet.Region) bool) Plan {
	var p Plan
	seen := map[fleet.Region]bool{}
	for _, r := range wanted {
		switch {
		case seen[r]:
		case known(r):
			p.Ask = append(p.Ask, r)
		default:
			p.NotAsked = append(p.NotAsked, coverage.Part{Region: r, State: coverage.Unreachable, Detail: "the router knows no region of this name"})
		}
		seen[r] = true
	}
	return p
}

// ForLookup plans a lookup of an app. Only regions that the directory can neither confirm
// nor rule out have to be asked. If it has the app nowhere, it rules out none: the app may be new.
func ForLookup(statuses []directory.AppStatus) Plan {
	var p Plan
	listed := directory.Lists(statuses)
	for _, s := range statuses {
		if !listed {
			s = s.Unasked()
		}
		if s.Class == 0 && s.Part.State == coverage.PrunedStale {
			p.Ask = append(p.Ask, s.Region)
		} else {
			p.NotAsked = append(p.NotAsked, s.Part)
		}
	}
	return p
}

// RecheckPruned corrects the parts of an answer about one app. A machine may have moved: if
// one ended at newestEnd, a region that was ruled out before that time may run the app by
// now, so it becomes PrunedStale.
func RecheckPruned(parts []coverage.Part, newestEnd, now time.Time) []coverage.Part {
	out := slices.Clone(parts)
	for i, p := range out {
		if p.State == coverage.Pruned && p.AsOf.Before(newestEnd) {
			out[i].State = coverage.PrunedStale
			out[i].Age = max(0, now.Sub(p.AsOf))
			out[i].AsOf = time.Time{}
			out[i].Detail = "a machine may have moved here: it was removed from another region after this region last reported its apps"
		}
	}
	coverage.Sort(out)
	return out
}

// Policy says which regions must be covered for the answer to satisfy the caller. It does
// not change the coverage.
type Policy struct {
	Kind   Kind
	Quorum int // number of regions that must be covered
}

// Kind is the kind of a policy.
type Kind uint8

// The kinds.
const (
	All Kind = iota
	Any
	Quorum
)

// Satisfied reports whether the finished answer satisfies p.
func (p Policy) Satisfied(parts []coverage.Part) bool {
	covered := coverage.Covered(parts)
	switch p.Kind {
	case Any:
		return covered > 0
	case Quorum:
		return covered >= max(p.Quorum, 1)
	}
	return covered == len(parts)
}

// Enough reports whether the parts so far satisfy p, so that the router can stop waiting.
// For Any, a pruned region does not count: it says nothing about the other regions.
func (p Policy) Enough(parts []coverage.Part) bool {
	switch p.Kind {
	case Any:
		return slices.ContainsFunc(parts, func(c coverage.Part) bool { return c.State == coverage.Live })
	case Quorum:
		return coverage.Covered(parts) >= max(p.Quorum, 1)
	}
	return false
}

// SoftDeadline returns how long the regions may take if the caller waits for left. It is
// shorter, so that a partial answer still arrives in time.
func SoftDeadline(left time.Duration) time.Duration {
	return max(left-max(left/10, 20*time.Millisecond), left/2)
}
