package readiness

import (
	"context"
	"math/rand/v2"
	"time"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
)

// round is the outcome of one attempt to catch up with every known node.
type round struct {
	began           time.Time
	oldest, newest  time.Time // when it asked for the first and the last of its answers
	known           int       // number of known nodes except this one
	verdict         Verdict
	withheld        int  // withheld records of any table
	minority        bool // too few nodes were connected, so it asked none
	onlyUnreachable bool // the node would be ready if more nodes answered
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

// askAtOnce asks nodes that include all other gateways, and stores which of those are ready.
func (m *Monitor) askAtOnce(ctx context.Context, nodes []record.Node) (Progress, error) {
	found, err := m.cfg.Source.CatchUp(ctx, nodes)
	if err == nil {
		m.mu.Lock()
		m.readyGateways = found.readyGateways
		m.mu.Unlock()
	}
	return found, err
}

// checkOnePeer asks one random peer whether anything has changed since the last full
// round. It returns false if a full round is needed. That is the case if something has
// changed, or if the last full round was too long ago or found the node unready; also if half
// of the known nodes or more are disconnected, so that a node in a cut-off minority does not
// stay ready.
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
	connected := m.connected(known)
	r.minority = 2*(len(connected)+1) <= len(known)+1
	if r.minority {
		connected = nil // their answers could not make it ready
	}
	found, r.newest, err = m.askInBatches(ctx, known, connected)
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
	judged := Round{Known: known, Answers: found.answers, Seedless: m.cfg.Seedless, Reseeded: m.cfg.Reseeded && !m.FitSinceStart(), Withheld: found.withheldClaims}
	if m.cfg.Newcomer.Is() && judged.HasMetRegion() {
		m.cfg.Newcomer.End()
	}
	judged.Newcomer = m.cfg.Newcomer.Is()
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
	first := r.verdict.Fit && !m.everReady
	m.lastRound = r
	if r.verdict.Fit {
		m.everReady, m.readyAt, m.lastGoodAt = true, r.oldest, r.newest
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
	m.readyGauge.Set(0)
	if m.IsFit() {
		m.readyGauge.Set(1)
	}
	if first {
		m.cfg.Logger.Info("caught up with the region after starting")
	}
}
