package watch

import (
	"maps"
	"slices"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/trait"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	"github.com/firebreak-dev/firebreak/router/watch/packed"
)

// MaxRouted limits the list of a region's apps that have a route.
const MaxRouted = 50_000

// RoutedState says how far a region's list of routed apps can be trusted.
type RoutedState uint8

// The states of that list.
const (
	RoutedAwaited  RoutedState = iota + 1 // the gateway's answer is on its way
	RoutedStale                           // no ready gateway answers, so it may lack apps
	RoutedCurrent                         // it equals the list of a ready gateway
	RoutedUnlisted                        // any app may have a route: the last gateway has refused the interest, or exceeds MaxRouted
)

// routedList has the apps of a region that have a route. Only a ready gateway removes one.
// The list is zero while it has no subscriber.
type routedList struct {
	id          uint64 // of the interest
	subscribers []Subscriber
	apps        map[fleet.App]bool
	unconfirmed map[fleet.App]bool // those of apps that the current gateway does not list
	synced      bool               // the current gateway has sent its whole list
	overflowed  bool               // on the current stream
	unlisted    bool

	changed   []fleet.App // since TakeRouted
	toldState RoutedState // at that time
}

// WatchRouted subscribes sub to the list of routed apps. The list begins with what the
// known machines say, because the region may never answer.
func (r *Region) WatchRouted(sub Subscriber) {
	l := &r.routed
	l.subscribers = append(l.subscribers, sub)
	if l.id != 0 {
		return
	}
	r.nextID++
	l.id = r.nextID
	l.apps = map[fleet.App]bool{}
	for _, known := range r.LastKnown() {
		if slices.ContainsFunc(known.Machines, func(m packed.Machine) bool { return len(routesOf(m)) > 0 }) {
			l.apps[known.App] = true
		}
	}
	r.requestRouted()
}

func (r *Region) requestRouted() {
	l := &r.routed
	l.unconfirmed = maps.Clone(l.apps)
	l.synced = false
	l.overflowed = false
	if l.id != 0 && r.connected {
		add := &regionv1.WatchInterest{Id: l.id, What: &regionv1.WatchInterest_RoutedApps{RoutedApps: true}}
		r.requests = append(r.requests, &regionv1.WatchRequest{Part: &regionv1.WatchRequest_Add{Add: add}})
	}
}

// UnwatchRouted undoes WatchRouted.
func (r *Region) UnwatchRouted(sub Subscriber) {
	l := &r.routed
	l.subscribers = slices.DeleteFunc(l.subscribers, func(s Subscriber) bool { return s == sub })
	if l.id == 0 || len(l.subscribers) > 0 {
		return
	}
	if r.connected {
		r.requests = append(r.requests, removeRequest(l.id))
	}
	*l = routedList{}
	r.forgetLossIfIdle()
}

// Idle reports whether nothing is watched, so that the region needs no stream.
func (r *Region) Idle() bool { return len(r.interests) == 0 && r.routed.id == 0 }

// forgetLossIfIdle lets the next watch wait for its own attempt to connect.
func (r *Region) forgetLossIfIdle() {
	if r.Idle() {
		r.lostReason = ""
	}
}

func (r *Region) handleRouted(msg *regionv1.WatchResponse) {
	l := &r.routed
	for _, name := range msg.GetRoutedApps().GetRemoved() {
		if app := fleet.App(name); l.apps[app] {
			l.unconfirmed[app] = true
		}
	}
	for _, name := range msg.GetRoutedApps().GetAdded() {
		l.add(fleet.App(name))
	}
	if msg.GetSynced() != nil {
		l.synced = true
		l.unlisted = false
	}
	l.unlisted = l.unlisted || l.overflowed || msg.GetRefused() != nil
	r.pruneRouted()
}

func (l *routedList) add(app fleet.App) {
	delete(l.unconfirmed, app)
	switch {
	case l.apps[app] || app.Check() != nil:
	case len(l.apps) >= MaxRouted:
		l.overflowed = true
	default:
		l.apps[app] = true
		l.changed = append(l.changed, app)
	}
}

// pruneRouted removes the apps that the whole list of a ready gateway lacks.
func (r *Region) pruneRouted() {
	l := &r.routed
	if !l.synced || !r.Live() {
		return
	}
	for _, app := range slices.Sorted(maps.Keys(l.unconfirmed)) {
		delete(l.apps, app)
		l.changed = append(l.changed, app)
	}
	clear(l.unconfirmed)
}

// RoutedState returns the state of the list of routed apps.
func (r *Region) RoutedState() RoutedState {
	switch {
	case r.routed.unlisted:
		return RoutedUnlisted
	case r.connected && !r.routed.synced, !r.connected && r.lostReason == "":
		return RoutedAwaited
	case r.Live():
		return RoutedCurrent
	}
	return RoutedStale
}

// IsRouted reports whether the list has an app.
func (r *Region) IsRouted(app fleet.App) bool { return r.routed.apps[app] }

// RoutedApps returns the list, sorted.
func (r *Region) RoutedApps() []fleet.App { return slices.Sorted(maps.Keys(r.routed.apps)) }

// TakeRouted returns the apps that have joined or left the list since the last call, and the
// subscribers to tell. After a change of the list's state, it returns only the empty app.
func (r *Region) TakeRouted() (changed []fleet.App, subscribers []Subscriber) {
	l := &r.routed
	changed = l.changed
	l.changed = nil
	if state := r.RoutedState(); l.id != 0 && state != l.toldState {
		l.toldState = state
		changed = []fleet.App{""}
	}
	if len(changed) == 0 {
		return nil, nil
	}
	return changed, slices.Clone(l.subscribers)
}

// routesOf returns the labels of a machine's routes.
func routesOf(m packed.Machine) []string {
	if !strings.Contains(string(m), "routes") {
		return nil
	}
	return trait.Routes(m.Metadata())
}

// routeCheck has the last result of addsRoute. The machines of an app come together, and often have the
// same metadata.
type routeCheck struct {
	before, after string // metadata
	adds          bool
}

func (c *routeCheck) addsRoute(before, after packed.Machine) bool {
	if !strings.Contains(string(after), "routes") {
		return false
	}
	if next := (routeCheck{before.Metadata(), after.Metadata(), c.adds}); next != *c {
		next.adds = addsRoute(before, after)
		*c = next
	}
	return c.adds
}

// addsRoute reports whether a version of a machine has a route that the one before lacks.
func addsRoute(before, after packed.Machine) bool {
	had := routesOf(before)
	return slices.ContainsFunc(routesOf(after), func(label string) bool { return !slices.Contains(had, label) })
}
