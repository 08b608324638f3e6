package router

import (
	"context"
	"sync"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/fleet/coverage"
	"github.com/firebreak-dev/firebreak/internal/host/timing/backoff"
	"github.com/firebreak-dev/firebreak/internal/host/timing/wakeup"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	"github.com/firebreak-dev/firebreak/router/monitor/health"
	"github.com/firebreak-dev/firebreak/router/monitor/history"
	"github.com/firebreak-dev/firebreak/router/monitor/overview"
)

const (
	roundEvery     = 2 * time.Second        // between two rounds while somebody uses the snapshots
	idleRoundEvery = 15 * time.Second       // between two rounds otherwise, for alerts
	minRoundPause  = 500 * time.Millisecond // between two rounds, always
	askTimeout     = 3 * time.Second        // for one answer
	roundTimeout   = 4 * time.Second        // for all answers of a round
	fullRoundEvery = 5                      // every so many rounds all region nodes are asked, in the others one gateway per region
	inUseFor       = 10 * time.Second       // after the last request for a snapshot
	maxListWait    = 2 * time.Minute        // after the start, for a region to list its nodes; then the known nodes are taken as complete
	firstRoundWait = 2 * time.Second        // after the start, for a global node to confirm the list of regions
)

// monitor keeps a current snapshot of the fleet: the status of every process. All users
// share it, so the number of users does not change how often a region is asked; without any
// user that is four times a minute. Safe for concurrent use.
type monitor struct {
	// Set by New, then constant.
	service     *service
	collector   *health.Collector
	roster      *rosterFile
	changes     *history.Log
	address     string        // host:port of this router's gRPC
	roundWanted chan struct{} // of size 1: a user waits for the next round
	startedAt   time.Time

	mu         sync.Mutex // guards the fields below
	lastUse    time.Time
	outdatedAt time.Time // snapshots of rounds that began before are no longer true
	snapshot   *overview.Snapshot
	updated    chan struct{} // closed when the next snapshot is there

	// Owned by run.
	starvedAt time.Time // the end of the last round in which this process hardly ran
}

// newMonitor returns the monitor of a router, with the roster of its previous run. ask asks a
// process at its address.
func newMonitor(s *service, changes *history.Log, ask func(context.Context, health.Target, health.Request) health.Answer) *monitor {
	l := &monitor{service: s, changes: changes, roundWanted: make(chan struct{}, 1), updated: make(chan struct{}), startedAt: time.Now()}
	var seeds []health.Target
	for _, address := range s.cfg.globals() {
		seeds = append(seeds, health.Target{Role: alarm.RoleGlobal, Address: address})
	}
	for _, address := range s.cfg.Routers {
		seeds = append(seeds, health.Target{Role: alarm.RoleRouter, Address: address})
	}
	l.collector = health.New(health.Config{Seeds: seeds, Ask: ask, Self: s.status, AskRegion: l.askRegion, OnlyApps: s.directory.exclusiveApps})
	l.roster = openRoster(s.cfg, l.collector, changes)
	return l
}

func (l *monitor) askRegion(ctx context.Context, region string, withPeers bool) (*regionv1.StatusResponse, coverage.Part) {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	a := l.service.regions.client(fleet.Region(region)).askStatus(ctx, &regionv1.StatusRequest{Nodes: withPeers}, nil)
	s, _ := a.message.(*regionv1.StatusResponse)
	return s, a.part
}

// Snapshot returns the first snapshot with a number above after, and waits for it if
// necessary. The snapshot is at most a few seconds old.
func (l *monitor) Snapshot(ctx context.Context, after uint64) (*overview.Snapshot, error) {
	recent := time.Now().Add(-roundEvery).UnixMilli()
	return l.await(ctx, func(p *overview.Snapshot) bool { return p.Fleet.AtMS > recent }, after)
}

// snapshotSince returns a snapshot for which every node was asked, in a round that began at a time
// or later.
func (l *monitor) snapshotSince(ctx context.Context, at time.Time) (*overview.Snapshot, error) {
	return l.await(ctx, func(p *overview.Snapshot) bool { return p.AllNodes && !p.At.Before(at) }, 0)
}

