package global

import (
	"context"
	"errors"
	"fmt"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/host/backoff"
	"github.com/firebreak-dev/firebreak/internal/host/beat"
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

// checkServing returns an error if this node does not serve routers.
func (n *Node) checkServing() error {
	if s := n.servingState.Load(); !s.serving {
		return status.Errorf(codes.Unavailable, "this node is not serving: %s", s.because)
	}
	return nil
}

func (n *Node) setState(s servingState) {
	switch old := n.servingState.Swap(&s); {
	case s.serving && !old.serving:
		n.cfg.Logger.Info("serving routers", "alone", s.alone)
		n.metrics.serving.Set(1)
	case old.serving && !s.serving:
		n.cfg.Logger.Error("not serving routers", "err", s.because)
		n.metrics.serving.Set(0)
	}
}

// runServing decides whether this node serves routers, until ctx ends. A node that cannot
// write cannot keep its directory up to date. If a peer is fit, the node stops serving so that
// routers follow that peer, and catches up before it serves again. Otherwise it goes on: global
// nodes have the same data, so their disks may fill together, and routers need one of them.
func (n *Node) runServing(ctx context.Context) error {
	begin := time.Now()
	if !n.waitCaughtUp(ctx, begin) {
		return nil
	}
	n.lanes.adoptsRegions.Store(len(n.lanes.sorted()) == 0)
	alone := len(n.alivePeers()) == 0 && len(n.cfg.Seeds) > 0
	for {
		alone = alone && len(n.alivePeers()) == 0
		n.setState(servingState{serving: true, alone: alone})
		select {
		case <-ctx.Done():
			return nil
		case <-beat.Next(time.Second):
		}
		if n.checkWritable() != nil && n.hasFitPeer(ctx) && !n.waitCaughtUp(ctx, begin) {
			return nil
		}
	}
}

// isFit reports whether this node serves and can write. A node is unfit before it asks for a fit
// peer, so two nodes never stop serving in favour of each other.
func (n *Node) isFit() bool { return n.checkServing() == nil && n.checkWritable() == nil }

// hasFitPeer asks the live peers whether one of them is fit.
func (n *Node) hasFitPeer(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, catchUpTimeout)
	defer cancel()
	for _, r := range n.list.runner.Survey(ctx, n.alivePeers()) {
		if r.Err == nil && r.Fit {
			return true
		}
	}
	return false
}

func (n *Node) checkWritable() error {
	if why := n.facts.Disk().GetWriteError(); why != "" {
		return errors.New("it cannot write: " + why)
	}
	return nil
}

// waitCaughtUp waits until this node has received, in every lane, what its live peers
// had. Otherwise routers would first read old data from its disk. If peers are
// configured and none is met within servesAloneAfter of begin, the node serves nevertheless and
// raises an alarm. waitCaughtUp returns false if ctx ends.
func (n *Node) waitCaughtUp(ctx context.Context, begin time.Time) bool {
	retry := backoff.New(backoff.Config{Base: 200 * time.Millisecond, Max: time.Second}, uint64(begin.UnixNano()))
	for {
		err := n.catchUp(ctx, time.Since(begin) >= servesAloneAfter)
		if err == nil {
			return true
		}
		n.setState(servingState{because: err.Error()})
		if backoff.Wait(ctx, retry.Next()) != nil {
			return false
		}
	}
}

func (n *Node) catchUp(ctx context.Context, late bool) error {
	if err := n.checkWritable(); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, catchUpTimeout)
	defer cancel()
	alive := n.alivePeers()
	if len(alive) == 0 && len(n.cfg.Seeds) > 0 && !late {
		return fmt.Errorf("no other global node has been met")
	}
	if err := waitFor(ctx, n.list.loaded); err != nil {
		return fmt.Errorf("read the list of regions: %w", err)
	}
	if err := n.list.waitCaughtUp(ctx, alive); err != nil {
		return err
	}
	if err := n.listApplied(ctx); err != nil {
		return err
	}
	for _, l := range n.lanes.sorted() {
		if l.failure() != nil {
			continue // it raises an alarm; the other lanes are served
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

// listApplied returns an error unless every region in the stored list has a lane.
func (n *Node) listApplied(ctx context.Context) error {
	snap, err := n.list.store.Snapshot(ctx)
	if err != nil {
		return err
	}
	defer func() { _ = snap.Close() }()
	return snap.Scan(tableGenerations, nil, func(row store.Row, _ record.Position, _ int64) error {
		region, _, err := generationOf(row)
		if err != nil {
			return nil // following the list skips invalid rows too
		}
		if n.lanes.get(region) == nil {
			return fmt.Errorf("region %s is not open yet", region)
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
func (n *Node) alivePeers() []record.Node {
	var out []record.Node
	for _, p := range n.mesh.Peers() {
		if p.IsAlive() {
			out = append(out, p.Node)
		}
	}
	return out
}
