package watch

import (
	"context"
	"errors"
	"fmt"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/serve/sqlvalue"
	clusterv1 "github.com/firebreak-dev/firebreak/proto/firebreak/cluster/v1"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	"github.com/firebreak-dev/firebreak/region/read"
)

// MaxInterests limits the interests of one stream. A client with more apps opens
// another stream.
const MaxInterests = 20_000

// Stream is the server's end of a client's gRPC stream.
type Stream interface {
	Send(*regionv1.WatchResponse) error
	Recv() (*regionv1.WatchRequest, error)
	Context() context.Context
}

// Server serves watch streams. Safe for concurrent use.
type Server struct {
	Hub           *Hub
	Reader        *read.Reader
	Coverage      func() *clusterv1.Coverage // returns how current this node's answers are
	StatusChanged *Broadcast                 // fired when Coverage or MustReconcile may have changed; may be nil
	// MustReconcile reports whether this worker's daemon must send a full list; nil
	// means never.
	MustReconcile  func() bool
	StatusInterval time.Duration // between two status messages without a change; zero means 5s
	// WaitAfter waits until this node has received the points that an interest must
	// reflect. Required if clients send such points.
	WaitAfter func(context.Context, *regionv1.After) error
}

// Serve returns these errors if the first message of a stream is invalid.
var (
	ErrHello = errors.New("the first message of a watch says who watches (hello)")
	ErrRing  = errors.New("there are no delivery rings: leave ring empty")
)

// request is a message of the client. `refused` is the reason why it is refused, or
// nil.
type request struct {
	*regionv1.WatchRequest
	refused error
}

// Serve serves one stream until it ends. It returns nil if the client ended it.
func (s *Server) Serve(stream Stream) error {
	first, err := stream.Recv()
	if err != nil {
		return err
	}
	if first.GetHello() == nil {
		return ErrHello
	}
	if first.GetHello().GetRing() != "" {
		return ErrRing
	}
	s.Hub.metrics.sessions.Inc()
	defer s.Hub.metrics.sessions.Dec()
	g, ctx := errgroup.WithContext(stream.Context())
	requests := make(chan request) // unbuffered: the client waits while a request is handled
	g.Go(func() error {
		defer close(requests)
		for {
			req, err := stream.Recv()
			if err != nil {
				return err
			}
			r := request{WatchRequest: req}
			if after := req.GetAdd().GetAfter(); len(after.GetPoints()) > 0 {
				r.refused = s.WaitAfter(ctx, after) // waiting here does not delay the other interests of the stream
			}
			select {
			case requests <- r:
			case <-ctx.Done():
				return ctx.Err()
			}
		}
	})
	ses := &session{Server: s, send: stream.Send, inbox: newInbox(), interests: map[uint64]*interest{}, subscriptions: map[*Subscription]*interest{}}
	defer ses.unsubscribeAll()
	g.Go(func() error { return ses.run(ctx, requests) })
	return g.Wait()
}

// session serves one stream. The goroutine of run owns all its fields.
type session struct {
	*Server
	send          func(*regionv1.WatchResponse) error
	inbox         *inbox
	interests     map[uint64]*interest
	subscriptions map[*Subscription]*interest
	pending       []*Subscription // subscriptions with more changes than their last batch could contain
	status        *regionv1.WatchStatus
}

// interest is the state of one interest of a session.
type interest struct {
	id           uint64
	subscription *Subscription
	known        map[record.Key]uint64 // app: the machines that the client has, with the hash of the content sent; 0 if unknown
	knownSum     uint64                // sumKeys of the keys of known
	syncing      bool                  // the Synced event was not sent yet
	sentPosition Position
}

// clearKnown is called when the client starts with a new snapshot.
func (in *interest) clearKnown() { in.known, in.knownSum = map[record.Key]uint64{}, 0 }

// setKnown records that the client has a machine, with the hash of the content sent.
func (in *interest) setKnown(k record.Key, told uint64) {
	if _, ok := in.known[k]; !ok {
		in.knownSum += hashKey(k)
	}
	in.known[k] = told
}

func (in *interest) removeKnown(k record.Key) {
	if _, ok := in.known[k]; ok {
		in.knownSum -= hashKey(k)
	}
	delete(in.known, k)
}

// positionAfter returns the client's position after it has received a batch.
func (in *interest) positionAfter(b batch) *Position {
	return &Position{Feed: b.position, Known: in.knownSum, Suspects: b.suspects}
}

// batchSize limits the rows that are read at once and kept in memory while they are
// sent.
const batchSize = 256

func (s *session) run(ctx context.Context, requests <-chan request) error {
	every := s.StatusInterval
	if every == 0 {
		every = 5 * time.Second
	}
	ready := make(chan struct{})
	close(ready)
	tick := time.NewTicker(every)
	defer tick.Stop()
	if err := s.sendStatus(true); err != nil {
		return err
	}
	for {
		var changed <-chan struct{}
		if s.StatusChanged != nil {
			changed = s.StatusChanged.Wait()
		}
		if err := s.sendStatus(false); err != nil {
			return err
		}
		if err := s.sendPending(ctx); err != nil {
			return err
		}
		var more <-chan struct{}
		if len(s.pending) > 0 {
			more = ready
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-more:
		case req, ok := <-requests:
			if !ok {
				return nil
			}
			if err := s.request(ctx, req); err != nil {
				return err
			}
		case <-s.inbox.wake:
		case <-changed:
		case <-tick.C:
			if err := errors.Join(s.sendStatus(true), s.sendBookmarks()); err != nil {
				return err
			}
		}
	}
}

func (s *session) unsubscribeAll() {
	for _, in := range s.interests {
		s.Hub.unsubscribe(in.subscription)
	}
}

