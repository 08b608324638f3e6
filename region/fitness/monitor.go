package fitness

import (
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/host/backoff"
	"github.com/firebreak-dev/firebreak/internal/host/wakeup"
	clusterv1 "github.com/firebreak-dev/firebreak/proto/firebreak/cluster/v1"
	"github.com/firebreak-dev/firebreak/region/peer"
	"github.com/firebreak-dev/firebreak/region/watch"
)

// These constants pace the rounds in which a node catches up with its peers. Gateways
// confirm their reports every two seconds, so they run rounds more often. A full round
// asks most known nodes. That would be most of the work of an idle region, so most rounds
// ask a single peer. Only the gateways of a small region always run full rounds.
const (
	firstRoundInterval   = 250 * time.Millisecond // until the node is fit for the first time
	firstRoundPerPeer    = 15 * time.Millisecond  // the same, per known node
	gatewayRoundInterval = time.Second
	nodeRoundInterval    = 5 * time.Second
	fullRoundInterval    = time.Minute     // longest time between two full rounds, at least
	fullRoundPerPeer     = time.Second     // the same, per known node
	catchUpTimeout       = 3 * time.Second // limit for receiving what the answers list
	maxMissedRounds      = 4               // a node stays fit for this many rounds without success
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
	Started       time.Time     // when this node started
	AlarmsEarlier time.Duration // shortens missingNodeGrace, for tests
	Source        Source
	Connected     func(record.Node) bool // reports whether a peer can be asked
	Slowdown      func() int             // returns by how many times an overloaded node slows work that can wait
	// Unsettled returns why the region may not speak yet after a reseed; empty if it may.
	Unsettled func(ctx context.Context, known int) string
	// SchemaPending returns an error until the schema files were read. It must not block:
	// the monitor calls it under its lock.
	SchemaPending func() error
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
	fitGauge    prometheus.Gauge
	rounds      *prometheus.CounterVec
	roundWanted chan struct{} // capacity 1; requests a full round now

	gateway    atomic.Bool
	roundEnded watch.Broadcast // fired after each full round
	tally      tally           // owned by Run

	// Only Run writes these. fitAt <= lastGoodAt, and both are zero until everFit.
	mu          sync.Mutex
	everFit     bool          // was fit at least once since its start
	lastRound   round         // the last full round that ended
	fitAt       time.Time     // age of the oldest answer in the last full round that found the node fit
	lastGoodAt  time.Time     // when the node last asked, in a round of any kind that found it fit
	fitGateways []record.Node // the other live gateways that were fit when they were last asked
}

// round is the outcome of one attempt to catch up with every known node.
type round struct {
	began           time.Time
	oldest, newest  time.Time // when it asked for the first and the last of its answers
	known           int       // number of known nodes except this one
	verdict         Verdict
	withheld        int  // withheld records of any table
	onlyUnreachable bool // the node would be fit if more nodes answered
}

// New returns a monitor. Call Run to start it.
func New(cfg Config) *Monitor {
	m := &Monitor{
		cfg: cfg,
		fitGauge: promauto.With(cfg.Metrics).NewGauge(prometheus.GaugeOpts{
			Name: "firebreak_region_fit",
			Help: "1 while this node may speak for its region.",
		}),
		rounds: promauto.With(cfg.Metrics).NewCounterVec(prometheus.CounterOpts{
			Name: "firebreak_region_catchup_rounds_total",
			Help: "Rounds of catching up with every known node, by outcome.",
		}, []string{"outcome"}),
		roundWanted: make(chan struct{}, 1),
		lastRound:   round{verdict: Verdict{Reason: "not yet caught up since its start"}},
	}
	m.gateway.Store(cfg.Gateway)
	return m
}

// SetGateway makes the monitor run the frequent rounds of a gateway. Their outcome counts for a
// shorter time, so call it soon after a round.
func (m *Monitor) SetGateway() {
	m.gateway.Store(true)
	wakeup.Send(m.roundWanted)
}

// Run runs rounds until ctx ends. It repeats a failed round after firstRoundInterval.
// Call it once the index is loaded.
func (m *Monitor) Run(ctx context.Context) error {
	requested := false
	for {
		if err := m.catchUp(ctx, requested); err != nil && ctx.Err() == nil {
			m.cfg.Logger.Warn("could not judge fitness", "err", err)
			if backoff.Wait(ctx, firstRoundInterval) != nil {
				return nil
			}
			continue
		}
		pause := time.NewTimer(m.nextPeriod())
		select {
		case <-ctx.Done():
			pause.Stop()
			return nil
		case <-m.roundWanted:
			requested = true
		case <-pause.C:
			requested = false
		}
		pause.Stop()
	}
}

// nextPeriod returns the pause before the next round.
func (m *Monitor) nextPeriod() time.Duration {
	m.mu.Lock()
	ever, last := m.everFit, m.lastRound
	m.mu.Unlock()
	switch {
	case !ever:
		return max(firstRoundInterval, time.Duration(last.known*m.cfg.Slowdown())*firstRoundPerPeer)
	case last.verdict.Fit && !m.gateway.Load():
		return 2 * m.basePeriod()
	}
	return m.basePeriod()
}

