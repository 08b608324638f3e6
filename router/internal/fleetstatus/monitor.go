// Package fleetstatus keeps a current snapshot of the fleet, for 'firebreak status', the page and the
// alerts. A Monitor asks every process for its status, in rounds: every 2 s while somebody uses the
// snapshots, and every 15 s otherwise. Packages health and overview judge and summarize the answers.
// This package has the loop, its timing and the roster's file.
//
// After a round in which the router itself hardly ran, it blames no other process for a while. The
// Monitor also tells the regions which hosts answer, and records in the history when a region's
// coverage changes or edges send traffic out of their home.
package fleetstatus

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/fleet/coverage"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/host/network"
	"github.com/firebreak-dev/firebreak/internal/host/timing/backoff"
	"github.com/firebreak-dev/firebreak/internal/host/timing/wakeup"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
	"github.com/firebreak-dev/firebreak/router/internal/directorycopy"
	"github.com/firebreak-dev/firebreak/router/internal/regionclient"
	"github.com/firebreak-dev/firebreak/router/monitor/health"
	"github.com/firebreak-dev/firebreak/router/monitor/history"
	"github.com/firebreak-dev/firebreak/router/monitor/overview"
)

const (
	roundEvery     = 2 * time.Second        // between two rounds while somebody uses the snapshots
	idleRoundEvery = 15 * time.Second       // between two rounds otherwise, for alerts
	minRoundPause  = 500 * time.Millisecond // between two rounds, always
	roundTimeout   = 4 * time.Second        // for all answers of a round
	fullRoundEvery = 5                      // every so many rounds all region nodes are asked, in the others one gateway per region
	inUseFor       = 10 * time.Second       // after the last request for a snapshot
	maxListWait    = 2 * time.Minute        // after the start, for a region to list its nodes; then the known nodes are taken as complete
	firstRoundWait = 2 * time.Second        // after the start, for a global node to confirm the list of regions
)

// AskTimeout limits the wait for the answer of one process.
const AskTimeout = 3 * time.Second

// Config configures a Monitor. All fields but Routers are required.
type Config struct {
	Node      fleet.Worker    // name of this router
	Address   func() string   // host:port of this router's gRPC
	Data      string          // directory of the roster's file
	Globals   func() []string // current addresses of the global nodes
	Routers   []string        // addresses of the other routers
	Network   network.Network // for telling the regions which hosts answer
	Identity  *identity.Source
	Directory *directorycopy.Copy
	Regions   *regionclient.Pool
	Changes   *history.Log
	Logger    *slog.Logger

	// Ask asks a process at its address.
	Ask func(context.Context, health.Target, health.Request) health.Answer

	// Self returns the status of this router.
	Self func() *routerv1.StatusResponse

	// EdgeReports returns the reports of the edges that follow this router.
	EdgeReports func() []*routerv1.EdgeReport

	// OnView is called with the result of each round, before it becomes a snapshot.
	OnView func(*health.View)
}

// Monitor keeps a current snapshot of the fleet: the status of every process. All users
// share it, so the number of users does not change how often a region is asked; without any
// user that is four times a minute. Safe for concurrent use.
type Monitor struct {
	// Set by NewMonitor, then constant.
	cfg         Config
	collector   *health.Collector
	roster      *rosterFile
	roundWanted chan struct{} // of size 1: a user waits for the next round
	startedAt   time.Time

	mu         sync.Mutex // guards the fields below
	lastUse    time.Time
	outdatedAt time.Time // snapshots of rounds that began before are no longer true
	snapshot   *overview.Snapshot
	updated    chan struct{} // closed when the next snapshot is there

	// Owned by Run.
	starvedAt time.Time // the end of the last round in which this process hardly ran
}

// NewMonitor returns the monitor of a router, with the roster of its previous run.
func NewMonitor(cfg Config) *Monitor {
	m := &Monitor{cfg: cfg, roundWanted: make(chan struct{}, 1), updated: make(chan struct{}), startedAt: time.Now()}
	var seeds []health.Target
	for _, address := range cfg.Globals() {
		seeds = append(seeds, health.Target{Role: alarm.RoleGlobal, Address: address})
	}
	for _, address := range cfg.Routers {
		seeds = append(seeds, health.Target{Role: alarm.RoleRouter, Address: address})
	}
	m.collector = health.New(health.Config{
		Seeds: seeds, Ask: cfg.Ask, Self: cfg.Self, AskRegion: m.askRegion,
		OnlyApps: cfg.Directory.ExclusiveApps, Removal: cfg.Directory.Removal,
	})
	m.roster = openRoster(cfg, m.collector)
	return m
}

func (m *Monitor) askRegion(ctx context.Context, region string, withPeers bool) (*regionv1.StatusResponse, coverage.Part) {
	ctx, cancel := context.WithTimeout(ctx, AskTimeout)
	defer cancel()
	a := m.cfg.Regions.Client(fleet.Region(region)).AskStatus(ctx, &regionv1.StatusRequest{Nodes: withPeers}, nil)
	s, _ := a.Message.(*regionv1.StatusResponse)
	return s, a.Part
}

// Snapshot returns the first snapshot with a number above after, and waits for it if
// necessary. The snapshot is at most a few seconds old.
func (m *Monitor) Snapshot(ctx context.Context, after uint64) (*overview.Snapshot, error) {
	recent := time.Now().Add(-roundEvery).UnixMilli()
	return m.await(ctx, func(p *overview.Snapshot) bool { return p.Fleet.AtMS > recent }, after)
}

