package route

import (
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet/endpoint"
)

// KeepFor is how long a route outlives its machines.
const KeepFor = 24 * time.Hour

// Route leads the URLs of a pattern to one service of an app.
type Route struct {
	Pattern
	App      string `json:"app"`
	Service  string `json:"service"`
	Protocol string `json:"protocol"` // that the machines speak: http, h2c or https
	Region   string `json:"region"`   // the edge's home if that has claimed it in the last day, else the first region that claims it

	Since       time.Time `json:"since"`                 // when it got its app
	VacantSince time.Time `json:"vacant_since,omitzero"` // zero while a machine claims it
	LeftHome    time.Time `json:"left_home,omitzero"`    // when the home last claimed it; zero while it does, and for a foreign route

	Displaced string `json:"displaced,omitempty"` // the app of the home from which an acceptance has moved it; empty for none

	SkipsHome bool `json:"skips_home,omitempty"` // the app's machines in the edge's home do not claim it, so they do not serve it
	Accepted  bool `json:"accepted,omitempty"`   // an operator has chosen its app
	Moved     bool `json:"moved,omitempty"`      // it was the home's, and has followed its app abroad
}

// isWelcome reports whether a foreign route may serve beside the home's routes of the same host name.
func (r Route) isWelcome() bool { return r.Accepted || r.Moved }

// givesWayTo reports whether the route is vacant, and a narrower pattern may have a part of its URLs.
func (r Route) givesWayTo(p Pattern) bool {
	_, overlaps := r.intersect(p)
	return r.Vacant() && overlaps && p.precedes(r.Pattern)
}

// Vacant reports whether no machine claims the route. It then answers 503, even if its app has machines.
func (r Route) Vacant() bool { return !r.VacantSince.IsZero() }

// SelectorOf returns the selector of the machines that serve a route. For a vacant route it selects none.
func SelectorOf(r Route) endpoint.Selector {
	if r.Vacant() {
		return endpoint.Selector{Names: []string{}}
	}
	s := endpoint.Named(r.Service, endpoint.HTTP)
	s.Speaks = r.Protocol
	s.Host = r.Host
	s.Abroad = r.SkipsHome
	return s
}

// Reason says why a claim is refused.
type Reason string

// The reasons.
const (
	Taken      Reason = "taken"        // the route leads to another app or service
	HostOfHome Reason = "host-of-home" // the claim is foreign, and the home uses its host name
	Wildcard   Reason = "wildcard"     // the claim is a foreign wildcard, which may cover the proxy's own sites
	NotHealthy Reason = "not-healthy"  // the claim is the home's, and wins from a foreign route once a machine takes traffic
	TooMany    Reason = "too-many"     // its region has reached MaxOfRegion, Edge.MaxForeign or MaxOfWildcard
)

// Refusal is a claim that has not become a route.
type Refusal struct {
	Claim
	Reason  Reason
	Holder  Route // the route that is in its way; zero for Wildcard and TooMany
	Decided bool  // no alarm is needed: the Holder has machines, and an operator has chosen it or its successor
}

// Decision is what an operator has said about a pattern. At each edge, the latest one counts.
type Decision struct {
	Pattern
	App  string    `json:"app,omitempty"`  // its claims win, but no foreign one against a claim of the home; empty removes the route
	Home string    `json:"home,omitempty"` // only edges with this home obey; empty for all
	At   time.Time `json:"at"`
}

// removes reports whether the decision ends a route that was vacant or accepted at its time. It has no
// effect on what happens to the route later.
func (d Decision) removes(r Route) bool {
	wasVacant := r.Vacant() && !r.VacantSince.After(d.At)
	wasAccepted := r.Accepted && !r.Since.After(d.At)
	return d.App == "" && (wasVacant || wasAccepted)
}
