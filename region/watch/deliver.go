package watch

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/claim"
	"github.com/firebreak-dev/firebreak/internal/fleet/claim/watchbundle"
	"github.com/firebreak-dev/firebreak/internal/fleet/endpoint"
	clusterv1 "github.com/firebreak-dev/firebreak/proto/firebreak/cluster/v1"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	"github.com/firebreak-dev/firebreak/region/internal/machines/machineindex"
)

// sendPending sends one round each of urgent changes, of other changes and of the backlog. Rounds are
// short, so that requests and status are handled in between.
func (s *session) sendPending(ctx context.Context) error {
	s.collectDirty()
	// Each flush keeps the events of a round from waiting while the next one is read.
	if err := errors.Join(s.sendRound(ctx, s.urgentRound()), s.flush()); err != nil {
		return err
	}
	if err := errors.Join(s.sendRound(ctx, s.nextPending), s.flush()); err != nil || s.backlog.isPaused() {
		return err
	}
	return s.sendRound(ctx, s.backlog.next)
}

// collectDirty gives each interest with new changes a turn.
func (s *session) collectDirty() {
	for _, sub := range s.Hub.takeDirty(s.inbox) {
		if in := sub.owner; in.place.waits() {
			s.backlog.put(in, s.Hub.recency(sub.target.App))
		} else {
			s.addPending(in)
		}
	}
}

func (s *session) addPending(in *interest) {
	if !in.isPending {
		in.isPending, s.pending = true, append(s.pending, in)
	}
}

// nextPending takes the interest whose turn it is, or returns nil.
func (s *session) nextPending() *interest {
	for len(s.pending) > 0 {
		in := s.pending[0]
		s.pending[0], in.isPending = nil, false
		if s.pending = s.pending[1:]; !in.removed && !in.place.waits() {
			return in
		}
	}
	s.pending = nil
	return nil
}

// turn is the batch of one interest in a round.
type turn struct {
	*interest
	batch
}

// sendRound sends one batch to each interest that next returns, until these have batchSize
// rows. It reads all their machines at once.
func (s *session) sendRound(ctx context.Context, next func() *interest) error {
	var turns []turn
	var machines []record.Key
	for rows := 0; rows < batchSize; {
		in := next()
		if in == nil {
			break
		}
		if err := s.begin(ctx, in); err != nil {
			return err
		}
		b := s.Hub.nextBatch(in.subscription, batchSize)
		turns, rows = append(turns, turn{in, b}), rows+max(len(b.keys), 1)
		if in.subscription.target.App == "" {
			continue
		}
		if in.syncing {
			slices.Sort(b.keys) // the order of the table, and of a router's lists
		}
		machines = append(machines, b.keys...)
	}
	if len(turns) == 0 {
		return nil
	}
	if s.bundles != nil && s.isFirstList(turns) {
		return s.bundleFirstList(ctx, turns, machines)
	}
	answers, err := s.Hub.machineCache.get(ctx, machines, s.readMachines)
	if err != nil {
		return err
	}
	for _, t := range turns {
		var events []*regionv1.WatchResponse
		if what := t.subscription.target; what.App != "" {
			// Clients do not believe that a machine is gone because the snapshot of an unready node lacks it.
			allEnds := t.syncing && s.Coverage().GetState() != clusterv1.CoverageState_COVERAGE_STATE_LIVE
			own := answers[:len(t.keys)]
			answers = answers[len(own):]
			if own, err = s.addReplacements(ctx, &t, own); err != nil {
				return err
			}
			events = s.machineEvents(t.interest, t.batch, own, allEnds)
		} else if len(t.keys) > 0 {
			if events, err = s.rowEvents(ctx, what.Table, t.keys); err != nil {
				return err
			}
		}
		if err := s.sendBatch(ctx, t.interest, t.batch, events); err != nil {
			return err
		}
	}
	return nil
}

// sendBatch sends the events of a batch. An interest with more changes gets another turn.
func (s *session) sendBatch(ctx context.Context, in *interest, b batch, events []*regionv1.WatchResponse) error {
	if b.overflowed {
		return s.resync(ctx, in, "the node reloaded its data, or the client read too slowly")
	}
	if !b.last {
		s.addPending(in)
	} else if in.syncing {
		events = append(events, &regionv1.WatchResponse{Event: &regionv1.WatchResponse_Synced{Synced: &regionv1.WatchSynced{}}})
		in.syncing = false
	}
	for i, ev := range events {
		var p *Position
		if b.last && i == len(events)-1 && !s.pacer.delays(in) {
			p = in.positionAfter(b)
		}
		if err := s.sendEvent(in, p, ev); err != nil {
			return err
		}
	}
	return nil
}

