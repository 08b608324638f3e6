package global

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/firebreak-dev/firebreak/internal/engine/mesh"
	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/replication/runner"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/host/timing/backoff"
	"github.com/firebreak-dev/firebreak/internal/host/timing/beat"
	clusterv1 "github.com/firebreak-dev/firebreak/proto/firebreak/cluster/v1"
)

const (
	catchUpTimeout   = 5 * time.Second
	servesAloneAfter = 30 * time.Second // without any live peer, this node serves what is on its disk after this time
)

// servingState tells whether this node serves routers.
type servingState struct {
	serving bool
	alone   bool   // it has met no other global node
	because string // why it does not serve
}

// servingGate decides whether this node serves routers. Safe for concurrent use.
type servingGate struct {
	// Set before the first call, then constant.
	seeded  bool // seeds are configured, so there should be other global nodes
	shards  *shards
	members func() []mesh.Peer
	disk    func() *clusterv1.Disk
	gauge   prometheus.Gauge
	log     *slog.Logger

	onEmptyList func(context.Context) // called before the node first serves, if no peer had a region either

	state atomic.Pointer[servingState] // nil until run has decided; only run writes it
}

// current returns the last decision.
func (g *servingGate) current() servingState {
	if s := g.state.Load(); s != nil {
		return *s
	}
	return servingState{because: "starting"}
}

// check returns an error if this node does not serve routers.
func (g *servingGate) check() error {
	if s := g.current(); !s.serving {
		return status.Errorf(codes.Unavailable, "this global node is not serving routers: %s", s.because)
	}
	return nil
}

func (g *servingGate) setState(s servingState) {
	old := g.current()
	g.state.Store(&s)
	switch {
	case s.serving && !old.serving:
		g.log.Info("this global node now answers routers", "alone", s.alone)
		g.gauge.Set(1)
	case old.serving && !s.serving:
		g.log.Error("this global node has stopped answering routers", "err", s.because)
		g.gauge.Set(0)
	}
}

// run decides whether this node serves routers, until ctx ends. A node that cannot
// write cannot keep its directory up to date. If a peer is ready, the node stops serving so that
// routers follow that peer, and catches up before it serves again. Otherwise it goes on: global
// nodes have the same data, so their disks may fill together, and routers need one of them.
func (g *servingGate) run(ctx context.Context) error {
	begin := time.Now()
	if !g.waitCaughtUp(ctx, begin) {
		return nil
	}
	g.shards.adoptsRegions.Store(len(g.shards.sorted()) == 0)
	if g.shards.adoptsRegions.Load() {
		g.onEmptyList(ctx)
	}
	alone := len(g.alivePeers()) == 0 && g.seeded
	for {
		alone = alone && len(g.alivePeers()) == 0
		g.setState(servingState{serving: true, alone: alone})
		if backoff.Wait(ctx, beat.Until(time.Second)) != nil {
			return nil
		}
		if g.checkWritable() != nil && g.hasReadyPeer(ctx) && !g.waitCaughtUp(ctx, begin) {
			return nil
		}
	}
}

// isReady reports whether this node serves and can write. A node is unready before it asks for a ready
// peer, so two nodes never stop serving in favour of each other.
func (g *servingGate) isReady() bool { return g.check() == nil && g.checkWritable() == nil }

// hasReadyPeer asks the live peers whether one of them is ready.
func (g *servingGate) hasReadyPeer(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, catchUpTimeout)
	defer cancel()
	reports := g.shards.list.runner.Survey(ctx, g.alivePeers())
	return slices.ContainsFunc(reports, func(r runner.Report) bool { return r.Err == nil && r.Ready })
}

func (g *servingGate) checkWritable() error {
	if why := g.disk().GetWriteError(); why != "" {
		return errors.New("it cannot write to its disk: " + why)
	}
	return nil
}

// waitCaughtUp waits until this node has received, in every shard, what its live peers
// had. Otherwise routers would first read old data from its disk. If peers are
// configured and none is met within servesAloneAfter of begin, the node serves nevertheless and
// raises an alarm. waitCaughtUp returns false if ctx ends.
func (g *servingGate) waitCaughtUp(ctx context.Context, begin time.Time) bool {
	retry := backoff.New(backoff.Config{Base: 200 * time.Millisecond, Max: time.Second}, uint64(begin.UnixNano()))
	for {
		err := g.catchUp(ctx, time.Since(begin) >= servesAloneAfter)
		if err == nil {
			return true
		}
		g.setState(servingState{because: err.Error()})
		if backoff.Wait(ctx, retry.Next()) != nil {
			return false
		}
	}
}

func (g *servingGate) catchUp(ctx context.Context, late bool) error {
	if err := g.checkWritable(); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, catchUpTimeout)
	defer cancel()
	alive := g.alivePeers()
	if len(alive) == 0 && g.seeded && !late {
		return fmt.Errorf("it has not reached any other global node yet")
	}
	if err := waitFor(ctx, g.shards.list.loaded); err != nil {
		return fmt.Errorf("read the list of regions: %w", err)
	}
	if err := g.shards.list.waitCaughtUp(ctx, alive); err != nil {
		return err
	}
	if err := g.listApplied(ctx); err != nil {
		return err
	}
	if err := g.issuerCaughtUp(ctx); err != nil {
		return err
	}
	for _, l := range g.shards.sorted() {
		if l.failure() != nil {
			continue // it raises an alarm; the other shards are served
		}
		if err := l.ready(ctx); err != nil {
			return fmt.Errorf("read region %s: %w", l.region, err)
		}
		if err := l.waitCaughtUp(ctx, alive); err != nil {
			return err
		}
	}
	return nil
}

// issuerCaughtUp waits until the issuer has applied what its live peers had.
func (g *servingGate) issuerCaughtUp(ctx context.Context) error {
	if err := g.shards.issuer.waitCaughtUp(ctx, g.alivePeers()); err != nil {
		return err
	}
	_, err := g.shards.issuer.load(ctx) // its feed may lag
	return err
}

// listApplied returns an error unless every region in the stored list has a shard.
func (g *servingGate) listApplied(ctx context.Context) error {
	snap, err := g.shards.list.store.Snapshot(ctx)
	if err != nil {
		return err
	}
	defer func() { _ = snap.Close() }()
	return snap.Scan(tableGenerations, nil, func(row store.Row, _ record.Position, _ int64) error {
		region, _, err := generationOf(row)
		if err != nil {
			return nil // following the list skips invalid rows too
		}
		if g.shards.get(region) == nil {
			return fmt.Errorf("the database of region %s is not open yet", region)
		}
		return nil
	})
}

func waitFor(ctx context.Context, done <-chan struct{}) error {
	select {
	case <-done:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// alivePeers lists the other nodes that membership considers alive.
func (g *servingGate) alivePeers() []record.Node {
	var out []record.Node
	for _, p := range g.members() {
		if p.IsAlive() {
			out = append(out, p.Node)
		}
	}
	return out
}
