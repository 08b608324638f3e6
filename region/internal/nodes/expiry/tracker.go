package expiry

import (
	"cmp"
	"context"
	"log/slog"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/firebreak-dev/firebreak/internal/engine/mesh"
	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/host/file/statefile"
	"github.com/firebreak-dev/firebreak/internal/host/timing/backoff"
	"github.com/firebreak-dev/firebreak/internal/host/timing/beat"
	"github.com/firebreak-dev/firebreak/internal/host/timing/timescale"
	"github.com/firebreak-dev/firebreak/internal/host/timing/wakeup"
	"github.com/firebreak-dev/firebreak/region/internal/nodes/peer"
)

const (
	stepInterval     = time.Second
	idleStepInterval = 5 * time.Second // while no short-lived host is absent
)

// Config configures a Tracker. All fields except Limits are required.
type Config struct {
	Self     record.Node
	File     string // keeps the counts over a restart
	Limits   Limits // zero means a minute, ten minutes, and a day
	Mesh     peer.Mesh
	Received func() record.Received
	MayEvict func() bool // reports whether this node is one of those that evict
	Evict    func(context.Context, record.Node) error
	OnLast   func() // called when this node need not wait for the region's other hosts
	// RunsAllApps reports whether this node knows a machine of each app that the global nodes have in its region.
	RunsAllApps func() bool
	Logger      *slog.Logger
}

// Tracker applies the rule on a running node. Safe for concurrent use.
type Tracker struct {
	// Set by Open, then constant.
	cfg     Config
	started time.Time
	changed chan struct{} // of size 1: a short-lived peer has changed its state

	mu   sync.Mutex
	core *Core
	last bool // see IsLast
}

// Open returns a tracker with the counts of the previous run. Call Run to start it.
func Open(cfg Config) *Tracker {
	cfg.Limits = cmp.Or(cfg.Limits, Limits{
		Expire: timescale.Of(alarm.ExpireAfter), Retire: timescale.Of(alarm.RetireAfter), Evict: timescale.Of(alarm.EvictAfter),
	})
	saved, err := statefile.ReadJSON[map[record.Node]Silence](cfg.File, maxFileBytes)
	if err != nil {
		cfg.Logger.Warn("cannot read which hosts have expired: asking peers", "path", cfg.File, "err", err)
	}
	return &Tracker{cfg: cfg, started: time.Now(), changed: make(chan struct{}, 1), core: NewCore(cfg.Limits, saved)}
}

// Run counts, asks peers, evicts and saves until ctx ends.
func (t *Tracker) Run(ctx context.Context) error {
	group, ctx := errgroup.WithContext(ctx)
	group.Go(func() error { return t.count(ctx) })
	group.Go(func() error { return repeat(ctx, stepInterval, t.askPeer) })
	group.Go(func() error { return repeat(ctx, idleStepInterval, t.evictOverdue) })
	group.Go(func() error { return t.save(ctx) })
	return group.Wait()
}

func repeat(ctx context.Context, interval time.Duration, do func(context.Context)) error {
	for backoff.Wait(ctx, beat.Until(interval)) == nil {
		do(ctx)
	}
	return nil
}

// PeerChanged is called by the mesh when a peer connects, disconnects or changes its state.
func (t *Tracker) PeerChanged(p mesh.Peer, _ bool) {
	if fleet.IsShortLived(p.Node) {
		wakeup.Send(t.changed)
	}
}

func (t *Tracker) count(ctx context.Context) error {
	for {
		absent, live := hostsOf(t.cfg.Self, t.cfg.Mesh.Peers(), t.cfg.Received())
		t.mu.Lock()
		t.core.Step(time.Since(t.started), absent, live)
		t.mu.Unlock()
		interval := stepInterval
		if len(absent) == 0 && time.Since(t.started) > time.Minute { // a new node learns of hosts by their rows
			interval = idleStepInterval
		}
		select {
		case <-beat.Next(interval):
		case <-t.changed:
		case <-ctx.Done():
			return nil
		}
	}
}

// hostsOf combines the short-lived hosts that membership knows with those that are known only by their rows.
func hostsOf(self record.Node, peers []mesh.Peer, received record.Received) (absent []Absent, live []record.Node) {
	met := map[record.Node]bool{self: true}
	for _, p := range peers {
		if !fleet.IsShortLived(p.Node) {
			continue
		}
		met[p.Node] = true
		at := received.At(p.Node)
		evicted := at.Evicted() && p.Boot <= at.Incarnation.Boot
		if p.IsAlive() {
			live = append(live, p.Node)
		} else if !evicted {
			absent = append(absent, Absent{Name: p.Node, LastWrite: at.String(), Stopped: p.State == mesh.Restarting})
		}
	}
	for name, at := range received.Nodes {
		if !at.Evicted() && !met[name] && fleet.IsShortLived(name) {
			absent = append(absent, Absent{Name: name, LastWrite: at.String()})
		}
	}
	return absent, live
}

// Expired reports whether a host has expired.
func (t *Tracker) Expired(name record.Node) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.core.Expired(name)
}

// Retired reports whether a host has expired, and its region no longer misses its capacity.
func (t *Tracker) Retired(name record.Node) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.core.Retired(name)
}

// Restoring retires the short-lived hosts of a checkpoint that is about to be merged, unless they run or
// this node has later writes of them. So a restore brings back rows, and no members.
func (t *Tracker) Restoring(checkpoint record.Received) {
	have := t.cfg.Received()
	t.mu.Lock()
	defer t.mu.Unlock()
	for name, at := range checkpoint.Nodes {
		if fleet.IsShortLived(name) && name != t.cfg.Self && !at.Evicted() && !at.Before(have.At(name)) {
			t.core.Restored(name, at.String())
		}
	}
}

// IsLast reports whether a node that knows no other live host may take itself for the whole region. That
// holds if hosts have expired here, or a router has reported that all others are gone or replaced.
func (t *Tracker) IsLast() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.last || len(t.core.restored) > 0 || slices.ContainsFunc(t.core.Absent(), t.core.Expired)
}
