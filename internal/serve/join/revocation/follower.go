// Package revocation keeps the revocations of a process. Its Follower fetches them for a process that has
// not joined, and for a Go proxy. Unlike renewal.Agent, it changes neither the certificate nor the list of
// CAs, and writes nothing beside them: another program may own those files.
//
// Nothing waits for a Follower. It raises no alarm if no global node answers, or the fleet has no issuer.
package revocation

import (
	"cmp"
	"context"
	"encoding/json"
	"log/slog"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/time/rate"
	"google.golang.org/grpc"

	"github.com/firebreak-dev/firebreak/internal/host/file/statefile"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/host/network"
	"github.com/firebreak-dev/firebreak/internal/host/timing/backoff"
	"github.com/firebreak-dev/firebreak/internal/host/timing/wakeup"
	issuerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/issuer/v1"
)

const (
	followAtMost   = time.Hour        // one global node, which may be cut off from its peers
	answerWithin   = 10 * time.Second // for the first message
	retryWithin    = 5 * time.Second  // once the fleet is known to have an issuer
	searchWithin   = 5 * time.Minute  // before that; also for asking neighbours
	messagesPerSec = 10
	messageBurst   = 50

	// For this long after the start, searches are frequent and share their connections. Later ones
	// connect anew, so that a load balancer can lead them to another server.
	reuseFor = 10 * time.Second
)

// Config configures a Follower.
type Config struct {
	Identity *identity.Source // required; somebody else runs it
	Globals  []string         // gRPC addresses; a global node has its own, and follows only that
	Dir      string           // for the file; empty keeps revocations only in memory
	Earlier  string           // path of the file that the process kept while it had joined; may be empty
	Network  network.Network  // nil means the host's network
	Logger   *slog.Logger     // nil discards
}

// Follower makes a process refuse revoked certificates. It also tells neighbours the addresses of the
// global nodes. Safe for concurrent use.
type Follower struct {
	issuerv1.UnimplementedFinderServiceServer
	cfg     Config
	changed chan struct{}         // of size 1: there is something to save
	state   atomic.Pointer[Saved] // never changed, only replaced

	// Owned by Open, then by Run.
	revoked   map[identity.Holder]bool
	idle      map[peer]*grpc.ClientConn
	complaint rate.Sometimes
}

// Open makes the identity refuse the saved revocations.
func Open(cfg Config) *Follower {
	cfg.Logger = cmp.Or(cfg.Logger, slog.New(slog.DiscardHandler))
	cfg.Network = network.OrHost(cfg.Network)
	f := &Follower{cfg: cfg, changed: make(chan struct{}, 1), idle: map[peer]*grpc.ClientConn{}, complaint: rate.Sometimes{Interval: time.Hour}}
	f.state.Store(&Saved{})
	for _, path := range []string{cfg.Earlier, f.path()} {
		saved, err := Read(path)
		if err != nil {
			cfg.Logger.Error("cannot read the saved revocations: fetching them again from a global node", "path", path, "err", err)
		}
		f.add(saved)
	}
	return f
}

func (f *Follower) path() string {
	if f.cfg.Dir == "" {
		return ""
	}
	return filepath.Join(f.cfg.Dir, File)
}

// add enforces further revocations, and replaces the locked-out workers. It replaces the global nodes unless news has none.
func (f *Follower) add(news Saved) {
	next := *f.state.Load()
	if len(news.Globals) > 0 && !f.isGlobal() {
		next.Globals = news.Globals
	}
	if len(news.Revoked) > 0 {
		next.Revoked = Merge(next.Revoked, news.Revoked)
		f.revoked = Holders(next.Revoked)
		f.cfg.Identity.SetRevoked(f.revoked)
	}
	next.LockedOut = news.LockedOut
	f.cfg.Identity.SetLockedOut(next.LockedOut)
	old := f.state.Swap(&next)
	if len(news.Revoked) > 0 || !slices.Equal(old.Globals, next.Globals) || !slices.Equal(old.LockedOut, next.LockedOut) {
		wakeup.Send(f.changed)
	}
}

func (f *Follower) isGlobal() bool { return f.cfg.Identity.ID().Role == identity.Global }

