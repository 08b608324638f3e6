package watch

import (
	"fmt"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/claim"
	"github.com/firebreak-dev/firebreak/internal/fleet/coverage"
	"github.com/firebreak-dev/firebreak/internal/fleet/instant"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	"github.com/firebreak-dev/firebreak/router/watch/canary"
	"github.com/firebreak-dev/firebreak/router/watch/packed"
)

// Connected must be called when a stream to a gateway begins. It requests every watched app
// again. A request resumes from the last position if the gateway is the same one and
// nothing changed since that position.
func (r *Region) Connected(gateway uint64, now instant.Instant) {
	r.connected, r.hasStatus, r.lostReason, r.gateway = true, false, "", gateway
	r.requests, r.allDue = nil, true
	r.past.beginStream()
	r.rivals = rivals{}
	r.requestRouted()
	r.resetCatchups(now)
	for _, it := range r.selectApps(everyApp) {
		r.markIncomplete(it)
		it.synced, it.fault = false, ""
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
	r.forgetLossIfIdle()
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
	return r.HandlePacked(msg, packed.None, now)
}

// HandlePacked is Handle for a caller that has the result of packed.Pack for the message's machine, or
// None. It keeps only strings and bytes of such a message, so the caller may reuse the rest.
func (r *Region) HandlePacked(msg *regionv1.WatchResponse, machine packed.Machine, now instant.Instant) error {
	if st := msg.GetStatus(); st != nil {
		wasLive := r.Live()
		r.gatewayStatus, r.statusAt, r.hasStatus = coverage.FromProto(st.GetCoverage()), now, true
		if r.Live() {
			r.readyAt = now
		}
		r.pruneRouted()
		r.reviewOutdated(st, wasLive, now)
		r.Tick(now)
		return nil
	}
	if id := r.routed.id; id != 0 && id == msg.GetInterest() {
		r.handleRouted(msg)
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
		delete(r.past.outdated, it)
		it.clearPosition()
		r.markIncomplete(it)
		it.ready, it.synced, it.fault = r.Live(), false, ""
	case *regionv1.WatchResponse_Synced:
		it.synced = true
		if !r.Live() && it.fault == "" {
			r.removeEnded(it)
			r.restoreLastKnown(it)
			r.queueEnds(it, it.subscribers)
		}
	case *regionv1.WatchResponse_Machine:
		err = r.upsert(it, e.Machine, machine, claim.PositionOf(msg.GetWorkerPosition()), now)
	case *regionv1.WatchResponse_Gone:
		r.gone(it, e.Gone, claim.PositionOf(msg.GetWorkerPosition()))
	case *regionv1.WatchResponse_Resync:
		r.markIncomplete(it)
		it.synced = false
		it.clearPosition()
	case *regionv1.WatchResponse_Bookmark:
		quiet = true
	case *regionv1.WatchResponse_Refused:
		it.fault = "the region refused the watch: " + e.Refused.GetReason()
	}
	if err != nil {
		it.fault = err.Error()
		it.clearPosition() // do not resume after a message that could not be read
	} else if len(msg.GetPosition()) > 0 && it.fault == "" {
		r.setPosition(it, msg.GetPosition(), quiet, now)
	}
	r.reconcile(it, now)
	r.findRivals(it, msg)
	return err
}

func (r *Region) upsert(it *interest, m *regionv1.Machine, received packed.Machine, asOf claim.Position, now instant.Instant) (err error) {
	k := Key{fleet.Worker(m.GetWorker()), fleet.MachineID(m.GetId())}
	switch {
	case k.Worker.Check() != nil || k.ID.Check() != nil:
		return fmt.Errorf("it sent a machine with an invalid name: %q of worker %q", m.GetId(), m.GetWorker())
	case m.GetApp() != string(it.app):
		return fmt.Errorf("it sent a machine of app %q to the watch of %q", m.GetApp(), it.app)
	}
	if received == packed.None {
		if received, err = packed.Pack(m); err != nil {
			return err
		}
	}
	it.atPosition = false
	r.take(it, k, outdated{machine: m, asOf: asOf, listed: !it.synced, readySince: now.Mono}, received, now)
	return nil
}

// gone removes a machine if its owner ended it, or if a ready gateway says that it no longer
// belongs to the app.
func (r *Region) gone(it *interest, g *regionv1.MachineGone, asOf claim.Position) {
	k := Key{fleet.Worker(g.GetWorker()), fleet.MachineID(g.GetId())}
	e := it.machines.find(k.compareEntry)
	it.atPosition = false
	r.past.drop(it, k)
	isOld := e != nil && asOf.IsKnown() && asOf.Before(e.asOf) // its owner has published it again since
	believed := g.GetEnded() && !isOld || r.Live()
	if believed {
		r.noteEnd(it, k, asOf)
	}
	switch {
	case e == nil:
		if believed && it.synced { // a subscriber may have it from another router
			r.queueEnds(it, it.subscribers)
		}
	case believed:
		r.change(it, canary.Change{Row: r.row(it, k), AsOf: asOf, Ended: g.GetEnded()})
	default:
		e.round = 0 // keep it until a snapshot of a ready gateway lacks it
		r.markIncomplete(it)
		it.ready = false
	}
}

// Live reports whether the current gateway says that it is ready.
func (r *Region) Live() bool {
	return r.connected && r.hasStatus && r.gatewayStatus.State == coverage.Live
}

// reconcile removes the machines that a complete snapshot of a ready gateway lacks, and
// updates the subscribers' status. If the gateway was not ready when the snapshot began, it
// requests a new snapshot instead.
func (r *Region) reconcile(it *interest, now instant.Instant) {
	defer r.reportSnapshot(it)
	if it.synced && !it.complete && r.Live() && it.fault == "" {
		left := r.notInSnapshot(it)
		if len(left) > 0 && !it.ready {
			r.restartInterest(it)
			r.updateStatus(it, now)
			r.advanceCatchups(it, now)
			return
		}
		for _, k := range left {
			r.removeMissing(it, k)
		}
		it.complete, it.everComplete = true, true
		r.lastKnown.take(it.app)
		for _, sub := range it.subscribers {
			r.touch(it, sub).synced = true
		}
	}
	if it.complete && r.Live() {
		for _, sub := range it.unsynced {
			d := r.touch(it, sub)
			d.synced, d.status = true, d.status || it.waits // Event.Waits depends on the time
		}
	}
	r.restoreLastKnown(it)
	r.reportEmpty(it)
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
