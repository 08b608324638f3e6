// Package runner replicates a store with those of its peers over a mesh. A changeset takes
// this way:
//
//	committed   the store has committed it: queue it
//	push        send it to every connected peer
//	Frame       at the peer: queue it
//	merge       hand it to Store.Push, which applies it
//
// A replication.Core decides which peer to ask for changesets that were lost on the way.
//
// A node has one runner per shard. The owner of the mesh's handler calls Frame, PeerChanged and
// Answer of the runner of the frame's shard.
package runner

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"golang.org/x/sync/errgroup"
	"golang.org/x/time/rate"

	"github.com/firebreak-dev/firebreak/internal/engine/mesh"
	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/replication"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/host/timing/backoff"
	"github.com/firebreak-dev/firebreak/internal/host/timing/timescale"
	"github.com/firebreak-dev/firebreak/internal/host/timing/wakeup"
)

// Sender is the part of a mesh that a runner uses. It may have two more methods:
// SetIncarnation(boot, bits uint64) is called when this node has a new incarnation, and
// Drop(peer record.Node, why string) to disconnect a peer.
type Sender interface {
	Send(to record.Node, flow mesh.Flow, frame []byte) error
	Ask(ctx context.Context, to record.Node, question []byte) ([]byte, error)
}

// TombstoneAge is how long a node keeps the tombstone of a shared row, unless a node is missing.
const TombstoneAge = 7 * 24 * time.Hour

// Config of a runner.
type Config struct {
	Node     record.Node           // required
	Shard    string                // shard of the mesh's flows; empty in a region's cluster
	Store    store.Store           // required
	Mesh     Sender                // required
	Packing  *replication.Packing  // compresses frames; shards may share one; nil means no compression
	Ready    func() bool           // whether this node may speak for its region, for Survey; nil means no
	Start    bool                  // the store waits for Begin: ask peers for this node's rows first
	Alone    bool                  // configured without seeds: there may be no peer
	GiveUp   time.Duration         // how long a node with an empty disk waits for its first peer; zero means for ever
	MayStart <-chan struct{}       // with Start: closed once the node may ask for its rows; nil means at once
	Age      time.Duration         // how long to keep tombstones; zero means TombstoneAge
	Freeze   func() bool           // whether to send nothing; nil means no
	Slowdown func() int            // by how many times an overloaded node slows work that can wait; nil means 1
	Seed     int64                 // for the choice of peers, and for jitter
	Logger   *slog.Logger          // nil discards
	Metrics  prometheus.Registerer // nil leaves metrics unregistered
	Progress func()                // called in each round of the main loop, for a watchdog; may be nil
	OnTaken  func()                // called when a peer had later rows of this node than its disk; may be nil
}

func (c Config) validate() error {
	var errs []error
	for _, x := range []struct {
		missing bool
		what    string
	}{{c.Node == "", "node"}, {c.Store == nil, "store"}, {c.Mesh == nil, "mesh"}} {
		if x.missing {
			errs = append(errs, fmt.Errorf("%s is required", x.what))
		}
	}
	return errors.Join(errs...)
}

func (c Config) withDefaults() Config {
	no := func() bool { return false }
	if c.Ready == nil {
		c.Ready = no
	}
	if c.Freeze == nil {
		c.Freeze = no
	}
	if c.Slowdown == nil {
		c.Slowdown = func() int { return 1 }
	}
	if c.Progress == nil {
		c.Progress = func() {}
	}
	if c.OnTaken == nil {
		c.OnTaken = func() {}
	}
	c.Logger = cmp.Or(c.Logger, slog.New(slog.DiscardHandler))
	c.Age = cmp.Or(c.Age, timescale.Of(TombstoneAge))
	c.Logger = c.Logger.With("lane", cmp.Or(c.Shard, "-"))
	return c
}

// Runner replicates one store over a mesh. Safe for concurrent use.
type Runner struct {
	// Set by New, then constant.
	cfg     Config
	kick    chan struct{} // of size 1: wakes the loop, because the core may have something to do
	out     *queue        // changesets of this node, for push
	in      *queue        // changesets of peers, for merge
	warn    *rate.Limiter
	metrics *metrics
	counts  counts
	donor   donor
	rests   repairRests
	pace    pace
	waits   atomic.Bool  // see Waits
	unsent  atomic.Bool  // a changeset did not fit into a queue, and peers were not told yet
	cut     atomic.Int64 // answers that broke off since the last complete sync: see maxCut

	mu     sync.Mutex
	begun  time.Time
	core   *replication.Core
	start  *replication.Start // until this node may write
	peers  map[record.Node]*peer
	to     atomic.Pointer[[]record.Node] // the connected peers, for push
	writer record.Incarnation            // of this node, as the mesh was last told
}

