// Package clock compares a node's clock with the clocks of its peers and raises an
// alarm if they differ. Nothing stops because of a wrong clock: it only affects which
// of two concurrent writes to a shared row wins.
//
// A quick answer of a peer gives a more precise comparison than a slow one. A minority
// of wrong clocks does not cause an alarm; see [drift.Judge].
package clock

import (
	"context"
	"fmt"
	"log/slog"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/region/internal/nodes/clock/drift"
)

const (
	roundInterval = 5 * time.Second       // between two rounds
	maxQuietTime  = time.Minute           // the longest pause between two questions to peers, while all clocks agree and this one does not jump
	quickPeers    = 3                     // number of random peers that are asked while all clocks agree
	maxJump       = 50 * time.Millisecond // a larger difference to the elapsed time is more than a small correction
)

// Config configures a Monitor. All fields except Metrics are required.
type Config struct {
	Now     func() time.Time                                    // this node's wall clock
	Ask     func(ctx context.Context, most int) []drift.Reading // asks up to `most` random peers for their time, or all if most is 0
	Logger  *slog.Logger
	Metrics prometheus.Registerer // nil leaves metrics unregistered
}

// Monitor compares one node's clock with those of its peers. Safe for concurrent use.
type Monitor struct {
	cfg     Config
	metrics *metrics
	verdict atomic.Pointer[drift.Verdict] // result of the last round; nil before the first

	// Owned by Run.
	roundAt     time.Time // when peers were last asked
	wallAtRound time.Time // this node's wall clock at that time
}

// New returns a monitor. Call Run to start it.
func New(cfg Config) *Monitor { return &Monitor{cfg: cfg, metrics: newMetrics(cfg.Metrics)} }

// Run checks the clock at once and then every roundInterval until ctx ends. While all
// clocks agree it asks peers only once per maxQuietTime, or when this clock jumps.
func (m *Monitor) Run(ctx context.Context) error {
	tick := time.NewTicker(roundInterval)
	defer tick.Stop()
	for {
		if !m.steady() {
			m.round(ctx)
		}
		select {
		case <-ctx.Done():
			return nil
		case <-tick.C:
		}
	}
}

// steady reports whether peers were asked recently, all clocks agreed, and this clock
// has advanced by the elapsed time since.
func (m *Monitor) steady() bool {
	last, since := m.verdict.Load(), time.Since(m.roundAt)
	return last != nil && last.AgreesWithAll && since < maxQuietTime &&
		(m.cfg.Now().Round(0).Sub(m.wallAtRound)-since).Abs() < maxJump
}

func (m *Monitor) round(ctx context.Context) {
	m.roundAt, m.wallAtRound = time.Now(), m.cfg.Now().Round(0)
	v := m.judge(ctx)
	if ctx.Err() != nil {
		return
	}
	m.setVerdict(v)
	m.metrics.apart.Set(v.Difference().Seconds())
}

// judge compares this clock with those of a few random peers if all clocks agreed
// before. If these differ now, or there was a difference before, it asks all peers. In
// a large region, asking all peers every time would be most of the work of an idle
// node.
func (m *Monitor) judge(ctx context.Context) drift.Verdict {
	if last := m.verdict.Load(); last != nil && last.AgreesWithAll {
		if v := drift.Judge(m.cfg.Ask(ctx, quickPeers)); v.AgreesWithAll {
			return v
		}
	}
	return drift.Judge(m.cfg.Ask(ctx, 0))
}

// setVerdict stores a verdict and logs when clocks begin or cease to agree.
func (m *Monitor) setVerdict(v drift.Verdict) {
	last := m.verdict.Swap(&v)
	if last == nil {
		last = &drift.Verdict{Agrees: true}
	}
	switch {
	case last.Agrees == v.Agrees:
	case v.Agrees:
		m.cfg.Logger.Info("this host's clock agrees with its peers again", "peers", v.Peers)
	default:
		m.cfg.Logger.Error("this host's clock differs from the clocks of its peers", "median", v.Difference(), "peers", v.Peers)
	}
}

// describeOffset tells how far this clock is behind or ahead of the median.
func describeOffset(apart time.Duration) string {
	if apart > 0 {
		return fmt.Sprintf("%v behind", apart.Round(time.Millisecond))
	}
	return fmt.Sprintf("%v ahead of", -apart.Round(time.Millisecond))
}

// Offset returns how far the median of the peers' clocks is ahead of this one; zero
// while they may agree.
func (m *Monitor) Offset() time.Duration {
	if v := m.verdict.Load(); v != nil {
		return v.Difference()
	}
	return 0
}

// Alarms returns the alarm for a wrong clock.
func (m *Monitor) Alarms() (out alarm.Findings) {
	v := m.verdict.Load()
	if v == nil || v.Agrees {
		return nil
	}
	cause := alarm.ClockWrong
	if v.Peers < drift.MinPeers {
		cause = alarm.ClocksDiffer
	}
	out.Raise(cause, alarm.Args{"offset": describeOffset(v.Difference()), "peers": strconv.Itoa(v.Peers)})
	return out
}
