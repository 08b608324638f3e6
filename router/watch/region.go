package watch

import (
	"cmp"
	"container/list"
	"iter"
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/claim"
	"github.com/firebreak-dev/firebreak/internal/fleet/coverage"
	"github.com/firebreak-dev/firebreak/internal/fleet/instant"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	"github.com/firebreak-dev/firebreak/router/watch/canary"
	"github.com/firebreak-dev/firebreak/router/watch/packed"
)

// Region is the state of one region's watch. Not safe for concurrent use.
type Region struct {
	name fleet.Region

	interests map[fleet.App]*interest
	byID      map[uint64]*interest
	nextID    uint64
	routed    routedList
	outboxes  map[Subscriber]*outbox

	connected     bool
	gateway       uint64        // position.GatewayHash of the current gateway, or the last one
	lostReason    string        // why the last stream failed; empty if none has failed since an app is watched
	gatewayStatus coverage.Part // the gateway's last status of itself
	statusAt      instant.Instant
	readyAt       instant.Instant // of the last status that said that the gateway is ready
	hasStatus     bool

	condition condition              // as it was last seen
	allDue    bool                   // it has changed since the last Tick
	timed     map[*interest]struct{} // has all apps that are timed

	requests []*regionv1.WatchRequest
	toWake   map[Subscriber]struct{}

	lastKnown lastKnownCache // apps that nobody watches
	past      past
	rivals    rivals

	activeCatchups map[uint64]*catchup // catch-ups that were requested, by their interest id
	queuedCatchups []*catchup          // catch-ups that wait for an active one to end
	catchups       int                 // all that have not ended
	resumes        ResumeCounts

	useCanaries bool
	lastVersion uint64 // number of the last change
	lastRoutes  routeCheck
	notes       []canary.Note
}

// interest is the watch of one app in this region, shared by all its subscribers. A router may
// have a million, so the flags of each group are at its end, where they need little padding.
type interest struct {
	app         fleet.App
	id          uint64
	subscribers []Subscriber  // in the order in which they subscribed
	unsynced    []Subscriber  // those of them that have not got Synced yet
	machines    sorted[entry] // the newest versions, by key
	round       uint64        // number of the current snapshot; each snapshot increases it
	catchups    []*catchup

	untried    sorted[*untried] // by key
	waitsSince time.Duration    // of the monotonic clock
	waits      bool             // the canaries keep its changes back
	unreported bool             // the canaries have not got the changes of the current snapshot
	toldEmpty  bool             // see reportEmpty

	position     []byte        // last position that the gateway sent, encoded for subscribers
	bookmarkedAt time.Duration // of the monotonic clock
	atPosition   bool          // nothing changed since position

	confirmedAt  instant.Instant // see Region.confirmedAt; not used while complete is true
	fault        string          // why this app's data cannot be trusted; empty if it can
	toldDetail   string
	toldState    coverage.State // state that subscribers were last told
	toldPending  bool           // Pending that subscribers were last told
	synced       bool           // the snapshot or the resumed stream is complete
	ready        bool           // the gateway was ready when the snapshot began
	complete     bool           // machines are exactly those that a ready gateway has
	everComplete bool           // complete was true once
}

type entry struct {
	machine packed.Machine
	asOf    claim.Position // of its worker
	round   uint64         // the last snapshot that contained it; 0 if an unready gateway said that it is gone
}

// compareEntry is the place of k in interest.machines.
func (k Key) compareEntry(e *entry) int { return compareKeys(keyOf(e.machine), k) }

// machine returns the newest version of a machine.
func (it *interest) machine(k Key) packed.Machine { return it.newest(k).machine }

// newest is like machine. The result has no number.
func (it *interest) newest(k Key) version {
	if e := it.machines.find(k.compareEntry); e != nil {
		return version{machine: e.machine, asOf: e.asOf}
	}
	return version{}
}

// NewRegion returns a Region without a stream or subscribers.
func NewRegion(name fleet.Region) *Region {
	return &Region{
		name:      name,
		interests: map[fleet.App]*interest{}, byID: map[uint64]*interest{},
		outboxes: map[Subscriber]*outbox{}, toWake: map[Subscriber]struct{}{}, activeCatchups: map[uint64]*catchup{},
		lastKnown: lastKnownCache{apps: map[fleet.App]*list.Element{}},
	}
}

