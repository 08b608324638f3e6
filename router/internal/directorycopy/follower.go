package directorycopy

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"google.golang.org/grpc"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/appreport/wire"
	"github.com/firebreak-dev/firebreak/internal/fleet/instant"
	"github.com/firebreak-dev/firebreak/internal/host/network"
	"github.com/firebreak-dev/firebreak/internal/host/timing/backoff"
	"github.com/firebreak-dev/firebreak/internal/serve/killswitch"
	"github.com/firebreak-dev/firebreak/internal/serve/watchdog"
	globalv1 "github.com/firebreak-dev/firebreak/proto/firebreak/global/v1"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
	"github.com/firebreak-dev/firebreak/router/directory"
)

const (
	tokenEvery      = 2 * time.Second
	globalTimeout   = 10 * time.Second // without an answer to a token; then the router changes to another global node
	askAnotherAfter = 30 * time.Second // after a snapshot that lacked known apps, until another global node is asked about them
)

// FollowerConfig configures a Follower. All fields are required.
type FollowerConfig struct {
	Router      string            // name of this router
	Address     func() string     // host:port of this router's gRPC
	Targets     network.Addresses // of the global nodes
	Dial        func(addr string) (*grpc.ClientConn, error)
	Control     *killswitch.Control
	Copy        *Copy
	EdgeReports func() []*routerv1.EdgeReport
	OnDecisions func(*globalv1.RouteDecisions)           // called with the decisions about routes that a global node sends
	OnChange    func(region fleet.Region, app fleet.App) // called when a region's status for an app may have changed; an empty app means any app
	Loop        *watchdog.Loop
	Logger      *slog.Logger
	Metrics     Metrics
}

// Metrics are the counters of a Follower.
type Metrics struct {
	Failovers  prometheus.Counter // sessions that ended
	Entries    prometheus.Counter // entries that changed the copy
	BadEntries prometheus.Counter // malformed entries and confirmations
}

// Follower keeps the copy of the directory current. It follows one global node, and the
// next one if that fails. A change of the list of global nodes ends no session.
type Follower struct {
	// Set by NewFollower, then constant.
	cfg     FollowerConfig
	started time.Time

	otherNodesAsked int // global nodes asked in a row about apps that their snapshot lacked; used by Run only
}

// NewFollower returns a Follower. Run starts it.
func NewFollower(cfg FollowerConfig) *Follower { return &Follower{cfg: cfg, started: time.Now()} }

// errAskAnother ends a working session, to ask another global node about apps that this
// one's snapshot lacked.
var errAskAnother = errors.New("this global node's directory is missing some apps: switching to another global node to look for them")

// Errors for sessions that the control file ends.
var (
	errServeLastGood = errors.New("the control file sets serve_last_good: the directory is not updated")
	errDenied        = errors.New("the router's control file denies this global node")
)

// Run follows global nodes until ctx ends.
func (f *Follower) Run(ctx context.Context) error {
	f.cfg.Loop.Rest()
	defer f.cfg.Loop.Rest()
	seed := rand.Uint64()
	order := func(n int) []int { return rand.New(rand.NewPCG(seed, 0)).Perm(n) }
	lost := false // a node was lost before in this outage
	wait := backoff.New(backoff.Config{Base: 200 * time.Millisecond, Max: 5 * time.Second}, rand.Uint64())
	for target := range f.cfg.Targets.Cycle(ctx, order) {
		if f.cfg.Control.ServeLastGood() {
			_ = backoff.Wait(ctx, time.Second)
			continue
		}
		f.cfg.Loop.Mark()
		complete, err := f.follow(ctx, target)
		f.cfg.Copy.unfollow()
		f.cfg.Loop.Rest() // the list may be empty for any time
		if ctx.Err() != nil {
			return nil
		}
		f.cfg.Metrics.Failovers.Inc()
		level := slog.LevelDebug // log only the first loss of an outage as a warning
		if complete || !lost {
			level = slog.LevelWarn
		}
		lost = true
		f.cfg.Logger.Log(ctx, level, "lost the connection to a global node: trying another", "peer", target, "err", err)
		if complete {
			wait.Reset()
		}
		if backoff.Wait(ctx, wait.Next()) != nil {
			return nil
		}
	}
	return nil
}

// follow runs one session. complete reports whether it got a whole snapshot.
func (f *Follower) follow(ctx context.Context, target string) (complete bool, err error) {
	conn, err := f.cfg.Dial(target)
	if err != nil {
		return false, err
	}
	defer func() { _ = conn.Close() }()
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	stream, err := globalv1.NewDirectoryServiceClient(conn).Watch(ctx)
	if err != nil {
		return false, fmt.Errorf("watch directory: %w", err)
	}
	s := &globalSession{Follower: f, target: target}
	var sending sync.WaitGroup
	sending.Go(func() { s.send(ctx, stream) })
	defer sending.Wait()
	defer cancel(nil) // ends the sender
	quiet := time.AfterFunc(globalTimeout, func() { cancel(fmt.Errorf("no answer for %v", globalTimeout)) })
	defer quiet.Stop()
	for {
		resp, err := stream.Recv()
		if err != nil {
			return s.synced, cmp.Or(context.Cause(ctx), err)
		}
		f.cfg.Loop.Mark()
		answered, err := s.handleSafely(resp)
		if err != nil {
			return s.synced, err
		}
		if answered || !s.synced { // a long snapshot may delay the answers to tokens
			quiet.Reset(globalTimeout)
		}
	}
}

// globalSession is one stream from a global node.
type globalSession struct {
	*Follower
	target string

	// Used by the receiver only.
	source   string
	synced   bool
	syncedAt instant.Instant // when synced was set
}

