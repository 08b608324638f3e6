package watch

import (
	"cmp"
	"iter"
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/instant"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	"github.com/firebreak-dev/firebreak/router/follow"
	"github.com/firebreak-dev/firebreak/router/watch/gate"
	"github.com/firebreak-dev/firebreak/router/watch/packed"
)

// Region is the state of one region's watch. Not safe for concurrent use.
type Region struct {
	// Gate must get the time before each use of the Region, and be settled afterwards.
	Gate   *gate.Gate
	Routed *RoutedList

	name      fleet.Region
	interests map[fleet.App]*interest
	byID      map[uint64]*interest
	lastKnown lastKnownCache // apps that nobody watches
	follower  follow.Region[store, row]
	outboxes  outboxes

	gateway   gateway
	condition condition // as it was last seen
	allDue    bool      // it has changed since the last Tick
}

// interest is the watch of one app in this region, shared by all its subscribers. A router may
// have a million, so the flags are at the end, where they need little padding.
type interest struct {
	app         fleet.App
	id          uint64
	subscribers []Subscriber  // in the order in which they subscribed
	unsynced    []Subscriber  // those of them that have not got Synced yet
	machines    sorted[entry] // the newest versions, by key
	marks       follow.Marks

	confirmedAt instant.Instant // see Region.confirmedAt; not used while complete is true
	fault       string          // why this app's data cannot be trusted; empty if it can
	told        toldStatus

	open         bool // subscribers get its machines; until then, it may have old ones that the region's list will end
	synced       bool // the snapshot on this stream is complete
	whole        bool // a snapshot has ended, and no further one has begun
	ready        bool // the gateway has been ready since the snapshot began
	complete     bool // machines follow a ready gateway
	everComplete bool // complete was true once, perhaps in an earlier watch
}

// entry is the newest version of a machine.
type entry = gate.Version

// placeOf is the place of k in interest.machines.
func placeOf(k Key) func(*entry) int {
	return func(e *entry) int { return follow.Compare(keyOf(e.Machine), k) }
}

// NewRegion returns a Region without a stream or subscribers.
func NewRegion(name fleet.Region) *Region {
	r := &Region{name: name, interests: map[fleet.App]*interest{}, byID: map[uint64]*interest{}, outboxes: newOutboxes()}
	r.Gate = gate.New(name, border{r})
	r.Routed = &RoutedList{region: r}
	return r
}

// AppCount returns the number of watched apps.
func (r *Region) AppCount() int { return len(r.interests) }

// Watches reports whether anyone watches the app.
func (r *Region) Watches(app fleet.App) bool { return r.interests[app] != nil }

// Idle reports whether nothing is watched, so that the region needs no stream.
func (r *Region) Idle() bool { return len(r.interests) == 0 && r.Routed.id == 0 }

// forgetLossIfIdle lets the next watch wait for its own attempt to connect.
func (r *Region) forgetLossIfIdle() {
	if r.Idle() {
		r.gateway.lostReason = ""
	}
}

// Machines returns the newest version of the machines of all watched apps, in no order. The caller
// must not use the Region otherwise while it reads them.
func (r *Region) Machines() iter.Seq[packed.Machine] {
	return func(yield func(packed.Machine) bool) {
		for _, it := range r.interests { // in any order
			for e := range it.machines.all() {
				if it.open && !yield(e.Machine) {
					return
				}
			}
		}
	}
}

// selectApps returns the watched apps for which keep returns true, sorted.
func (r *Region) selectApps(keep func(*interest) bool) (out []*interest) {
	for _, it := range r.interests { // in any order
		if keep(it) {
			out = append(out, it)
		}
	}
	slices.SortFunc(out, func(a, b *interest) int { return cmp.Compare(a.app, b.app) })
	return out
}

func everyApp(*interest) bool { return true }

// Join must be called before a subscriber's first app. With ungated, it gets every change at once: this
// region is its home, or it is a tool that shows what is held.
func (r *Region) Join(sub Subscriber, ungated bool) { r.outboxes.add(sub, ungated) }

// Add subscribes sub to an app. The subscriber gets all known machines, in place of what it had.
func (r *Region) Add(sub Subscriber, app fleet.App, now instant.Instant) {
	it := r.interest(app)
	if !slices.Contains(it.subscribers, sub) {
		it.subscribers = append(it.subscribers, sub)
	}
	if !slices.Contains(it.unsynced, sub) {
		it.unsynced = append(it.unsynced, sub)
	}
	d := r.outboxes.statusOf(it, sub)
	d.reset = true
	d.status = true
	if it.open {
		r.queueList(it, sub)
	}
	r.updateStatus(it, now)
}

// interest returns the watch of an app. If there is none, it starts one with the last known machines.
func (r *Region) interest(app fleet.App) *interest {
	if it := r.interests[app]; it != nil {
		return it
	}
	last := r.lastKnown.take(app)
	it := &interest{app: app, marks: r.follower.Recall(app), confirmedAt: last.At, everComplete: len(last.Machines) > 0}
	for _, m := range last.Machines {
		*it.machines.insert(placeOf(keyOf(m))) = entry{Machine: m, Untried: last.Untried}
	}
	r.interests[app] = it
	r.request(it)
	return it
}

// request asks the gateway for an app under a new id, which begins a snapshot.
func (r *Region) request(it *interest) {
	delete(r.byID, it.id)
	it.id = r.gateway.add(&regionv1.WatchInterest{What: &regionv1.WatchInterest_App{App: string(it.app)}})
	it.synced = false
	r.byID[it.id] = it
}

// Remove ends sub's subscription to an app.
func (r *Region) Remove(sub Subscriber, app fleet.App) {
	r.outboxes.drop(sub, app)
	it := r.interests[app]
	if it == nil {
		return
	}
	it.subscribers = slices.DeleteFunc(it.subscribers, func(s Subscriber) bool { return s == sub })
	it.markSynced(sub)
	if len(it.subscribers) > 0 {
		return
	}
	r.lastKnown.put(r.lastMachines(it))
	r.Gate.Unwatched(app)
	r.follower.Drop(store{r, it}, false)
	delete(r.interests, app)
	delete(r.byID, it.id)
	r.gateway.remove(it.id)
	r.forgetLossIfIdle()
}

func (it *interest) markSynced(sub Subscriber) {
	it.unsynced = slices.DeleteFunc(it.unsynced, func(s Subscriber) bool { return s == sub })
	if len(it.unsynced) == 0 {
		it.unsynced = nil
	}
}

// Leave ends all subscriptions of sub.
func (r *Region) Leave(sub Subscriber) {
	for _, it := range r.selectApps(func(it *interest) bool { return slices.Contains(it.subscribers, sub) }) {
		r.Remove(sub, it.app)
	}
	r.Routed.Unwatch(sub)
	r.outboxes.remove(sub)
}

// SinceStatus returns the time since the gateway's last status, and whether it sent any on this stream.
func (r *Region) SinceStatus(now instant.Instant) (time.Duration, bool) {
	return now.Since(r.gateway.statusAt), r.gateway.hasStatus
}