// basePeriod returns the pause between rounds once the node was fit. Nodes that are no
// gateways pause twice as long while they are fit.
func (m *Monitor) basePeriod() time.Duration {
	if m.gateway.Load() {
		return gatewayRoundInterval
	}
	return nodeRoundInterval
}

// catchUp asks a single peer if that suffices and a full round was not requested;
// otherwise it runs a full round.
func (m *Monitor) catchUp(ctx context.Context, requested bool) error {
	began := time.Now()
	known, err := m.cfg.Source.Known(ctx)
	if err != nil {
		return err
	}
	small, gateway := len(known) <= batchSize, m.gateway.Load()
	if gateway && !small {
		if _, err := m.askAtOnce(ctx, m.cfg.Source.Gateways()); err != nil {
			return err
		}
	}
	if !requested && !(gateway && small) {
		if same, err := m.checkOnePeer(ctx, known); same || err != nil {
			return err
		}
	}
	return m.fullRound(ctx, began, known, requested || small)
}

// askAtOnce asks nodes that include all other gateways, and stores which of those are fit.
func (m *Monitor) askAtOnce(ctx context.Context, nodes []record.Node) (Progress, error) {
	found, err := m.cfg.Source.CatchUp(ctx, nodes)
	if err == nil {
		m.mu.Lock()
		m.fitGateways = found.fitGateways
		m.mu.Unlock()
	}
	return found, err
}

// checkOnePeer asks one random peer whether anything has changed since the last full
// round. It returns false if a full round is needed. That is the case if something has
// changed, or if the last full round was too long ago or found the node unfit; also if half
// of the known nodes or more are disconnected, so that a node in a cut-off minority does not
// stay fit.
func (m *Monitor) checkOnePeer(ctx context.Context, known []record.Node) (same bool, err error) {
	began := time.Now()
	m.mu.Lock()
	last := m.lastRound
	m.mu.Unlock()
	if began.Sub(last.began) >= fullRoundPeriod(last.known) || !last.verdict.Fit || !m.IsFit() {
		return false, nil
	}
	connected := m.connected(known)
	if 2*len(connected) <= len(known) {
		return false, nil
	}
	peer := connected[rand.N(len(connected))]
	found, err := m.cfg.Source.CatchUp(ctx, []record.Node{peer})
	if err != nil {
		return false, err
	}
	if a := found.answers[peer]; !a.CaughtUp || !a.Fit {
		return false, nil
	}
	if found.withheldClaims > 0 || found.withheld != last.withheld {
		return false, nil
	}
	m.mu.Lock()
	m.lastGoodAt = began
	m.mu.Unlock()
	return true, nil
}

// fullRoundPeriod returns the longest time between two full rounds.
func fullRoundPeriod(known int) time.Duration {
	return max(fullRoundInterval, time.Duration(known)*fullRoundPerPeer)
}

// ask returns the answers of a full round, and sets its times.
func (m *Monitor) ask(ctx context.Context, r *round, known []record.Node, atOnce bool) (found Progress, err error) {
	if atOnce {
		m.tally, r.oldest, r.newest = tally{}, r.began, r.began
		return m.askAtOnce(ctx, known)
	}
	if m.tally.answers == nil || m.FitSinceStart() && time.Since(m.tally.began) > fullRoundPeriod(len(known)) {
		m.tally = tally{began: r.began, answers: map[record.Node]Answer{}}
	}
	r.oldest = m.tally.began
	found, r.newest, err = m.askInBatches(ctx, known)
	return found, err
}

// fullRound finds out whether this node has caught up with enough of the known nodes.
func (m *Monitor) fullRound(ctx context.Context, began time.Time, known []record.Node, atOnce bool) error {
	r := round{began: began}
	found, err := m.ask(ctx, &r, known, atOnce)
	if err != nil {
		return err
	}
	r.known, r.withheld = len(known), found.withheld
	judged := Round{Known: known, Answers: found.answers, Seedless: m.cfg.Seedless, Withheld: found.withheldClaims}
	if len(known) == 0 && !judged.Seedless {
		if judged.LastNode, err = m.cfg.Source.IsLastNode(ctx); err != nil {
			return err
		}
	}
	r.verdict = Judge(judged)
	if r.verdict.Fit || r.verdict.Missing != "" {
		why := m.cfg.Unsettled(ctx, len(known))
		r.onlyUnreachable = !r.verdict.Fit && why == ""
		if r.verdict.Fit && why != "" {
			r.verdict = Verdict{Reason: why}
		}
	}
	if r.verdict.Fit || r.verdict.Missing == "" { // more answers would not help
		m.tally = tally{}
	}
	m.recordRound(r)
	return nil
}