// Run follows one global node after the other until ctx ends. neighbours returns the gRPC addresses of
// routers or region nodes that may know the global nodes. It may be nil.
func (f *Follower) Run(ctx context.Context, neighbours func() []string) {
	var saving sync.WaitGroup
	defer saving.Wait()
	if f.cfg.Dir != "" {
		saving.Go(func() { f.save(ctx) })
	}
	retry := backoff.New(backoff.Config{Base: 200 * time.Millisecond, Max: retryWithin}, rand.Uint64())
	search := backoff.New(backoff.Config{Base: time.Second, Max: searchWithin}, rand.Uint64())
	var nextSearch time.Time
	started := time.Now()
	defer f.closeIdle()
	for {
		learned := f.state.Load().Globals
		followed := f.followAny(ctx, network.Distinct(f.cfg.Globals, learned))
		if !followed && !time.Now().Before(nextSearch) {
			followed = f.followAny(ctx, f.askNeighbours(ctx, neighbours))
			nextSearch = time.Now().Add(search.Next())
		}
		if followed {
			retry.Reset()
			search.Reset()
		}
		pause := retry.Next()
		if !followed && len(learned) == 0 && !f.isGlobal() {
			pause = time.Until(nextSearch)
		}
		if time.Since(started)+pause > reuseFor {
			f.closeIdle()
		}
		if backoff.Wait(ctx, pause) != nil || ctx.Err() != nil {
			return
		}
	}
}

// followAny tries global nodes, and reports whether one has served a stream for a while.
func (f *Follower) followAny(ctx context.Context, globals []string) bool {
	for _, address := range network.Shuffled(globals) {
		begun := time.Now()
		heard, err := f.follow(ctx, address)
		if heard && time.Since(begun) > answerWithin {
			return true
		}
		f.cfg.Logger.Debug("cannot follow revocations", "peer", address, "err", err)
	}
	return false
}

// follow runs one stream. heard reports whether it brought a message.
func (f *Follower) follow(ctx context.Context, address string) (heard bool, err error) {
	global := peer{address: address, global: true}
	conn, err := f.connect(global)
	if err != nil {
		return false, err
	}
	defer func() { f.release(global, conn, err) }()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	end := time.AfterFunc(answerWithin, cancel)
	defer end.Stop()
	stream, err := issuerv1.NewIssuerServiceClient(conn).FollowRevocations(ctx, &issuerv1.FollowRevocationsRequest{})
	if err != nil {
		return false, err
	}
	defer f.cfg.Identity.SetFollowing(false)
	pace := rate.NewLimiter(messagesPerSec, messageBurst)
	for pace.Wait(ctx) == nil {
		message, err := stream.Recv()
		if err != nil {
			return heard, err
		}
		news, err := Verify(message.GetRevocations(), f.cfg.Identity, f.state.Load().Revoked, f.revoked)
		if err != nil {
			f.complaint.Do(func() {
				f.cfg.Logger.Warn("ignored an invalid revocation from a global node", "peer", address, "err", err)
			})
		}
		f.add(Saved{Globals: bounded(message.GetGlobals()), Revoked: news, LockedOut: message.GetLockedOut()})
		if !heard {
			heard = true
			f.closeIdle()
			end.Reset(followAtMost/2 + rand.N(followAtMost/2))
			f.cfg.Identity.SetFollowing(true)
		}
	}
	return heard, ctx.Err()
}

// save keeps the file up to date until ctx ends. In a fleet without an issuer, it writes none.
func (f *Follower) save(ctx context.Context) {
	complaint := rate.Sometimes{Interval: time.Hour}
	report := func(err error) {
		if err != nil {
			complaint.Do(func() { f.cfg.Logger.Error("cannot save the revocations: a restart would lose them", "err", err) })
		}
	}
	content := func(bool) []byte {
		s := f.state.Load()
		if len(s.Globals)+len(s.Revoked) == 0 {
			return nil
		}
		data, _ := json.Marshal(s) // it has only strings
		return data
	}
	saver := statefile.Saver{File: statefile.File{Path: f.path(), Report: report}, Content: content, Every: time.Minute, Wake: f.changed}
	_ = saver.Run(ctx) // it returns nil
}