func (s *session) request(ctx context.Context, req request) error {
	switch part := req.GetPart().(type) {
	case *regionv1.WatchRequest_Add:
		if req.refused != nil {
			return s.refuse(part.Add, req.refused)
		}
		return s.add(ctx, part.Add)
	case *regionv1.WatchRequest_Remove:
		if in, ok := s.interests[part.Remove]; ok {
			s.Hub.unsubscribe(in.subscription)
			delete(s.interests, part.Remove)
			delete(s.subscriptions, in.subscription)
		}
	}
	return nil // acknowledgements are ignored; routers of other versions send them
}

// add starts an interest at the client's position if possible, otherwise with a
// snapshot.
func (s *session) add(ctx context.Context, req *regionv1.WatchInterest) error {
	what, err := s.checkTarget(req)
	if err != nil {
		return s.refuse(req, err)
	}
	if what.Table != "" {
		// The rows come from the store. If the hub lags behind it, an earlier write would
		// be in the snapshot and then come again as a change.
		if err := s.Hub.CatchUp(ctx); err != nil {
			return err
		}
	}
	in := &interest{id: req.GetId(), subscription: s.Hub.subscribe(what, s.inbox), syncing: true}
	s.interests[in.id] = in
	s.subscriptions[in.subscription] = in
	if len(req.GetPosition()) == 0 {
		return s.snapshot(ctx, in)
	}
	p, err := DecodePosition(req.GetPosition())
	if err == nil {
		var known []record.Key
		if known, err = s.Hub.resume(ctx, in.subscription, p); err == nil {
			in.clearKnown()
			for _, k := range known {
				in.setKnown(k, 0)
			}
			s.Hub.metrics.resumes.Inc()
			return nil
		}
	}
	if ctx.Err() != nil {
		return ctx.Err()
	}
	return s.resync(ctx, in, err.Error())
}

func (s *session) refuse(req *regionv1.WatchInterest, why error) error {
	return s.sendEvent(&interest{id: req.GetId()}, nil, &regionv1.WatchResponse{Event: &regionv1.WatchResponse_Refused{
		Refused: &regionv1.WatchRefused{Reason: why.Error()}}})
}

func (s *session) checkTarget(req *regionv1.WatchInterest) (Target, error) {
	id := req.GetId()
	switch {
	case id == 0:
		return Target{}, errors.New("interest 0 is the stream itself: choose another id")
	case s.interests[id] != nil:
		return Target{}, fmt.Errorf("interest %d is on this stream already", id)
	case len(s.interests) >= MaxInterests:
		return Target{}, fmt.Errorf("a stream has at most %d interests: open another", MaxInterests)
	}
	switch w := req.GetWhat().(type) {
	case *regionv1.WatchInterest_App:
		app := fleet.App(w.App)
		return Target{App: app}, app.Check()
	case *regionv1.WatchInterest_Table:
		return s.checkTable(w.Table, nil)
	case *regionv1.WatchInterest_Key:
		if len(w.Key.GetKey()) == 0 {
			return Target{}, errors.New("the key has no column")
		}
		return s.checkTable(w.Key.GetTable(), w.Key.GetKey())
	}
	return Target{}, errors.New("an interest is an app, a table or a key")
}

// checkTable validates the name of a table and, if key is not nil, the key of a row.
func (s *session) checkTable(name string, key []*clusterv1.Value) (Target, error) {
	var names []string
	for _, t := range s.Reader.Store.Tables() {
		if names = append(names, t.Name); t.Name != name {
			continue
		}
		what := Target{Table: name}
		if key == nil {
			return what, nil
		}
		if len(key) != len(t.Key) {
			return Target{}, fmt.Errorf("the key of table %s has %d columns, not %d", name, len(t.Key), len(key))
		}
		vals := make([]record.Value, len(key))
		for i, v := range key {
			vals[i] = sqlvalue.FromProto(v)
		}
		k, err := record.EncodeKey(vals...)
		what.Key = k
		return what, err
	}
	return Target{}, fmt.Errorf("there is no replicated table %q; there are %q", name, names)
}

// snapshot starts an interest with all current rows.
func (s *session) snapshot(ctx context.Context, in *interest) error {
	s.Hub.metrics.snapshots.Inc()
	in.clearKnown()
	in.syncing = true
	if err := s.sendEvent(in, nil, &regionv1.WatchResponse{Event: &regionv1.WatchResponse_Snapshot{Snapshot: &regionv1.WatchSnapshot{}}}); err != nil {
		return err
	}
	switch what := in.subscription.target; {
	case what.App != "":
		s.Hub.queueApp(in.subscription)
	case what.Key != "":
		s.Hub.queueKeys(in.subscription, []record.Key{what.Key})
	default:
		keys, err := s.Reader.Keys(ctx, what.Table)
		if err != nil {
			return err
		}
		s.Hub.queueKeys(in.subscription, keys)
	}
	return nil
}

func (s *session) resync(ctx context.Context, in *interest, reason string) error {
	err := s.sendEvent(in, nil, &regionv1.WatchResponse{Event: &regionv1.WatchResponse_Resync{Resync: &regionv1.WatchResync{Reason: reason}}})
	if err != nil {
		return err
	}
	return s.snapshot(ctx, in)
}

// sendEvent sends an event of an interest. p is the client's position after the event;
// nil if more events belong to it.
func (s *session) sendEvent(in *interest, p *Position, ev *regionv1.WatchResponse) error {
	ev.Interest = in.id
	if p != nil {
		ev.Position = p.Encode()
		in.sentPosition = *p
	}
	s.Hub.metrics.events.Inc()
	return s.send(ev)
}
