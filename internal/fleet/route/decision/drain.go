package decision

import (
	"slices"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/fleet/route"
)

// The drain of an edge is a decision about a route that no client can ask for. So it reaches the edge,
// is stored, and outlasts silence as every decision does. Its removal ends the drain.
const (
	drainHost = "drained-edges.invalid"
	drainApp  = "drained"
)

// Drain returns the decision that drains an edge, or ends its drain.
func Drain(edge string, drained bool) route.Decision {
	d := route.Decision{Pattern: route.Pattern{Host: drainHost, Path: "/" + edge}}
	if drained {
		d.App = drainApp
	}
	return d
}

// EdgeOf returns the name of the edge that a decision's route stands for, if it is that of a Drain.
func EdgeOf(pattern string) (edge string, found bool) {
	return strings.CutPrefix(pattern, drainHost+"/")
}

// IsDrained reports whether a result of Latest drains an edge.
func IsDrained(all []route.Decision, edge string) bool {
	want := Drain(edge, true)
	return slices.ContainsFunc(all, func(d route.Decision) bool { return d.Pattern == want.Pattern && d.App == want.App && d.Home == "" })
}
