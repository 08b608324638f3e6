package core

import (
	"slices"

	"github.com/firebreak-dev/firebreak/internal/fleet/endpoint"
	"github.com/firebreak-dev/firebreak/internal/fleet/route"
)

// Decisions returns the argument of the last SetDecisions, or the decisions that Load has read.
func (r *Routes) Decisions() []route.Decision { return r.decisions }

// Started reports whether every region had had the time to answer at the last call of Table.
func (r *Routes) Started() bool { return r.started }

// Unrouted counts the apps that offer HTTP although none of their machines has a route, and returns
// the first by name.
func (r *Routes) Unrouted(limit int) (first []string, count uint32) {
	for name, a := range r.c.apps { // in any order
		if !endpoint.HTTP.Matches(a.chosen.endpoints) || a.hasRoute() {
			continue
		}
		count++
		if i, _ := slices.BinarySearch(first, name); i < limit {
			first = slices.Insert(first[:min(len(first), limit-1)], i, name)
		}
	}
	return first, count
}

func (a *app) hasRoute() bool {
	for _, p := range a.parts { // in any order
		if slices.ContainsFunc(p.claims, claim.hasRoute) {
			return true
		}
	}
	return false
}