// send sends the router's name and address, and then a token every 2 s. A token is the time of its
// sending, in nanoseconds of this process's monotonic clock.
func (s *globalSession) send(ctx context.Context, stream grpc.BidiStreamingClient[globalv1.WatchRequest, globalv1.WatchResponse]) {
	first := true
	t := time.NewTicker(tokenEvery)
	defer t.Stop()
	for {
		req := &globalv1.WatchRequest{Token: uint64(s.cfg.Copy.cfg.Now().Mono), LatestOrder: s.cfg.Copy.LatestOrder(s.cfg.EdgeReports())}
		if first {
			req.Router, req.Address, req.Packed, first = s.cfg.Router, s.cfg.Address(), true, false
			req.StartedUnixMs = s.started.UnixMilli()
		}
		if stream.Send(req) != nil {
			return // Recv returns the reason
		}
		s.cfg.Loop.Mark()
		select {
		case <-ctx.Done():
			return
		case <-t.C:
		}
	}
}

// handleSafely calls handle. A panic caused by the message ends the session, so that
// another global node is followed; the copy stays.
func (s *globalSession) handleSafely(resp *globalv1.WatchResponse) (answered bool, err error) {
	defer func() {
		if p := recover(); p != nil {
			s.cfg.Logger.Error("panic while reading the directory", "peer", s.source, "panic", p)
			err = fmt.Errorf("panic while reading a message from the global node: %v", p)
		}
	}()
	return s.handle(resp)
}

// handle processes one message. answered reports whether it answers a token.
func (s *globalSession) handle(resp *globalv1.WatchResponse) (answered bool, err error) {
	switch {
	case s.cfg.Control.ServeLastGood():
		return false, errServeLastGood
	case s.cfg.Control.DenyNode(record.Node(cmp.Or(resp.GetSnapshot().GetNode(), s.source))):
		return false, errDenied
	case resp.GetSnapshot() != nil:
		return false, s.begin(resp.GetSnapshot())
	case resp.GetRouteDecisions() != nil:
		s.cfg.OnDecisions(resp.GetRouteDecisions())
	case resp.GetEntry() != nil:
		s.handleEntry(resp.GetEntry())
	case resp.GetPackedEntries() != nil:
		entries, err := wire.UnpackEntries(resp.GetPackedEntries())
		for _, e := range entries {
			s.handleEntry(e)
		}
		return false, err
	case resp.GetSynced() != nil:
		if s.source == "" {
			return false, errors.New("received the end of a snapshot without its beginning")
		}
		s.synced, s.syncedAt = true, s.cfg.Copy.cfg.Now()
		for _, region := range s.cfg.Copy.endSnapshot() {
			s.cfg.OnChange(region, "")
		}
	case resp.GetConfirmations() != nil:
		return s.handleConfirmations(resp.GetConfirmations())
	}
	return false, nil
}

func (s *globalSession) begin(snap *globalv1.DirectorySnapshot) error {
	if snap.GetFleet() != s.cfg.Copy.cfg.Fleet {
		return fmt.Errorf("global node %q belongs to fleet %q, not %q", snap.GetNode(), snap.GetFleet(), s.cfg.Copy.cfg.Fleet)
	}
	if err := fleet.Worker(snap.GetNode()).Check(); err != nil {
		return fmt.Errorf("snapshot: %w", err)
	}
	s.source = snap.GetNode()
	if s.cfg.Copy.beginSnapshot(s.source) {
		s.cfg.Logger.Warn("the router's copy of the directory is too old to update incrementally: replacing it", "peer", s.source, "limit", directory.MaxAge)
	}
	s.cfg.Logger.Info("receiving the directory from a global node", "peer", s.source, "address", s.target)
	return nil
}

func (s *globalSession) handleEntry(e *globalv1.DirectoryEntry) {
	entry, err := decodeEntry(e)
	if err != nil {
		s.cfg.Metrics.BadEntries.Inc()
		s.cfg.Logger.Debug("dropped an invalid directory entry", "peer", s.source, "err", err)
		return
	}
	if !s.cfg.Copy.merge(entry) {
		return
	}
	s.cfg.Metrics.Entries.Inc()
	if entry.Presence != nil {
		s.cfg.OnChange(entry.Region, entry.Presence.App)
		return
	}
	s.cfg.OnChange(entry.Region, "")
}

// handleConfirmations processes the answer to a token. The confirmations' age counts from
// the sending of the token, so it includes the time in sockets and queues.
func (s *globalSession) handleConfirmations(c *globalv1.Confirmations) (bool, error) {
	now := s.cfg.Copy.cfg.Now()
	sent := now.Add(-(now.Mono - time.Duration(c.GetToken())))
	if c.GetToken() == 0 || sent.Mono > now.Mono || now.Mono-sent.Mono > time.Hour {
		return false, nil // not a token of this process
	}
	for _, conf := range c.GetConfirmations() {
		got, err := decodeConfirmation(conf, sent)
		if err != nil {
			s.cfg.Metrics.BadEntries.Inc()
			s.cfg.Logger.Debug("dropped an invalid confirmation of a region's directory entries", "peer", s.source, "err", err)
			continue
		}
		if s.cfg.Copy.confirm(got) {
			s.cfg.OnChange(got.Region, "")
		}
	}
	if !s.synced {
		return true, nil
	}
	s.cfg.Copy.setAnswered(s.source, sent)
	switch {
	case s.cfg.Copy.missingApps() == 0:
		s.otherNodesAsked = 0
	case s.otherNodesAsked+1 < len(s.cfg.Targets.Current()) && now.Since(s.syncedAt) > askAnotherAfter:
		s.otherNodesAsked++
		return true, errAskAnother
	}
	return true, nil
}
