package watch

import (
	"maps"
	"slices"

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

// RoutedList has the apps of a region that have a route. Only a ready gateway removes one.
// The list is empty while it has no subscriber.
type RoutedList struct {
	region      *Region
	id          uint64 // of the interest
	subscribers []Subscriber
	apps        map[fleet.App]bool
	unconfirmed map[fleet.App]bool // those of apps that the current gateway does not list
	synced      bool               // the current gateway has sent its whole list
	overflowed  bool               // on the current stream
	unlisted    bool

	changed   []fleet.App // since Take
	toldState RoutedState // at that time
}

// Watch subscribes sub to the list of routed apps. The list begins with what the
// known machines say, because the region may never answer.
func (l *RoutedList) Watch(sub Subscriber) {
	l.subscribers = append(l.subscribers, sub)
	if l.id != 0 {
		return
	}
	l.apps = map[fleet.App]bool{}
	for _, known := range l.region.allLastKnown() {
		if slices.ContainsFunc(known.Machines, hasRoute) {
			l.apps[known.App] = true
		}
	}
	l.request()
}

// request asks the gateway for the list, if it has a subscriber.
func (l *RoutedList) request() {
	l.unconfirmed = maps.Clone(l.apps)
	l.synced = false
	l.overflowed = false
	if len(l.subscribers) > 0 {
		l.id = l.region.gateway.add(&regionv1.WatchInterest{What: &regionv1.WatchInterest_RoutedApps{RoutedApps: true}})
	}
}

// Unwatch undoes Watch.
func (l *RoutedList) Unwatch(sub Subscriber) {
	l.subscribers = slices.DeleteFunc(l.subscribers, func(s Subscriber) bool { return s == sub })
	if l.id == 0 || len(l.subscribers) > 0 {
		return
	}
	l.region.gateway.remove(l.id)
	*l = RoutedList{region: l.region}
	l.region.forgetLossIfIdle()
}

func (l *RoutedList) handle(msg *regionv1.WatchResponse) {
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
	l.prune()
}

func (l *RoutedList) add(app fleet.App) {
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

// prune removes the apps that the whole list of a ready gateway lacks.
func (l *RoutedList) prune() {
	if !l.synced || !l.region.Live() {
		return
	}
	for _, app := range slices.Sorted(maps.Keys(l.unconfirmed)) {
		delete(l.apps, app)
		l.changed = append(l.changed, app)
	}
	clear(l.unconfirmed)
}

// State returns the state of the list of routed apps.
func (l *RoutedList) State() RoutedState {
	switch g := &l.region.gateway; {
	case l.unlisted:
		return RoutedUnlisted
	case g.connected && !l.synced, !g.connected && g.lostReason == "":
		return RoutedAwaited
	case l.region.Live():
		return RoutedCurrent
	}
	return RoutedStale
}

// Has reports whether the list has an app.
func (l *RoutedList) Has(app fleet.App) bool { return l.apps[app] }

// Apps returns the list, sorted.
func (l *RoutedList) Apps() []fleet.App { return slices.Sorted(maps.Keys(l.apps)) }

// Take returns the apps that have joined or left the list since the last call, and the
// subscribers to tell. After a change of the list's state, it returns only the empty app.
func (l *RoutedList) Take() (changed []fleet.App, subscribers []Subscriber) {
	changed = l.changed
	l.changed = nil
	if state := l.State(); l.id != 0 && state != l.toldState {
		l.toldState = state
		changed = []fleet.App{""}
	}
	if len(changed) == 0 {
		return nil, nil
	}
	return changed, slices.Clone(l.subscribers)
}

func hasRoute(m packed.Machine) bool { return len(trait.Routes(m.Metadata())) > 0 }
