package readiness

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/host/timing/backoff"
	"github.com/firebreak-dev/firebreak/internal/host/timing/wakeup"
	"github.com/firebreak-dev/firebreak/region/watch"
)

// These constants pace the rounds in which a node catches up with its peers. Gateways
// confirm their reports every two seconds, so they run rounds more often. A full round
// asks most known nodes. That would be most of the work of an idle region, so most rounds
// ask a single peer. Only the gateways of a small region always run full rounds.
const (
	firstRoundInterval   = 250 * time.Millisecond // until the node is ready for the first time
	firstRoundPerPeer    = 15 * time.Millisecond  // the same, per known node, after a round that could ask them
	gatewayRoundInterval = time.Second
	nodeRoundInterval    = 5 * time.Second
	fullRoundInterval    = time.Minute     // longest time between two full rounds, at least
	fullRoundPerPeer     = time.Second     // the same, per known node
	catchUpTimeout       = 3 * time.Second // limit for receiving what the answers list
	maxMissedRounds      = 4               // a node stays ready for this many rounds without success
	missingNodeGrace     = time.Minute     // after a start, before missing nodes raise an alarm
)

// Source tells a Monitor about the other nodes. [Replica] implements it.
type Source interface {
	Known(ctx context.Context) ([]record.Node, error)
	Gateways() []record.Node
	CatchUp(ctx context.Context, nodes []record.Node) (Progress, error)
	IsLastNode(ctx context.Context) (bool, error)
}

// Config configures a Monitor. Source, all funcs and Logger are required.
type Config struct {
	Region        fleet.Region
	Gateway       bool
	Seedless      bool          // no seeds are configured
	Reseeded      bool          // see Round
	Newcomer      *Newcomer     // may be nil
	Started       time.Time     // when this node started
	AlarmsEarlier time.Duration // shortens missingNodeGrace, for tests
	Source        Source
	Connected     func(record.Node) bool // reports whether a peer can be asked
	Slowdown      func() int             // returns by how many times an overloaded node slows work that can wait
	// Unsettled returns why the region may not speak yet, as after a reseed; empty if it may.
	Unsettled func(ctx context.Context, known int) string
	// SchemaPending returns an error until the schema files were read. It must not block:
	// the monitor calls it under its lock.
	SchemaPending func() error
	// Lags reports whether the node lacks rows of its peers because it cannot write. Its rounds may
	// still succeed, with peers that cannot write either. It must not block, and may be nil.
	Lags func() bool
	// LastKnownCurrent returns when the rows that the node had at its start were current.
	LastKnownCurrent func() time.Time
	OnChange         func() // called when Coverage may have changed
	Logger           *slog.Logger
	Metrics          prometheus.Registerer // nil leaves metrics unregistered
}

// Monitor decides in rounds whether this node may speak for its region. Safe for
// concurrent use.
type Monitor struct {
	// Set by New, then constant.
	cfg         Config
	readyGauge  prometheus.Gauge
	rounds      *prometheus.CounterVec
	roundWanted chan struct{} // capacity 1; requests a full round now

	gateway    atomic.Bool
	roundEnded watch.Broadcast // fired after each full round
	tally      tally           // owned by Run

	// Only Run writes these. readyAt <= lastGoodAt, and both are zero until everReady.
	mu            sync.Mutex
	everReady     bool          // was ready at least once since its start
	lastRound     round         // the last full round that ended
	readyAt       time.Time     // age of the oldest answer in the last full round that found the node ready
	lastGoodAt    time.Time     // when the node last asked, in a round of any kind that found it ready
	readyGateways []record.Node // the other live gateways that were ready when they were last asked
}

// New returns a monitor. Call Run to start it.
func New(cfg Config) *Monitor {
	m := &Monitor{
		cfg: cfg,
		readyGauge: promauto.With(cfg.Metrics).NewGauge(prometheus.GaugeOpts{
			Name: "firebreak_region_fit",
			Help: "1 while this node has caught up with the writes of its region's other nodes.",
		}),
		rounds: promauto.With(cfg.Metrics).NewCounterVec(prometheus.CounterOpts{
			Name: "firebreak_region_catchup_rounds_total",
			Help: "Attempts to catch up with all known nodes of the region, by outcome.",
		}, []string{"outcome"}),
		roundWanted: make(chan struct{}, 1),
		lastRound:   round{verdict: Verdict{Reason: "the node has not caught up since it started"}},
	}
	m.gateway.Store(cfg.Gateway)
	return m
}

// SetGateway sets whether the monitor runs the frequent rounds of a gateway. Their outcome counts for a
// shorter time, so call it soon after a round.
func (m *Monitor) SetGateway(gateway bool) {
	m.gateway.Store(gateway)
	wakeup.Send(m.roundWanted)
}

// Run runs rounds until ctx ends. It repeats a failed round after firstRoundInterval.
// Call it once the index is loaded.
func (m *Monitor) Run(ctx context.Context) error {
	requested := false
	for {
		if err := m.catchUp(ctx, requested); err != nil && ctx.Err() == nil {
			m.cfg.Logger.Warn("cannot check whether this node has caught up", "err", err)
			if backoff.Wait(ctx, firstRoundInterval) != nil {
				return nil
			}
			continue
		}
		select {
		case <-ctx.Done():
			return nil
		case <-m.roundWanted:
			requested = true
		case <-time.After(m.nextPeriod()):
			requested = false
		}
	}
}

// nextPeriod returns the pause before the next round.
func (m *Monitor) nextPeriod() time.Duration {
	m.mu.Lock()
	ever, last := m.everReady, m.lastRound
	m.mu.Unlock()
	switch {
	case !ever && last.minority:
		return time.Duration(m.cfg.Slowdown()) * firstRoundInterval
	case !ever:
		return max(firstRoundInterval, time.Duration(last.known*m.cfg.Slowdown())*firstRoundPerPeer)
	case last.verdict.Fit && !m.gateway.Load():
		return 2 * m.basePeriod()
	}
	return m.basePeriod()
}

// basePeriod returns the pause between rounds once the node was ready. Nodes that are no
// gateways pause twice as long while they are ready.
func (m *Monitor) basePeriod() time.Duration {
	if m.gateway.Load() {
		return gatewayRoundInterval
	}
	return nodeRoundInterval
}
