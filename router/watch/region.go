package watch

import (
	"cmp"
	"container/list"
	"fmt"
	"iter"
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/coverage"
	"github.com/firebreak-dev/firebreak/internal/fleet/instant"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	"github.com/firebreak-dev/firebreak/router/canary"
	"github.com/firebreak-dev/firebreak/router/packed"
)

// Region is the state of one region's watch. Not safe for concurrent use.
type Region struct {
	name fleet.Region

	interests map[fleet.App]*interest
	byID      map[uint64]*interest
	nextID    uint64
	outboxes  map[Subscriber]*outbox

	connected     bool
	gateway       uint64        // position.GatewayHash of the current gateway, or the last one
	lostReason    string        // why the last stream failed; empty if none has failed since an app is watched
	gatewayStatus coverage.Part // the gateway's last status of itself
	statusAt      instant.Instant
	hasStatus     bool
	maxInterests  int

	unsettled bool // Tick may have work: a status has come, or an app is not settled

	requests []*regionv1.WatchRequest
	toWake   map[Subscriber]struct{}

	lastKnown lastKnownCache // apps that nobody watches

	activeCatchups map[uint64]*catchup // catch-ups that were requested, by their interest id
	queuedCatchups []*catchup          // catch-ups that wait for an active one to end
	catchups       int                 // all that have not ended
	resumes        ResumeCounts

	useCanaries bool
	lastVersion uint64 // number of the last change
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

	untried    map[Key]*untried
	waitsSince time.Duration // of the monotonic clock
	waits      bool          // the canaries keep its changes back
	unreported bool          // the canaries have not got the changes of the current snapshot

	position     []byte        // last position that the gateway sent, encoded for subscribers
	bookmarkedAt time.Duration // of the monotonic clock
	atPosition   bool          // nothing changed since position

	liveAt       instant.Instant // when the machines were last confirmed as complete
	fault        string          // why this app's data cannot be trusted; empty if it can
	toldDetail   string
	toldState    coverage.State // state that subscribers were last told
	toldPending  bool           // Pending that subscribers were last told
	synced       bool           // the snapshot or the resumed stream is complete
	fit          bool           // the gateway was fit when the snapshot began
	complete     bool           // machines are exactly those that a fit gateway has
	everComplete bool           // complete was true once
}

type entry struct {
	machine packed.Machine
	round   uint64 // the last snapshot that contained it; 0 if an unfit gateway said that it is gone
}

// compareEntry is the place of k in interest.machines.
func (k Key) compareEntry(e *entry) int { return compareKeys(keyOf(e.machine), k) }

// machine returns the newest version of a machine.
func (it *interest) machine(k Key) packed.Machine {
	if e := it.machines.find(k.compareEntry); e != nil {
		return e.machine
	}
	return packed.None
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

// MaxInterests returns how many interests the last gateway takes on a stream, or zero until one has
// sent its status.
func (r *Region) MaxInterests() int { return r.maxInterests }

// olderMaxInterests is the limit of gateways that do not name theirs.
const olderMaxInterests = 20_000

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
	r.updateStatus(it, now)
}

// interest returns the watch of an app, and starts it if there is none.
func (r *Region) interest(app fleet.App) *interest {
	it := r.interests[app]
	r.unsettled = true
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
	for _, u := range it.untried { // in any order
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
		r.lastKnown.put(it.lastMachines())
	}
	r.note(canary.Dropped, it, 0)
	delete(r.interests, app)
	delete(r.byID, it.id)
	if r.connected {
		r.requests = append(r.requests, removeRequest(it.id))
	} else if len(r.interests) == 0 {
		r.lostReason = "" // the next watch waits for its own attempt
	}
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
	delete(r.outboxes, sub)
	delete(r.toWake, sub)
}

// Connected must be called when a stream to a gateway begins. It requests every watched app
// again. A request resumes from the last position if the gateway is the same one and
// nothing changed since that position.
func (r *Region) Connected(gateway uint64, now instant.Instant) {
	r.connected, r.hasStatus, r.lostReason, r.gateway = true, false, "", gateway
	r.requests = nil
	r.resetCatchups(now)
	for _, it := range r.selectApps(everyApp) {
		it.synced, it.complete, it.fault = false, false, ""
		if it.decodedPosition().Gateway != gateway || !it.atPosition {
			it.clearPosition()
		}
		r.sendInterest(it)
		r.advanceCatchups(it, now)
	}
}

// Closed must be called when the stream was closed because no app was watched.
func (r *Region) Closed(now instant.Instant) { r.Lost("", now) }

// Lost must be called when the stream ended or could not be opened. The known machines
// stay.
func (r *Region) Lost(why string, now instant.Instant) {
	r.connected, r.lostReason, r.requests = false, why, nil
	if len(r.interests) == 0 {
		r.lostReason = ""
	}
	r.resetCatchups(now)
	r.Tick(now)
}

func (r *Region) sendInterest(it *interest) {
	r.requests = append(r.requests, addRequest(it.id, it.app, it.decodedPosition().Token))
}

func addRequest(id uint64, app fleet.App, from string) *regionv1.WatchRequest {
	add := &regionv1.WatchInterest{Id: id, What: &regionv1.WatchInterest_App{App: string(app)}}
	if from != "" {
		add.Position = []byte(from)
	}
	return &regionv1.WatchRequest{Part: &regionv1.WatchRequest_Add{Add: add}}
}

