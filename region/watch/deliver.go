package watch

import (
	"context"
	"fmt"
	"time"

	"github.com/zeebo/xxh3"
	"google.golang.org/protobuf/proto"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	"github.com/firebreak-dev/firebreak/region/roster"
)

// sendPending sends one batch to every interest with pending changes. Interests with
// more to send stay in s.pending, so that requests and status are handled in between.
func (s *session) sendPending(ctx context.Context) error {
	subs := append(s.pending, s.Hub.takeDirty(s.inbox)...)
	s.pending = nil
	for _, sub := range subs {
		in, ok := s.subscriptions[sub]
		if !ok {
			continue // the client removed it meanwhile
		}
		more, err := s.sendBatch(ctx, in)
		if err != nil {
			return err
		}
		if more {
			s.pending = append(s.pending, sub)
		}
	}
	return nil
}

// sendBatch sends up to batchSize pending changes of one interest, and reports whether
// more are pending.
func (s *session) sendBatch(ctx context.Context, in *interest) (more bool, err error) {
	b := s.Hub.nextBatch(in.subscription, batchSize)
	if b.overflowed {
		return true, s.resync(ctx, in, "this node read everything again, or the stream was too slow")
	}
	events, err := s.events(ctx, in, b)
	if err != nil {
		return false, err
	}
	if b.last && in.syncing {
		events = append(events, &regionv1.WatchResponse{Event: &regionv1.WatchResponse_Synced{Synced: &regionv1.WatchSynced{}}})
		in.syncing = false
	}
	for i, ev := range events {
		var p *Position
		if b.last && i == len(events)-1 {
			p = in.positionAfter(b)
		}
		if err := s.sendEvent(in, p, ev); err != nil {
			return false, err
		}
	}
	return !b.last, nil
}

func (s *session) events(ctx context.Context, in *interest, b batch) ([]*regionv1.WatchResponse, error) {
	if len(b.keys) == 0 {
		return nil, nil
	}
	if in.subscription.target.App != "" {
		return s.machineEvents(ctx, in, b.keys, b.timed)
	}
	return s.rowEvents(ctx, in.subscription.target.Table, b.keys)
}

// machineEvents returns the events for changed machines of an app. It omits a machine
// if the client has already received the same content.
func (s *session) machineEvents(ctx context.Context, in *interest, keys []record.Key, timed commitTime) ([]*regionv1.WatchResponse, error) {
	answers, err := s.Hub.machineCache.get(ctx, keys, s.readMachines)
	if err != nil {
		return nil, err
	}
	var out []*regionv1.WatchResponse
	for i, a := range answers {
		m := a.machine
		told, known := in.known[keys[i]]
		mine := m != nil && fleet.App(m.GetApp()) == in.subscription.target.App
		if !mine || m.GetState() == regionv1.MachineState_MACHINE_STATE_ENDED {
			if known {
				in.removeKnown(keys[i])
				out = append(out, &regionv1.WatchResponse{Event: &regionv1.WatchResponse_Gone{Gone: &regionv1.MachineGone{
					Worker: string(a.key.Worker), Id: string(a.key.ID), Ended: m == nil || mine}}})
			}
			continue
		}
		if !known || told != a.hash {
			in.setKnown(keys[i], a.hash)
			ev := &regionv1.WatchResponse{Event: &regionv1.WatchResponse_Machine{Machine: m}}
			if keys[i] == timed.key && timed.wall > 0 && !in.syncing {
				const half = 500 // µs; the time of a commit is rounded down to a millisecond
				ev.Times = &regionv1.ChangeTimes{CommittedUnixUs: timed.wall*1000 + half, SentUnixUs: time.Now().UnixMicro()}
			}
			out = append(out, ev)
		}
	}
	return out, nil
}

// machineAnswer is a machine as readers see it, with a hash of its content.
type machineAnswer struct {
	key     roster.Key
	machine *regionv1.Machine // nil if there is no row
	hash    uint64
}

// readMachines reads machines from one snapshot.
func (s *Server) readMachines(ctx context.Context, keys []record.Key) ([]machineAnswer, error) {
	out, names := make([]machineAnswer, len(keys)), make([]roster.Key, len(keys))
	for i, k := range keys {
		var err error
		if names[i], err = machineKey(k); err != nil {
			return nil, err
		}
	}
	machines, err := s.Reader.Machines(ctx, names)
	if err != nil {
		return nil, err
	}
	for i, m := range machines {
		out[i] = machineAnswer{key: names[i], machine: m}
		if m == nil {
			continue
		}
		if out[i].hash, err = hash(m); err != nil {
			return nil, err
		}
	}
	return out, nil
}

func hash(m *regionv1.Machine) (uint64, error) {
	b, err := proto.MarshalOptions{Deterministic: true}.Marshal(m)
	if err != nil {
		return 0, fmt.Errorf("watch machine %q: %w", m.GetId(), err)
	}
	return max(xxh3.Hash(b), 1), nil
}

// An interest whose position is more than bookmarkDistance feed entries old gets a
// bookmark with a newer position.
const bookmarkDistance = 1024

// sendBookmarks sends new positions for interests without changes.
func (s *session) sendBookmarks() error {
	for _, in := range s.interests {
		b := s.Hub.nextBatch(in.subscription, 0)
		if b.overflowed || !b.last || in.syncing || b.position.Sequence < in.sentPosition.Feed.Sequence+bookmarkDistance {
			continue
		}
		err := s.sendEvent(in, in.positionAfter(b), &regionv1.WatchResponse{Event: &regionv1.WatchResponse_Bookmark{Bookmark: &regionv1.WatchBookmark{}}})
		if err != nil {
			return err
		}
	}
	return nil
}

// sendStatus sends the coverage of this node's answers if it has changed, or if `due`
// is set.
func (s *session) sendStatus(due bool) error {
	st := &regionv1.WatchStatus{Coverage: s.Coverage(), NewestEndAgeMs: -1}
	st.Reconcile = s.MustReconcile != nil && s.MustReconcile()
	same := s.status != nil && s.status.GetReconcile() == st.GetReconcile() && s.status.GetCoverage().GetState() == st.GetCoverage().GetState() &&
		s.status.GetCoverage().GetWithheld() == st.GetCoverage().GetWithheld()
	if same && !due {
		return nil
	}
	var apps []fleet.App
	for _, in := range s.interests {
		if in.subscription.target.App != "" {
			apps = append(apps, in.subscription.target.App)
		}
	}
	if len(apps) > 0 {
		if age := s.Hub.NewestEnd(apps...); age >= 0 {
			st.NewestEndAgeMs = age.Milliseconds()
		}
	}
	s.status = st
	return s.send(&regionv1.WatchResponse{Event: &regionv1.WatchResponse_Status{Status: st}})
}