// machineEvents returns the events for a batch of an app, given the answer for each of its
// keys. It omits a machine if the client has already received the same content, or if the pacer
// delays it. With allEnds, it also reports the end of machines that this stream has not sent.
func (s *session) machineEvents(in *interest, b batch, answers []machineAnswer, allEnds bool) []*regionv1.WatchResponse {
	keys, timed := b.keys, b.timed
	out := make([]*regionv1.WatchResponse, 0, len(answers)+1) // Synced may follow
	if in.known == nil && len(keys) > 0 {
		in.known = make(map[knownKey]uint64, len(keys))
	}
	for i, a := range answers {
		m := a.machine
		told, known := in.known[knownKeyOf(keys[i])]
		mine := m != nil && fleet.App(m.GetApp()) == in.subscription.target.App
		if !mine || m.GetState() == regionv1.MachineState_MACHINE_STATE_ENDED {
			if known {
				s.pacer.admit(in, keys[i], nil)
				in.removeKnown(keys[i])
			}
			if known || allEnds && mine {
				out = append(out, s.withPosition(goneEvent(a.key, m == nil || mine), a))
			}
			continue
		}
		switch {
		case known && told == a.hash:
		case s.pacer.admit(in, keys[i], m):
			in.setKnown(keys[i], a.hash)
			ev := &regionv1.WatchResponse{Event: &regionv1.WatchResponse_Machine{Machine: m}}
			if keys[i] == timed.key && timed.wall > 0 && !in.syncing {
				const half = 500 // µs; the time of a commit is rounded down to a millisecond
				ev.Times = &regionv1.ChangeTimes{CommittedUnixUs: timed.wall*1000 + half, SentUnixUs: time.Now().UnixMicro()}
			}
			out = append(out, s.withPosition(ev, a))
		case known && s.pacer.hasMoved(in, keys[i], m): // another app may have its old address by now
			s.pacer.admit(in, keys[i], nil)
			in.removeKnown(keys[i])
			out = append(out, s.withPosition(goneEvent(a.key, false), a))
		}
	}
	endpoint.ServingFirst(out, func(e *regionv1.WatchResponse) bool { return endpoint.Serves(e.GetMachine()) })
	return out
}

func goneEvent(key machineindex.Key, ended bool) *regionv1.WatchResponse {
	gone := &regionv1.MachineGone{Worker: string(key.Worker), Id: string(key.ID), Ended: ended}
	return &regionv1.WatchResponse{Event: &regionv1.WatchResponse_Gone{Gone: gone}}
}

// machineAnswer is a machine as readers see it, with a hash of its content.
type machineAnswer struct {
	key      machineindex.Key
	machine  *regionv1.Machine // nil if there is no row
	hash     uint64
	position claim.Position // of its worker
}

// readMachines reads machines from one snapshot.
func (s *Server) readMachines(ctx context.Context, keys []record.Key) ([]machineAnswer, error) {
	out := make([]machineAnswer, len(keys))
	names, err := appendMachineKeys(nil, keys)
	if err != nil {
		return nil, err
	}
	machines, err := s.Reader.Machines(ctx, names)
	if err != nil {
		return nil, err
	}
	var encoded []byte
	for i, m := range machines {
		out[i] = machineAnswer{key: names[i], machine: m}
		out[i].position = s.Hub.workerPosition(names[i].Worker) // after the read, so no machine is newer
		if m == nil {
			continue
		}
		encoded, err = watchbundle.AppendMachine(encoded[:0], m)
		if err != nil {
			return nil, fmt.Errorf("watch machine %q: %w", m.GetId(), err)
		}
		out[i].hash = hashContent(encoded)
	}
	return out, nil
}

// An interest whose position is more than bookmarkDistance feed entries old gets a
// bookmark with a newer position. At most maxBookmarks are sent at once: the old position
// of a quiet app mostly stays valid, and otherwise costs a snapshot.
const (
	bookmarkDistance = 1024
	maxBookmarks     = 1024
)

// sendBookmarks sends new positions for interests without changes.
func (s *session) sendBookmarks() error {
	s.Hub.mu.Lock()
	now := s.Hub.position.Sequence
	s.Hub.mu.Unlock()
	sent := 0
	for _, in := range s.interests { // in another order each time
		if in.syncing || now < in.sentSequence+bookmarkDistance || s.pacer.delays(in) {
			continue
		}
		b := s.Hub.nextBatch(in.subscription, 0)
		if b.overflowed || !b.last {
			continue
		}
		if sent++; sent > maxBookmarks {
			break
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
func (s *session) sendStatus(ctx context.Context, due bool) error {
	st := &regionv1.WatchStatus{Coverage: s.Coverage(), NewestEndAgeMs: -1, MaxInterests: MaxInterests}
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
	positions, err := s.sentPositions(ctx)
	if err != nil {
		return err
	}
	st.WorkerPositions = positions
	s.status = st
	return s.send(&regionv1.WatchResponse{Event: &regionv1.WatchResponse_Status{Status: st}})
}