// peer is a connected peer.
type peer struct {
	boot, bits uint64             // of its incarnation
	early      []record.Changeset // changesets that it wrote and that wait for an earlier one
	size       int                // of early, in bytes of memory
	blame      int                // how often it has violated the protocol
}

// New returns a runner. Nothing happens before Run, which is called once.
func New(cfg Config) (*Runner, error) {
	if err := cfg.validate(); err != nil {
		return nil, fmt.Errorf("replica runner config: %w", err)
	}
	r := &Runner{
		cfg: cfg.withDefaults(), kick: make(chan struct{}, 1), out: newQueue(), in: newQueue(),
		warn: rate.NewLimiter(1, 10), peers: map[record.Node]*peer{}, begun: time.Now(),
	}
	r.to.Store(new([]record.Node))
	r.core = replication.New(r.cfg.Store.Received, uint64(cfg.Seed), 0)
	r.writer = cfg.Store.Incarnation()
	if cfg.Start {
		r.start = replication.NewStart(cfg.Node, r.cfg.Store.Received().At(cfg.Node), cfg.Alone, 0)
		r.start.GiveUpAfter(cfg.GiveUp)
	}
	r.donor.open = r.cfg.Store.Snapshot
	if r.metrics = newMetrics(r); cfg.Metrics != nil {
		if err := cfg.Metrics.Register(r.metrics); err != nil {
			return nil, fmt.Errorf("register replica metrics: %w", err)
		}
	}
	return r, nil
}

func (r *Runner) now() time.Duration { return time.Since(r.begun) }

func (r *Runner) wake() { wakeup.Send(r.kick) }

// Run replicates until ctx ends.
func (r *Runner) Run(ctx context.Context) error {
	r.mu.Lock()
	r.begun = time.Now() // the store may have taken long to open
	r.mu.Unlock()
	if r.cfg.Metrics != nil {
		defer r.cfg.Metrics.Unregister(r.metrics)
	}
	r.rests.rest(timescale.Of(repairRest))
	r.cfg.Store.OnCommit(r.committed)
	g, ctx := errgroup.WithContext(ctx)
	defer r.donor.close()
	if r.start != nil {
		g.Go(func() error { return quiet(ctx, r.begin(ctx)) })
	}
	g.Go(func() error { r.loop(ctx, g); return nil })
	g.Go(func() error { r.push(ctx); return nil })
	g.Go(func() error { r.merge(ctx); return nil })
	g.Go(func() error { r.forget(ctx); return nil })
	return g.Wait()
}

// quiet returns nil for errors that only say that the runner was asked to stop.
func quiet(ctx context.Context, err error) error {
	if ctx.Err() != nil || errors.Is(err, store.ErrClosed) {
		return nil
	}
	return err
}

// loop carries out what the core decides, until ctx ends.
func (r *Runner) loop(ctx context.Context, g *errgroup.Group) {
	timer := time.NewTimer(0)
	defer timer.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-r.kick:
		case <-timer.C:
		}
		r.cfg.Progress()
		r.mu.Lock()
		now := r.now()
		r.core.Tick(now)
		todo, wake := r.core.Ready(), r.core.Wake()
		r.mu.Unlock()
		r.donor.expire(time.Now())
		r.do(ctx, g, todo)
		timer.Reset(wake - now)
	}
}

// overloadRest is the pause of an overloaded node after a sync, times its slowdown.
const overloadRest = 500 * time.Millisecond

func (r *Runner) do(ctx context.Context, g *errgroup.Group, todo replication.Ready) {
	if todo.Tell != "" && rand.N(r.cfg.Slowdown()) == 0 {
		r.send(todo.Tell, mesh.Sync, replication.NewDigest(r.cfg.Store.Received().Digest()))
	}
	if n := todo.List; n != "" && rand.N(r.cfg.Slowdown()) == 0 {
		g.Go(func() error {
			if report := r.askReceived(ctx, n); report.Err == nil {
				r.step(func(now time.Duration) { r.core.Listed(now, n, report.Have) })
			}
			return nil
		})
	}
	if n := todo.Sync; n != "" {
		g.Go(func() error {
			err := r.sync(ctx, n, store.Question{Have: r.cfg.Store.Received()}, store.Sync)
			r.logFailure("cannot sync from a peer", n, err)
			if slowdown := r.cfg.Slowdown(); slowdown > 1 {
				_ = backoff.Wait(ctx, time.Duration(slowdown)*overloadRest) // fails only when ctx ends
			}
			r.step(func(now time.Duration) { r.core.Synced(now, n, err == nil) })
			return nil
		})
	}
	if n := todo.Repair; n != "" {
		g.Go(func() error {
			r.logFailure("cannot compare rows with a peer", n, r.repair(ctx, n))
			return nil
		})
	}
}