// FullSnapshot returns a snapshot for which every node was asked, and which is at most a few
// seconds old.
func (m *Monitor) FullSnapshot(ctx context.Context) (*overview.Snapshot, error) {
	recent := time.Now().Add(-roundEvery).UnixMilli()
	return m.await(ctx, func(p *overview.Snapshot) bool { return p.AllNodes && p.Fleet.AtMS > recent }, 0)
}

// snapshotSince returns a snapshot for which every node was asked, in a round that began at a time
// or later.
func (m *Monitor) snapshotSince(ctx context.Context, at time.Time) (*overview.Snapshot, error) {
	return m.await(ctx, func(p *overview.Snapshot) bool { return p.AllNodes && !p.At.Before(at) }, 0)
}

// await returns the first snapshot that is fresh enough and has a number above after. It asks for a
// round while the newest one is not fresh enough.
func (m *Monitor) await(ctx context.Context, fresh func(*overview.Snapshot) bool, after uint64) (*overview.Snapshot, error) {
	for {
		m.mu.Lock()
		idle := time.Since(m.lastUse) >= inUseFor
		m.lastUse = time.Now()
		p, moved, outdated := m.snapshot, m.updated, m.outdatedAt
		m.mu.Unlock()
		usable := p != nil && fresh(p) && !p.At.Before(outdated)
		if idle || !usable { // also if p will do: the next call finds the monitor in use, and would wait out its long pause
			wakeup.Send(m.roundWanted)
		}
		if usable && p.Number > after {
			return p, nil
		}
		select {
		case <-moved:
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

// invalidate makes the next user wait for a new round.
func (m *Monitor) invalidate() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.outdatedAt = time.Now()
}

// Last returns the newest snapshot, or nil before the first one.
func (m *Monitor) Last() *overview.Snapshot {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.snapshot
}

// Run makes one snapshot after the other until ctx ends.
func (m *Monitor) Run(ctx context.Context) error {
	m.awaitDirectory(ctx)
	var reports sync.WaitGroup
	defer reports.Wait()
	hurried := true
	for n := 0; ; n++ {
		begun := time.Now()
		watched := m.inUse()
		if hurried || !watched {
			n = 0 // a new user gets a full round
		}
		m.round(ctx, n%fullRoundEvery == 0)
		m.sendReports(ctx, &reports)
		pause := idleRoundEvery
		if watched {
			pause = roundEvery
		}
		var ok bool
		if hurried, ok = m.waitForRound(ctx, begun, pause); !ok {
			return nil
		}
	}
}

// awaitDirectory waits a moment for a global node, so that a router does not begin each run with
// alarms that only say that it has started.
func (m *Monitor) awaitDirectory(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, firstRoundWait)
	defer cancel()
	for age, _ := m.cfg.Directory.Age(); age < 0; age, _ = m.cfg.Directory.Age() {
		if backoff.Wait(ctx, firstRoundWait/40) != nil {
			return
		}
	}
}

// waitForRound waits until the next round is due or a user wants it. ok is false if ctx has
// ended.
func (m *Monitor) waitForRound(ctx context.Context, begun time.Time, pause time.Duration) (hurried, ok bool) {
	next := time.NewTimer(time.Until(begun.Add(pause)))
	defer next.Stop()
	select {
	case <-m.roundWanted:
		return true, backoff.Wait(ctx, time.Until(begun.Add(minRoundPause))) == nil
	case <-next.C:
		select { // after a long round both are due
		case <-m.roundWanted:
			return true, true
		default:
			return false, true
		}
	case <-ctx.Done():
		return false, false
	}
}

func (m *Monitor) inUse() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return time.Since(m.lastUse) < inUseFor
}

// round makes the next snapshot. If whole is set, it asks every region node.
func (m *Monitor) round(ctx context.Context, whole bool) {
	begun, starved := time.Now(), measureStalls(ctx)
	defer starved()
	asking, cancel := context.WithTimeout(ctx, roundTimeout)
	defer cancel()
	m.collector.SetSeeds(alarm.RoleGlobal, m.cfg.Globals())
	m.collector.Round(asking, whole)
	if ctx.Err() != nil {
		return // the router is stopping
	}
	if starved() {
		m.starvedAt = time.Now()
	}
	view := m.collector.Judge(time.Since(m.starvedAt) < doubtFor)
	m.cfg.OnView(view)
	for _, r := range view.Regions {
		m.cfg.Directory.SetVacant(fleet.Region(r.Name), r.Vacant)
	}
	f := overview.Summarize(view, m.cfg.Address())
	for i := range f.Regions { // otherwise a region that is down would block the list of Prometheus targets forever
		f.Regions[i].MembersComplete = f.Regions[i].MembersComplete || time.Since(m.startedAt) > maxListWait
	}
	m.roster.wake()
	m.publish(f, begun, whole)
}

// publish makes f the current snapshot and wakes all users that wait for it.
func (m *Monitor) publish(f *overview.Fleet, begun time.Time, every bool) {
	m.mu.Lock()
	before := m.snapshot
	number := uint64(1)
	if before != nil {
		number = before.Number + 1
	}
	m.snapshot = overview.NewSnapshot(f, number, begun)
	m.snapshot.AllNodes = every
	close(m.updated)
	m.updated = make(chan struct{})
	m.mu.Unlock()
	m.cfg.Changes.Observe(f)
}
