// Package decision keeps what operators have decided about routes. Global nodes, routers and edges
// merge the lists that they receive, and never replace their own. So a process that has just started
// or has lost its disk erases nothing.
//
// A removal takes an acceptance back, also at an edge that was off for a week. It therefore stays
// until its room is needed. All functions are pure.
package decision

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/route"
	globalv1 "github.com/firebreak-dev/firebreak/proto/firebreak/global/v1"
)

// Max is the number of decisions that a global node stores. A further one replaces an expired removal,
// or is refused.
const Max = 2000

// maxMerged limits a merged list, which then still fits into one message.
const maxMerged = 2 * Max

// maxStamp is the end of the year 9999 in Unix milliseconds. JSON has no later time.
const maxStamp = 253402300799999

// ErrFull means that no decision can make room for another.
var ErrFull = fmt.Errorf("the limit of %d decisions about routes is reached: a removal counts for a day, "+
	"and an acceptance until you take it back with 'firebreak route remove'", Max)

// Parse checks and converts one decision.
func Parse(m *globalv1.RouteDecision) (route.Decision, error) {
	pattern, err := route.ParsePattern(m.GetRoute())
	if m.GetApp() != "" {
		err = cmp.Or(err, fleet.App(m.GetApp()).Check())
	}
	if m.GetHome() != "" {
		err = cmp.Or(err, fleet.Region(m.GetHome()).Check())
	}
	if m.GetAtUnixMs() < 0 || m.GetAtUnixMs() > maxStamp {
		err = errors.New("the time of a decision is out of range")
	}
	return route.Decision{Pattern: pattern, App: m.GetApp(), Home: m.GetHome(), At: time.UnixMilli(m.GetAtUnixMs()).UTC()}, err
}

// Proto is the inverse of Parse.
func Proto(d route.Decision) *globalv1.RouteDecision {
	return &globalv1.RouteDecision{Route: d.Pattern.String(), App: d.App, Home: d.Home, AtUnixMs: d.At.UnixMilli()}
}

// Decode returns the valid decisions of a message.
func Decode(list *globalv1.RouteDecisions) (out []route.Decision) {
	for _, m := range list.GetDecisions() {
		if d, err := Parse(m); err == nil {
			out = append(out, d)
		}
	}
	return out
}

// Encode is the inverse of Decode.
func Encode(all []route.Decision) *globalv1.RouteDecisions {
	out := &globalv1.RouteDecisions{}
	for _, d := range all {
		out.Decisions = append(out.Decisions, Proto(d))
	}
	return out
}

type scope struct {
	pattern route.Pattern
	home    string
}

// Latest returns the latest decision for each pattern and home, the oldest first. One for all homes
// replaces the older ones for single homes.
func Latest(all []route.Decision) (out []route.Decision) {
	seen := map[scope]bool{}
	for _, d := range slices.Backward(slices.SortedFunc(slices.Values(all), compare)) {
		if !seen[scope{d.Pattern, d.Home}] && !seen[scope{d.Pattern, ""}] && len(out) < maxMerged {
			seen[scope{d.Pattern, d.Home}] = true
			out = append(out, d)
		}
	}
	slices.Reverse(out)
	return out
}

func compare(a, b route.Decision) int {
	return cmp.Or(a.At.Compare(b.At), cmp.Compare(a.Host, b.Host), cmp.Compare(a.Path, b.Path), cmp.Compare(a.Home, b.Home), cmp.Compare(a.App, b.App))
}

// Merge adds received decisions to one's own. It drops the expired removals that the sender has dropped.
func Merge(own, received []route.Decision, now time.Time) []route.Decision {
	return Latest(append(Unexpired(Latest(slices.Concat(own, received)), now), onlyRemovals(received)...))
}

func onlyRemovals(all []route.Decision) []route.Decision {
	return slices.DeleteFunc(slices.Clone(all), func(d route.Decision) bool { return d.App != "" })
}

// Unexpired returns a result of Latest without the removals that are a day old. A removal for one home
// stays while it is an exception to an acceptance for all homes.
func Unexpired(all []route.Decision, now time.Time) []route.Decision {
	return slices.DeleteFunc(slices.Clone(all), expiredAmong(all, now))
}

func expiredAmong(all []route.Decision, now time.Time) func(route.Decision) bool {
	accepted := map[route.Pattern]bool{}
	for _, d := range all {
		if d.App != "" && d.Home == "" {
			accepted[d.Pattern] = true
		}
	}
	return func(d route.Decision) bool {
		return d.App == "" && now.Sub(d.At) >= route.KeepFor && !accepted[d.Pattern]
	}
}

// Add stamps a new decision, and adds it to a result of Latest. The stamp is above those of its
// pattern, even if the clock was set back. The error is ErrFull.
func Add(all []route.Decision, d route.Decision, now time.Time) (next []route.Decision, stamped route.Decision, err error) {
	stamp := now.UnixMilli()
	for _, old := range all {
		if old.Pattern == d.Pattern {
			stamp = max(stamp, old.At.UnixMilli()+1)
		}
	}
	d.At = time.UnixMilli(stamp).UTC()
	next = Latest(append(slices.Clone(all), d))
	if len(next) <= max(Max, len(all)) {
		return next, d, nil
	}
	oldest := slices.IndexFunc(next, expiredAmong(next, now))
	if oldest < 0 {
		return nil, d, ErrFull
	}
	return slices.Delete(next, oldest, oldest+1), d, nil
}