// step calls a method of the core, and wakes the loop.
func (r *Runner) step(fn func(now time.Duration)) {
	r.mu.Lock()
	fn(r.now())
	r.mu.Unlock()
	r.wake()
}

// logFailure logs an error with a peer: as a warning at a bounded rate, else for debugging.
func (r *Runner) logFailure(what string, n record.Node, err error) {
	if err == nil || errors.Is(err, context.Canceled) || errors.Is(err, store.ErrClosed) || errors.Is(err, mesh.ErrNoPeer) {
		return
	}
	level := slog.LevelDebug
	if r.warn.Allow() {
		level = slog.LevelWarn
	}
	r.cfg.Logger.Log(context.Background(), level, "replication: "+what, "peer", string(n), "err", err)
}

func (r *Runner) send(to record.Node, class mesh.Class, frame []byte) bool {
	if r.cfg.Freeze() || r.cfg.Mesh.Send(to, mesh.Flow{Shard: r.cfg.Shard, Class: class}, frame) != nil {
		return false
	}
	r.counts.sent[class-mesh.Push].add(len(frame))
	return true
}

// announce tells the mesh if this node has a new incarnation. While the node runs, it gets one
// only because a peer had a later copy of its rows.
func (r *Runner) announce() {
	w := r.cfg.Store.Incarnation()
	r.mu.Lock()
	changed, running := w != r.writer, r.start == nil
	r.writer = w
	r.mu.Unlock()
	if !changed {
		return
	}
	if s, ok := r.cfg.Mesh.(interface{ SetIncarnation(boot, bits uint64) }); ok {
		s.SetIncarnation(w.Boot, w.Bits)
	}
	if running {
		r.cfg.OnTaken()
	}
}

// PeerChanged adds or removes a peer. The runner talks to no other peers than these. It may be called before Run.
func (r *Runner) PeerChanged(p mesh.Peer, connected bool) {
	r.mu.Lock()
	known := r.peers[p.Node]
	switch {
	case connected && (known == nil || known.boot != p.Boot || known.bits != p.Bits):
		r.core.Connected(p.Node)
		r.peers[p.Node] = &peer{boot: p.Boot, bits: p.Bits}
	case !connected && known != nil:
		delete(r.peers, p.Node)
		r.core.Lost(p.Node)
		if r.start != nil {
			r.start.Lost(p.Node)
		}
	default:
		r.mu.Unlock()
		return
	}
	to := slices.Collect(maps.Keys(r.peers))
	r.to.Store(&to)
	r.mu.Unlock()
	r.wake()
}

// Peers returns how many peers get this node's pushes.
func (r *Runner) Peers() int { return len(*r.to.Load()) }

// maxEnded is how many ended entries the store keeps while no node is missing: see
// [record.Received.Forget].
const maxEnded = 1000

// missingAges says how many times longer tombstones stay while a node is missing: 12 weeks. That node's
// writes would otherwise be set aside when it returns.
const missingAges = 12

// forget drops old tombstones, and the entries of nodes that ended long ago, once a minute.
func (r *Runner) forget(ctx context.Context) {
	lastMet := map[record.Node]time.Time{} // when this node last had everything of a peer
	for backoff.Wait(ctx, time.Minute) == nil {
		r.mu.Lock()
		met, all := r.core.Met()
		r.mu.Unlock()
		maps.DeleteFunc(lastMet, func(_ record.Node, at time.Time) bool { return time.Since(at) > r.cfg.Age/2 })
		for i := 0; all && i < len(met); i++ {
			lastMet[met[i]] = time.Now()
		}
		age := r.cfg.Age
		for n, at := range r.cfg.Store.Received().Nodes { // in any order
			if n != r.cfg.Node && !at.Evicted() && lastMet[n].IsZero() {
				age = missingAges * r.cfg.Age
			}
		}
		err := r.forgetTombstones(ctx, age)
		if err == nil && all {
			err = r.cfg.Store.ForgetNodes(ctx, maxEnded, met...)
		}
		if err != nil && ctx.Err() == nil {
			r.cfg.Logger.Warn("cannot clean up old tombstones, or the replication state of evicted nodes", "err", err)
		}
	}
}

// forgetTombstones drops all old tombstones, in short transactions.
func (r *Runner) forgetTombstones(ctx context.Context, age time.Duration) error {
	const most = 1000
	for {
		n, err := r.cfg.Store.Forget(ctx, time.Now().Add(-age), most)
		r.counts.collected.Add(uint64(n))
		if n < most || err != nil {
			return err
		}
	}
}