// await returns the first snapshot that is fresh enough and has a number above after. It asks for a
// round while the newest one is not fresh enough.
func (l *monitor) await(ctx context.Context, fresh func(*overview.Snapshot) bool, after uint64) (*overview.Snapshot, error) {
	for {
		l.mu.Lock()
		idle := time.Since(l.lastUse) >= inUseFor
		l.lastUse = time.Now()
		p, moved, outdated := l.snapshot, l.updated, l.outdatedAt
		l.mu.Unlock()
		usable := p != nil && fresh(p) && !p.At.Before(outdated)
		if usable && p.Number > after {
			return p, nil
		}
		if idle || !usable {
			wakeup.Send(l.roundWanted)
		}
		select {
		case <-moved:
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

// invalidate makes the next user wait for a new round.
func (l *monitor) invalidate() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.outdatedAt = time.Now()
}

// last returns the newest snapshot, or nil before the first one.
func (l *monitor) last() *overview.Snapshot {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.snapshot
}

// run makes one snapshot after the other until ctx ends.
func (l *monitor) run(ctx context.Context) error {
	l.awaitDirectory(ctx)
	var reports sync.WaitGroup
	defer reports.Wait()
	hurried := true
	for n := 0; ; n++ {
		begun := time.Now()
		watched := l.inUse()
		if hurried || !watched {
			n = 0 // a new user gets a full round
		}
		l.round(ctx, n%fullRoundEvery == 0)
		l.sendReports(ctx, &reports)
		pause := idleRoundEvery
		if watched {
			pause = roundEvery
		}
		var ok bool
		if hurried, ok = l.waitForRound(ctx, begun, pause); !ok {
			return nil
		}
	}
}

// awaitDirectory waits a moment for a global node, so that a router does not begin each run with
// alarms that only say that it has started.
func (l *monitor) awaitDirectory(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, firstRoundWait)
	defer cancel()
	for age, _ := l.service.directory.age(); age < 0; age, _ = l.service.directory.age() {
		if backoff.Wait(ctx, firstRoundWait/40) != nil {
			return
		}
	}
}

// waitForRound waits until the next round is due or a user wants it. ok is false if ctx has
// ended.
func (l *monitor) waitForRound(ctx context.Context, begun time.Time, pause time.Duration) (hurried, ok bool) {
	next := time.NewTimer(time.Until(begun.Add(pause)))
	defer next.Stop()
	select {
	case <-l.roundWanted:
		next.Reset(time.Until(begun.Add(minRoundPause)))
		hurried = true
	case <-next.C:
		select { // after a long round both are due
		case <-l.roundWanted:
			return true, true
		default:
			return false, true
		}
	case <-ctx.Done():
		return false, false
	}
	select {
	case <-next.C:
		return hurried, true
	case <-ctx.Done():
		return false, false
	}
}

func (l *monitor) inUse() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return time.Since(l.lastUse) < inUseFor
}

// round makes the next snapshot. If whole is set, it asks every region node.
func (l *monitor) round(ctx context.Context, whole bool) {
	begun, starved := time.Now(), measureStalls(ctx)
	defer starved()
	asking, cancel := context.WithTimeout(ctx, roundTimeout)
	defer cancel()
	l.collector.SetSeeds(alarm.RoleGlobal, l.service.cfg.globals())
	l.collector.Round(asking, whole)
	if ctx.Err() != nil {
		return // the router is stopping
	}
	if starved() {
		l.starvedAt = time.Now()
	}
	view := l.collector.Judge(time.Since(l.starvedAt) < doubtFor)
	l.service.noteMovedProxies(view)
	for _, r := range view.Regions {
		l.service.directory.setVacant(fleet.Region(r.Name), r.Vacant)
	}
	f := overview.Summarize(view, l.address)
	for i := range f.Regions { // otherwise a region that is down would block the list of Prometheus targets forever
		f.Regions[i].MembersComplete = f.Regions[i].MembersComplete || time.Since(l.startedAt) > maxListWait
	}
	l.roster.wake()
	l.publish(f, begun, whole)
}

// publish makes f the current snapshot and wakes all users that wait for it.
func (l *monitor) publish(f *overview.Fleet, begun time.Time, every bool) {
	l.mu.Lock()
	before := l.snapshot
	number := uint64(1)
	if before != nil {
		number = before.Number + 1
	}
	l.snapshot = overview.NewSnapshot(f, number, begun)
	l.snapshot.AllNodes = every
	close(l.updated)
	l.updated = make(chan struct{})
	l.mu.Unlock()
	l.changes.Observe(f)
}

// watchCoverage records when a region becomes covered or stops being covered, until ctx
// ends. It uses the directory only.
func (l *monitor) watchCoverage(ctx context.Context) error {
	covered := map[fleet.Region]bool{}
	tick := time.NewTicker(time.Second)
	defer tick.Stop()
	for {
		for _, name := range l.service.directory.names() {
			st, ok := l.service.directory.appStatus(name, "")
			if !ok {
				continue
			}
			was, known := covered[name]
			is := st.Part.State.Covered()
			if !known && !is {
				continue // not covered since the router's start: no change to record
			}
			if covered[name] = is; known && was != is {
				text := "is covered again"
				if !is {
					text = "is not covered: " + coverageText(st.Part)
				}
				l.changes.Add(history.Change{What: "region", Region: string(name), Text: text, Good: is})
			}
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			return nil
		}
	}
}

func coverageText(p coverage.Part) string {
	if p.Detail != "" {
		return p.Detail
	}
	return "none of its gateway nodes confirms that its directory entries are current"
}
