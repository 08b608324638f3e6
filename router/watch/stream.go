package watch

import (
	"fmt"

	"github.com/firebreak-dev/firebreak/internal/fleet/claim"
	"github.com/firebreak-dev/firebreak/internal/fleet/instant"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	"github.com/firebreak-dev/firebreak/router/content"
	"github.com/firebreak-dev/firebreak/router/follow"
	"github.com/firebreak-dev/firebreak/router/watch/packed"
)

// Connected must be called when a stream to a gateway begins. It requests every watched app again.
func (r *Region) Connected() {
	r.gateway.reset(true, "")
	r.allDue = true
	r.follower.SourceChanged()
	r.Routed.request()
	for _, it := range r.selectApps(everyApp) {
		r.markIncomplete(it)
		it.fault = ""
		r.request(it)
	}
}

// Lost must be called when the stream ended or could not be opened. The known machines stay. why is empty
// if the stream was closed because no app was watched.
func (r *Region) Lost(why string, now instant.Instant) {
	r.gateway.reset(false, why)
	r.follower.SourceChanged()
	r.forgetLossIfIdle()
	r.Tick(now)
}

// ConnectLate must be called when opening a stream takes too long. Clients then get the
// last known machines; the stream can still open.
func (r *Region) ConnectLate(now instant.Instant) {
	if !r.gateway.connected && r.gateway.lostReason == "" && !r.Idle() {
		r.Lost("no gateway has accepted a watch yet", now)
	}
}

// Live reports whether the current gateway says that it is ready.
func (r *Region) Live() bool { return r.gateway.isLive() }

// Handle processes one message of the stream. It returns an error if the message was malformed; the app
// then has the state Refused until the next snapshot. machine is the result of packed.Pack for the
// message's machine, or None. Handle keeps only that and strings, so the caller may reuse the rest.
func (r *Region) Handle(msg *regionv1.WatchResponse, machine packed.Machine, now instant.Instant) (err error) {
	if st := msg.GetStatus(); st != nil {
		r.gateway.setStatus(st, now)
		r.Routed.prune()
		r.follower.Review()
		r.reconcileAll(now)
		return nil
	}
	if id := r.Routed.id; id != 0 && id == msg.GetInterest() {
		r.Routed.handle(msg)
		return nil
	}
	it := r.byID[msg.GetInterest()]
	if it == nil {
		return nil // removed a moment ago
	}
	at := claim.PositionOf(msg.GetWorkerPosition())
	switch e := msg.GetEvent().(type) {
	case *regionv1.WatchResponse_Snapshot:
		r.markIncomplete(it)
		it.ready = r.Live()
		it.synced = false
		it.whole = false
		it.fault = ""
		r.follower.BeginList(store{r, it})
	case *regionv1.WatchResponse_Synced:
		it.synced = true
		if it.fault == "" {
			it.whole = true
			r.follower.EndList(store{r, it})
			r.queueStatus(it, it.subscribers) // with the positions
		}
	case *regionv1.WatchResponse_Machine:
		if err = r.upsert(it, e.Machine, machine, at); err != nil {
			it.fault = err.Error()
			it.whole = false
		}
		if !it.open {
			r.queueStatus(it, it.subscribers) // they wait for a long list only while it grows
		}
	case *regionv1.WatchResponse_Gone:
		if k := follow.KeyOf(e.Gone); k.IsValid() {
			r.follower.Gone(store{r, it}, k, at, e.Gone.GetEnded())
		}
	case *regionv1.WatchResponse_Resync:
		r.markIncomplete(it)
		it.synced = false
	case *regionv1.WatchResponse_Refused:
		it.fault = "the region refused the watch: " + e.Refused.GetReason()
	}
	r.reconcile(it, now)
	return err
}

func (r *Region) upsert(it *interest, m *regionv1.Machine, received packed.Machine, at claim.Position) (err error) {
	k := follow.KeyOf(m)
	switch {
	case !k.IsValid():
		return fmt.Errorf("it sent a machine with an invalid name: %q of worker %q", m.GetId(), m.GetWorker())
	case m.GetApp() != string(it.app):
		return fmt.Errorf("it sent a machine of app %q to the watch of %q", m.GetApp(), it.app)
	}
	if received == packed.None {
		if received, err = packed.Pack(m); err != nil {
			return err
		}
	}
	next := row{Machine: received}
	if stored, _ := (store{r, it}).Get(k); stored != next && !r.Gate.IsOpen(it.app) {
		next.Digest = content.DigestOf(m) // while it is decoded
	}
	r.follower.Put(store{r, it}, keyOf(received), next, at)
	return nil
}

// reconcile notes whether an app follows a ready gateway, and updates the subscribers' status.
func (r *Region) reconcile(it *interest, now instant.Instant) {
	switch {
	case !r.Live():
		it.ready = false
		r.markIncomplete(it)
	case it.complete || !it.synced || it.fault != "":
	case !it.ready && r.follower.HasDoubts(store{r, it}): // the gateway's status may have overtaken its changes
		r.gateway.remove(it.id)
		r.request(it)
	default:
		it.ready = true
		it.complete = true
		it.everComplete = true
		r.Gate.Listed(it.app)
		for _, sub := range it.subscribers {
			r.outboxes.statusOf(it, sub).synced = true
		}
		if it.open { // their first list had old positions, which they may have rejected
			for _, sub := range it.unsynced {
				r.queueList(it, sub)
			}
		}
	}
	r.updateStatus(it, now)
}

// HasRequests reports whether TakeRequests would return any.
func (r *Region) HasRequests() bool { return len(r.gateway.requests) > 0 }

// TakeRequests returns the requests to send to the gateway, and clears them.
func (r *Region) TakeRequests() []*regionv1.WatchRequest {
	out := r.gateway.requests
	r.gateway.requests = nil
	return out
}
