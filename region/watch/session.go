package watch

import (
	"cmp"
	"context"
	"errors"
	"hash/maphash"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"
	"google.golang.org/protobuf/proto"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/fleet/claim/watchbundle"
	"github.com/firebreak-dev/firebreak/internal/serve/accesstable"
	"github.com/firebreak-dev/firebreak/internal/serve/rpc"
	clusterv1 "github.com/firebreak-dev/firebreak/proto/firebreak/cluster/v1"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	"github.com/firebreak-dev/firebreak/region/internal/api/machinequery"
)

// MaxInterests limits the interests of one stream. A client with more apps opens
// another stream.
const MaxInterests = 100_000

// Stream is the server's end of a client's gRPC stream.
type Stream interface {
	Send(*regionv1.WatchResponse) error
	Recv() (*regionv1.WatchRequest, error)
	Context() context.Context
}

// Server serves watch streams. Safe for concurrent use.
type Server struct {
	Hub           *Hub
	Reader        *machinequery.Reader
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

// ErrHello is what Serve returns if the first message of a stream is invalid.
var ErrHello = errors.New("the first message of a watch must be a hello")

// request is a message of the client. `refused` is the reason why it is refused, or
// nil.
type request struct {
	*regionv1.WatchRequest
	refused error
	taken   chan struct{} // of a large request: closed when the session takes it
}

// The session reads requests ahead, so that it knows a burst of interests before it has
// sent many of their snapshots. If the queue is full, the client has to wait.
const (
	requestsAhead = 1024
	smallRequest  = 512 // bytes; nothing is read after a larger request until the session has taken it
)

// Serve serves one stream until it ends. It returns nil if the client ended it.
func (s *Server) Serve(stream Stream) error {
	first, err := stream.Recv()
	if err != nil {
		return err
	}
	if first.GetHello() == nil {
		return ErrHello
	}
	s.Hub.awaitPeers(stream.Context())
	s.Hub.metrics.sessions.Inc()
	defer s.Hub.metrics.sessions.Dec()
	g, ctx := errgroup.WithContext(stream.Context())
	requests := make(chan *request, requestsAhead)
	g.Go(func() error { return s.receive(ctx, stream, requests) })
	ses := &session{Server: s, send: stream.Send, inbox: newInbox(), interests: map[uint64]*interest{}}
	if first.GetHello().GetBundles() {
		ses.bundles = watchbundle.NewRegionWriter(stream.Send)
		ses.send = ses.bundles.Add
	}
	ses.tablesDenied = accesstable.CheckTables(rpc.PeerCertificate(ctx))
	ses.wantsPositions = first.GetHello().GetWorkerPositions()
	if strings.HasPrefix(first.GetHello().GetClient(), routerPrefix) {
		ses.pacer = newPacer()
	}
	defer ses.unsubscribeAll()
	g.Go(func() error { return ses.run(ctx, requests) })
	return g.Wait()
}

// receive queues the client's requests until the stream ends.
func (s *Server) receive(ctx context.Context, stream Stream, requests chan<- *request) error {
	defer close(requests)
	for {
		req, err := stream.Recv()
		if err != nil {
			return err
		}
		r := &request{WatchRequest: req}
		if after := req.GetAdd().GetAfter(); len(after.GetPoints()) > 0 {
			r.refused = s.WaitAfter(ctx, after) // waiting here does not delay the other interests of the stream
		}
		if proto.Size(req) > smallRequest {
			r.taken = make(chan struct{})
		}
		select {
		case requests <- r:
		case <-ctx.Done():
			return ctx.Err()
		}
		if r.taken != nil {
			select {
			case <-r.taken:
			case <-ctx.Done():
				return ctx.Err()
			}
		}
	}
}

// session serves one stream. The goroutine of run owns all its fields.
type session struct {
	*Server
	send      func(*regionv1.WatchResponse) error          // may keep the message until flush
	bundles   *watchbundle.Writer[*regionv1.WatchResponse] // nil unless the client has asked for bundles
	inbox     *inbox
	interests map[uint64]*interest
	backlog   backlog             // interests that have not begun
	pending   []*interest         // interests that have begun and have something to send, in the order of their turns
	pacer     pacer               // zero unless the client is a router
	lists     [listKinds]*appList // nil for those that the client does not watch
	routedDue <-chan time.Time    // asks to send the changes of routed apps
	status    *regionv1.WatchStatus

	wantsPositions bool  // see WatchHello.worker_positions
	tablesDenied   error // why the client may not watch users' tables; nil if it may
}

// interest is the state of one interest of a session. It is in the backlog, in
// session.pending, or in neither.
type interest struct {
	id           uint64
	subscription *Subscription
	known        map[knownKey]uint64 // app: the machines that the client has, with the hash of the content sent; 0 if unknown
	knownSum     uint64              // sumKeys of the keys of these machines
	sentSequence uint64              // of the last position that was sent
	place        backlogPlace

	needsSnapshot bool // it begins with a snapshot
	syncing       bool // the Synced event was not sent yet
	isPending     bool // it is in session.pending
	removed       bool
}

// knownKey is a hash of a machine's key, which takes a third of the key's memory. Its seed
// is random, so nobody can choose keys that collide.
type knownKey uint64

var knownSeed = maphash.MakeSeed()

func knownKeyOf(k record.Key) knownKey { return knownKey(maphash.String(knownSeed, string(k))) }

// setKnown records that the client has a machine, with the hash of the content sent.
func (in *interest) setKnown(k record.Key, told uint64) {
	if in.known == nil {
		in.known = map[knownKey]uint64{}
	}
	if _, ok := in.known[knownKeyOf(k)]; !ok {
		in.knownSum += hashKey(k)
	}
	in.known[knownKeyOf(k)] = told
}

// removeKnown records that the client no longer has a machine that it had.
func (in *interest) removeKnown(k record.Key) {
	in.knownSum -= hashKey(k)
	delete(in.known, knownKeyOf(k))
}

// positionAfter returns the client's position after it has received a batch.
func (in *interest) positionAfter(b batch) *Position {
	return &Position{Feed: b.position, Known: in.knownSum, Suspects: b.suspects}
}

// batchSize limits the rows of one interest that are read at once and kept in memory while
// they are sent. Interests with fewer rows are read together, until they have so many.
const batchSize = 256

func (s *session) run(ctx context.Context, requests <-chan *request) error {
	every := cmp.Or(s.StatusInterval, 5*time.Second)
	ready := make(chan struct{})
	close(ready)
	tick := time.NewTicker(every)
	defer tick.Stop()
	if err := errors.Join(s.sendStatus(ctx, true), s.flush()); err != nil {
		return err
	}
	for {
		var changed <-chan struct{}
		if s.StatusChanged != nil {
			changed = s.StatusChanged.Wait()
		}
		if err := s.sendStatus(ctx, false); err != nil {
			return err
		}
		for range len(requests) {
			if err := s.request(ctx, <-requests); err != nil {
				return err
			}
		}
		if err := errors.Join(s.sendList(runningApps), s.sendPending(ctx), s.flush()); err != nil {
			return err
		}
		var more <-chan struct{}
		if len(s.pending) > 0 || s.backlog.Len() > 0 && s.backlog.pause == nil {
			more = ready
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-more:
		case <-s.backlog.pause:
			s.backlog.pause = nil
		case <-s.pacer.releaseDue:
			for _, w := range s.pacer.release() {
				s.Hub.queueAgain(w.interest.subscription, w.key)
			}
		case <-s.pacer.sweepDue:
			s.pacer.sweep()
		case req, ok := <-requests:
			if !ok {
				return nil
			}
			if err := s.request(ctx, req); err != nil {
				return err
			}
		case <-s.routedDue:
			if err := s.sendList(routedApps); err != nil {
				return err
			}
		case <-s.inbox.wake:
		case <-changed:
		case <-tick.C:
			if err := errors.Join(s.sendStatus(ctx, true), s.sendBookmarks()); err != nil {
				return err
			}
		}
	}
}

// flush sends the messages that wait in a bundle.
func (s *session) flush() error {
	if s.bundles == nil {
		return nil
	}
	return s.bundles.Flush()
}

func (s *session) unsubscribeAll() {
	for _, l := range s.lists {
		s.removeList(l)
	}
	for _, in := range s.interests {
		s.Hub.unsubscribe(in.subscription)
	}
}

func (s *session) request(ctx context.Context, req *request) error {
	if req.taken != nil {
		close(req.taken)
	}
	switch part := req.GetPart().(type) {
	case *regionv1.WatchRequest_Add:
		if req.refused != nil {
			return s.refuse(part.Add, req.refused)
		}
		return s.add(ctx, part.Add)
	case *regionv1.WatchRequest_Remove:
		if in, ok := s.interests[part.Remove]; ok {
			s.remove(in)
		}
		s.removeList(s.findList(part.Remove))
	}
	return nil // routers send empty requests, so that TCP notices a dead host
}

func (s *session) remove(in *interest) {
	s.Hub.unsubscribe(in.subscription)
	s.backlog.remove(in)
	s.pacer.forget(in)
	delete(s.interests, in.id)
	in.removed = true
}

// add starts an interest at the client's position if possible, otherwise with a
// snapshot.
func (s *session) add(ctx context.Context, req *regionv1.WatchInterest) error {
	what, err := s.checkTarget(req)
	if err != nil {
		return s.refuse(req, err)
	}
	if req.GetRoutedApps() {
		return s.addList(req, routedApps)
	}
	if req.GetAppNames() {
		return s.addList(req, runningApps)
	}
	if what.Table != "" {
		// The rows come from the store. If the hub lags behind it, an earlier write would
		// be in the snapshot and then come again as a change.
		if err := s.Hub.CatchUp(ctx); err != nil {
			return err
		}
	}
	in := &interest{id: req.GetId(), syncing: true, needsSnapshot: true}
	in.subscription = s.Hub.subscribe(what, s.inbox, in)
	s.interests[in.id] = in
	s.backlog.added++
	if len(req.GetPosition()) == 0 {
		return s.schedule(ctx, in)
	}
	lost := s.resume(ctx, in, req.GetPosition())
	switch {
	case lost == nil:
		return s.schedule(ctx, in)
	case ctx.Err() != nil:
		return ctx.Err()
	}
	return s.resync(ctx, in, lost.Error())
}

// resume queues the changes since a position. An error tells why the position is lost.
func (s *session) resume(ctx context.Context, in *interest, position []byte) error {
	p, err := DecodePosition(position)
	if err != nil {
		return err
	}
	known, err := s.Hub.resume(ctx, in.subscription, p)
	if err != nil {
		return err
	}
	for _, k := range known {
		in.setKnown(k, 0)
	}
	in.needsSnapshot = false
	s.Hub.metrics.resumes.Inc()
	return nil
}

// schedule puts an app into the backlog. A table or a row begins at once.
func (s *session) schedule(ctx context.Context, in *interest) error {
	if app := in.subscription.target.App; app != "" {
		s.backlog.put(in, s.Hub.recency(app))
		return nil
	}
	s.addPending(in)
	return s.begin(ctx, in)
}

func (s *session) refuse(req *regionv1.WatchInterest, why error) error {
	return s.sendEvent(&interest{id: req.GetId()}, nil, &regionv1.WatchResponse{Event: &regionv1.WatchResponse_Refused{
		Refused: &regionv1.WatchRefused{Reason: why.Error()}}})
}

// begin queues all current rows of an interest that needs a snapshot.
func (s *session) begin(ctx context.Context, in *interest) error {
	if !in.needsSnapshot {
		return nil
	}
	s.Hub.metrics.snapshots.Inc()
	s.pacer.forget(in)
	in.known, in.knownSum, in.needsSnapshot = nil, 0, false
	if err := s.sendEvent(in, nil, &regionv1.WatchResponse{Event: &regionv1.WatchResponse_Snapshot{Snapshot: &regionv1.WatchSnapshot{}}}); err != nil {
		return err
	}
	s.Hub.endOverflow(in.subscription)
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

// resync tells the client that a new snapshot follows, and schedules it.
func (s *session) resync(ctx context.Context, in *interest, reason string) error {
	event := &regionv1.WatchResponse_Resync{Resync: &regionv1.WatchResync{Reason: reason}}
	if err := s.sendEvent(in, nil, &regionv1.WatchResponse{Event: event}); err != nil {
		return err
	}
	in.needsSnapshot, in.syncing = true, true
	return s.schedule(ctx, in)
}

// sendEvent sends an event of an interest. p is the client's position after the event;
// nil if more events belong to it.
func (s *session) sendEvent(in *interest, p *Position, ev *regionv1.WatchResponse) error {
	ev.Interest = in.id
	if p != nil {
		ev.Position = p.Encode()
		in.sentSequence = p.Feed.Sequence
	}
	s.Hub.metrics.events.Inc()
	return s.send(ev)
}