// AppCount returns the number of watched apps.
func (r *Region) AppCount() int { return len(r.interests) }

// Watches reports whether anyone watches the app.
func (r *Region) Watches(app fleet.App) bool { return r.interests[app] != nil }

// Machines returns the newest version of the machines of all watched apps, in no order. The caller
// must not use the Region otherwise while it reads them.
func (r *Region) Machines() iter.Seq[packed.Machine] {
	return func(yield func(packed.Machine) bool) {
		for _, it := range r.interests { // in any order
			for e := range it.machines.all() {
				if !yield(e.machine) {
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
	slices.SortFunc(out, compareApps)
	return out
}

func compareApps(a, b *interest) int { return cmp.Compare(a.app, b.app) }

func everyApp(*interest) bool { return true }

// Add subscribes sub to an app. The subscriber gets all known machines, in place of what it
// had.
func (r *Region) Add(sub Subscriber, app fleet.App, now instant.Instant) {
	it := r.interest(app)
	r.restoreLastKnown(it)
	if !slices.Contains(it.subscribers, sub) {
		it.subscribers = append(it.subscribers, sub)
		r.note(canary.Watched, it, sub)
	}
	if !slices.Contains(it.unsynced, sub) {
		it.unsynced = append(it.unsynced, sub)
	}
	d := r.statusEvents(it, sub)
	d.reset, d.status, d.synced = true, true, it.complete && r.Live()
	for _, k := range it.allKeys() {
		if r.machineFor(it, k, sub) != packed.None {
			r.touch(it, sub).add(k, changed)
		}
	}
	if !r.pending(it) {
		r.queueEnds(it, []Subscriber{sub})
	}
	r.updateStatus(it, now)
}

// interest returns the watch of an app, and starts it if there is none.
func (r *Region) interest(app fleet.App) *interest {
	it := r.interests[app]
	if it == nil {
		r.nextID++
		it = &interest{app: app, id: r.nextID, round: 1}
		r.interests[app], r.byID[it.id] = it, it
		if r.connected {
			r.sendInterest(it)
		}
	}
	return it
}

func (r *Region) outbox(sub Subscriber) *outbox {
	c := r.outboxes[sub]
	if c == nil {
		c = &outbox{apps: map[fleet.App]*pendingApp{}}
		r.outboxes[sub] = c
	}
	return c
}

// Remove ends sub's subscription to an app.
func (r *Region) Remove(sub Subscriber, app fleet.App) {
	if c := r.outboxes[sub]; c != nil {
		delete(c.apps, app) // Drain skips it in its queue
	}
	it := r.interests[app]
	if it == nil {
		return
	}
	it.subscribers = slices.DeleteFunc(it.subscribers, func(s Subscriber) bool { return s == sub })
	it.markSynced(sub)
	for _, u := range it.allUntried() {
		delete(u.ahead, sub)
	}
	r.note(canary.Unwatched, it, sub)
	for _, c := range slices.Clone(it.catchups) {
		c.subscribers = slices.DeleteFunc(c.subscribers, func(s Subscriber) bool { return s == sub })
		if len(c.subscribers) == 0 {
			r.removeCatchup(c)
		}
	}
	if len(it.subscribers)+len(it.catchups) > 0 {
		return
	}
	if it.everComplete {
		r.lastKnown.put(r.lastMachines(it))
	}
	r.note(canary.Dropped, it, 0)
	delete(r.interests, app)
	delete(r.timed, it)
	delete(r.past.outdated, it)
	delete(r.byID, it.id)
	if r.connected {
		r.requests = append(r.requests, removeRequest(it.id))
	}
	r.forgetLossIfIdle()
}

func (it *interest) markSynced(sub Subscriber) {
	it.unsynced = slices.DeleteFunc(it.unsynced, func(s Subscriber) bool { return s == sub })
	if len(it.unsynced) == 0 {
		it.unsynced = nil
	}
}

func removeRequest(id uint64) *regionv1.WatchRequest {
	return &regionv1.WatchRequest{Part: &regionv1.WatchRequest_Remove{Remove: id}}
}

// Leave ends all subscriptions of sub.
func (r *Region) Leave(sub Subscriber) {
	for _, it := range r.selectApps(func(it *interest) bool { return it.has(sub) }) {
		r.Remove(sub, it.app)
	}
	r.UnwatchRouted(sub)
	delete(r.outboxes, sub)
	delete(r.toWake, sub)
}