// recordRound stores the outcome of a full round and notifies those who wait for it.
func (m *Monitor) recordRound(r round) {
	m.mu.Lock()
	changed := m.lastRound.verdict != r.verdict || m.lastRound.withheld != r.withheld
	first := r.verdict.Fit && !m.everFit
	m.lastRound = r
	if r.verdict.Fit {
		m.everFit, m.fitAt, m.lastGoodAt = true, r.oldest, r.newest
	}
	m.mu.Unlock()
	m.roundEnded.Fire()
	if changed {
		m.cfg.OnChange()
	}
	outcome := "unfit"
	if r.verdict.Fit {
		outcome = "fit"
	}
	m.rounds.WithLabelValues(outcome).Inc()
	m.fitGauge.Set(0)
	if m.IsFit() {
		m.fitGauge.Set(1)
	}
	if first {
		m.cfg.Logger.Info("fit: caught up with the region since the start")
	}
}

// Withheld returns how many withheld records the last full round found.
func (m *Monitor) Withheld() int {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.lastRound.withheld
}

// FitSinceStart reports whether this node has been fit at least once since its start.
// Peers ask for it.
func (m *Monitor) FitSinceStart() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.everFit
}

// IsFit reports whether this node may speak for its region now.
func (m *Monitor) IsFit() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.everFit && m.holds(m.lastGoodAt)
}

// holds reports whether the outcome of a round that began at the given time still counts.
func (m *Monitor) holds(began time.Time) bool {
	return time.Since(began) <= maxMissedRounds*m.basePeriod()+peer.AskTimeout && m.cfg.SchemaPending() == nil
}

// FitGateways returns the other live gateways that are fit. Only a gateway keeps the list
// current. The caller must not modify it.
func (m *Monitor) FitGateways() []record.Node {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.fitGateways
}

// IsAlone reports whether this node was fit since its start and is unfit now only
// because too many nodes do not answer. They may be dead or cut off: this node cannot
// tell. It still has everything that the region had replicated before.
func (m *Monitor) IsAlone() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.everFit && m.lastRound.onlyUnreachable && m.holds(m.lastRound.began)
}

// UnfitReason returns why the node is not fit; empty if it is.
func (m *Monitor) UnfitReason() string {
	if m.IsFit() {
		return ""
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.lastRound.verdict.Reason != "" {
		return m.lastRound.verdict.Reason
	}
	if err := m.cfg.SchemaPending(); err != nil {
		return err.Error()
	}
	return "the last rounds of catching up did not end"
}

// MissingNode names a node without which this one has not become fit within
// missingNodeGrace after its start; empty if there is none.
func (m *Monitor) MissingNode() string {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.everFit || time.Since(m.cfg.Started)+m.cfg.AlarmsEarlier < missingNodeGrace {
		return ""
	}
	return m.lastRound.verdict.Missing
}

// WaitFitOrAlone waits for a round that began after the call. It returns an error if that
// round found the node unfit, unless IsAlone holds.
func (m *Monitor) WaitFitOrAlone(ctx context.Context) error {
	last, err := m.nextRound(ctx)
	if err == nil && !last.verdict.Fit && !m.IsAlone() {
		return fmt.Errorf("not fit: %s", last.verdict.Reason)
	}
	return err
}

// nextRound waits for a full round that began after the call.
func (m *Monitor) nextRound(ctx context.Context) (round, error) {
	called := time.Now()
	for {
		done := m.roundEnded.Wait()
		m.mu.Lock()
		last := m.lastRound
		m.mu.Unlock()
		if !last.began.Before(called) {
			return last, nil
		}
		wakeup.Send(m.roundWanted)
		select {
		case <-done:
		case <-ctx.Done():
			return round{}, ctx.Err()
		}
	}
}

// WaitJoined waits until this node has caught up with its region. If it meets no other
// node within meetSeedsTimeout, it waits no longer: then it is the first node of its
// region, or cut off.
func (m *Monitor) WaitJoined(ctx context.Context) error {
	began := time.Now()
	for {
		done := m.roundEnded.Wait()
		m.mu.Lock()
		fit, last := m.everFit, m.lastRound
		m.mu.Unlock()
		if fit || last.known == 0 && last.began.Sub(began) >= meetSeedsTimeout {
			return ctx.Err()
		}
		select {
		case <-done:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// Coverage tells how current this node's answers are. They are live as of the start of
// the last good round while the node is fit, and stale with an age otherwise.
func (m *Monitor) Coverage() *clusterv1.Coverage {
	fitNow := m.IsFit()
	m.mu.Lock()
	at, last := m.fitAt, m.lastRound
	m.mu.Unlock()
	out := &clusterv1.Coverage{Region: string(m.cfg.Region), Withheld: uint64(last.withheld)}
	if fitNow {
		out.State, out.AsOfUnixMs = clusterv1.CoverageState_COVERAGE_STATE_LIVE, at.UnixMilli()
		return out
	}
	if at.IsZero() {
		at = m.cfg.LastKnownCurrent()
	}
	out.State = clusterv1.CoverageState_COVERAGE_STATE_STALE
	out.AgeMs, out.Detail = max(time.Since(at).Milliseconds(), 0), last.verdict.Reason
	return out
}