// Handle processes one message of the stream. It returns an error if the message was
// malformed; the app then has the state Refused until the next snapshot.
func (r *Region) Handle(msg *regionv1.WatchResponse, now instant.Instant) error {
	if st := msg.GetStatus(); st != nil {
		r.gatewayStatus, r.statusAt, r.hasStatus = coverage.FromProto(st.GetCoverage()), now, true
		r.unsettled = true
		r.maxInterests = int(cmp.Or(st.GetMaxInterests(), olderMaxInterests))
		r.Tick(now)
		return nil
	}
	if c := r.activeCatchups[msg.GetInterest()]; c != nil {
		r.handleCatchup(c, msg, now)
		return nil
	}
	it := r.byID[msg.GetInterest()]
	if it == nil {
		return nil // removed a moment ago
	}
	quiet := false
	var err error
	switch e := msg.GetEvent().(type) {
	case *regionv1.WatchResponse_Snapshot:
		it.round++
		it.clearPosition()
		it.fit, it.synced, it.complete, it.fault = r.Live(), false, false, ""
	case *regionv1.WatchResponse_Synced:
		it.synced = true
	case *regionv1.WatchResponse_Machine:
		err = r.upsert(it, e.Machine)
	case *regionv1.WatchResponse_Gone:
		r.gone(it, e.Gone)
	case *regionv1.WatchResponse_Resync:
		it.synced, it.complete = false, false
		it.clearPosition()
	case *regionv1.WatchResponse_Bookmark:
		quiet = true
	case *regionv1.WatchResponse_Refused:
		it.fault = "the region refuses to be watched: " + e.Refused.GetReason()
	}
	if err != nil {
		it.fault = err.Error()
		it.clearPosition() // do not resume after a message that could not be read
	} else if len(msg.GetPosition()) > 0 && it.fault == "" {
		r.setPosition(it, msg.GetPosition(), quiet, now)
	}
	r.reconcile(it, now)
	r.unsettled = r.unsettled || !it.isSettled()
	return err
}

func (r *Region) upsert(it *interest, m *regionv1.Machine) error {
	k := Key{fleet.Worker(m.GetWorker()), fleet.MachineID(m.GetId())}
	switch {
	case k.Worker.Check() != nil || k.ID.Check() != nil:
		return fmt.Errorf("it sent a machine without a proper name: %q of worker %q", m.GetId(), m.GetWorker())
	case m.GetApp() != string(it.app):
		return fmt.Errorf("it sent a machine of app %q to the watch of %q", m.GetApp(), it.app)
	}
	received, err := packed.Pack(m)
	if err != nil {
		return err
	}
	it.atPosition = false
	if e := it.machines.find(k.compareEntry); e != nil && e.machine == received {
		e.round = it.round
	} else {
		r.change(it, k, received, false)
	}
	return nil
}

// gone removes a machine if its owner ended it, or if a fit gateway says that it no longer
// belongs to the app.
func (r *Region) gone(it *interest, g *regionv1.MachineGone) {
	k := Key{fleet.Worker(g.GetWorker()), fleet.MachineID(g.GetId())}
	e := it.machines.find(k.compareEntry)
	it.atPosition = false
	switch {
	case e == nil:
	case g.GetEnded() || r.Live():
		r.change(it, k, packed.None, g.GetEnded())
	default:
		e.round = 0 // keep it until a snapshot of a fit gateway lacks it
		it.complete, it.fit = false, false
	}
}

// Live reports whether the current gateway says that it is fit.
func (r *Region) Live() bool {
	return r.connected && r.hasStatus && r.gatewayStatus.State == coverage.Live
}

// reconcile removes the machines that a complete snapshot of a fit gateway lacks, and
// updates the subscribers' status. If the gateway was not fit when the snapshot began, it
// requests a new snapshot instead.
func (r *Region) reconcile(it *interest, now instant.Instant) {
	defer r.reportSnapshot(it)
	if it.synced && !it.complete && r.Live() && it.fault == "" {
		left := r.notInSnapshot(it)
		if len(left) > 0 && !it.fit {
			r.restartInterest(it)
			r.updateStatus(it, now)
			r.advanceCatchups(it, now)
			return
		}
		for _, k := range left {
			r.change(it, k, packed.None, true)
		}
		it.complete, it.everComplete = true, true
		r.lastKnown.take(it.app)
		for _, sub := range it.subscribers {
			r.outboxes[sub].app(it.app).synced = true
			r.toWake[sub] = struct{}{}
		}
	}
	if it.complete && r.Live() {
		it.liveAt = r.statusAt
		for _, sub := range it.unsynced {
			d := r.touch(it, sub)
			d.synced, d.status = true, d.status || it.waits // Event.Waits depends on the time
		}
	}
	r.restoreLastKnown(it)
	r.updateStatus(it, now)
	r.advanceCatchups(it, now)
}

// notInSnapshot returns the machines that the current snapshot does not contain.
func (r *Region) notInSnapshot(it *interest) []Key {
	var out []Key
	for e := range it.machines.all() {
		if e.round != it.round {
			out = append(out, keyOf(e.machine))
		}
	}
	return out
}

// restartInterest requests an app again, from a new snapshot.
func (r *Region) restartInterest(it *interest) {
	delete(r.byID, it.id)
	r.requests = append(r.requests, removeRequest(it.id))
	r.nextID++
	it.id, it.synced = r.nextID, false
	it.clearPosition()
	r.byID[it.id] = it
	r.sendInterest(it)
}

// HasRequests reports whether TakeRequests would return any.
func (r *Region) HasRequests() bool { return len(r.requests) > 0 }

// TakeRequests returns the requests to send to the gateway, and clears them.
func (r *Region) TakeRequests() []*regionv1.WatchRequest {
	out := r.requests
	r.requests = nil
	return out
}

// SinceStatus returns the time since the gateway's last status, and whether it sent any on
// this stream.
func (r *Region) SinceStatus(now instant.Instant) (time.Duration, bool) {
	return now.Since(r.statusAt), r.hasStatus
}
