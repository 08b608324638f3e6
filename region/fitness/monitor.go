//go:build ignore

package region

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/firebreak-dev/firebreak/internal/engine/mesh"
	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/host/backoff"
	clusterv1 "github.com/firebreak-dev/firebreak/proto/firebreak/cluster/v1"
	"github.com/firebreak-dev/firebreak/region/fitness"
	"github.com/firebreak-dev/firebreak/region/watch"
)

// These constants pace the rounds in which a node catches up with its peers. Gateways
// confirm their reports every two seconds, so they run rounds more often. A full round
// asks every known node. In a large region that would be most of the work of an idle
// node, so other nodes ask a single peer in most rounds.
const (
	firstRoundInterval   = 250 * time.Millisecond // until the node is fit for the first time
	gatewayRoundInterval = time.Second
	nodeRoundInterval    = 5 * time.Second
	fullRoundInterval    = time.Minute     // longest time between two full rounds, at least
	fullRoundPerPeer     = time.Second     // the same, per known node
	askTimeout           = 2 * time.Second // limit for the answers of one round
	catchUpTimeout       = 3 * time.Second // limit for receiving what the answers list
	maxMissedRounds      = 4               // a node stays fit for this many rounds without success
	missingNodeGrace     = time.Minute     // after a start, before missing nodes raise an alarm
)

// fitnessMonitor decides in rounds whether this node may speak for its region. It is
// called "fit" while it may.
type fitnessMonitor struct {
	n              *Node
	knownNodes     func(context.Context) ([]record.Node, error) // all except this one
	catchUpWith    func(context.Context, []record.Node) (catchUpResult, error)
	isLastNode     func(context.Context) (bool, error)
	connectedCount func() int
	// unsettledReason returns why the region may not speak yet after a reseed; empty if
	// it may.
	unsettledReason func(ctx context.Context, known int) string

	roundWanted     chan struct{}   // capacity 1; requests a full round now
	roundEnded      watch.Broadcast // fired after each round
	coverageChanged watch.Broadcast // fired when the coverage of answers may have changed

	mu         sync.Mutex
	everFit    bool        // was fit at least once since its start
	lastRound  round       // the last full round that ended
	fitAt      time.Time   // start of the last full round that found the node fit
	lastGoodAt time.Time   // start of the last round of any kind that found the node fit
	fitPeers   []mesh.Peer // live peers that reported in the last round that they are fit
}

// round is the outcome of one attempt to catch up with every known node.
type round struct {
	began           time.Time
	known           int // number of known nodes except this one
	verdict         fitness.Verdict
	withheld        int  // withheld records of any table
	onlyUnreachable bool // the node would be fit if more nodes answered
}

func newFitnessMonitor(n *Node) *fitnessMonitor {
	return &fitnessMonitor{n: n, knownNodes: n.knownNodes, catchUpWith: n.catchUpWith, isLastNode: n.isLastNode, unsettledReason: n.reseeds.unsettledReason, connectedCount: func() int { return n.members.connectedCount() }, roundWanted: make(chan struct{}, 1), lastRound: round{verdict: fitness.Verdict{Reason: "not yet caught up since its start"}}}
}

// run waits until the index is loaded, and then runs rounds until ctx ends.
func (f *fitnessMonitor) run(ctx context.Context) error {
	select {
	case <-f.n.hub.Ready():
	case <-ctx.Done():
		return nil
	}
	return f.runRounds(ctx)
}

// runRounds runs rounds until ctx ends. It repeats a failed round after
// firstRoundInterval.
func (f *fitnessMonitor) runRounds(ctx context.Context) error {
	whole := true
	for {
		if err := f.catchUp(ctx, whole); err != nil && ctx.Err() == nil {
			f.n.log.Warn("could not judge fitness", "err", err)
			if backoff.Wait(ctx, firstRoundInterval) != nil {
				return nil
			}
			continue
		}
		pause := time.NewTimer(f.nextPeriod())
		select {
		case <-ctx.Done():
			pause.Stop()
			return nil
		case <-f.roundWanted:
			whole = true
		case <-pause.C:
			whole = false
		}
		pause.Stop()
	}
}

// nextPeriod returns the pause before the next round.
func (f *fitnessMonitor) nextPeriod() time.Duration {
	f.mu.Lock()
	ever, good := f.everFit, f.lastRound.verdict.Fit
	f.mu.Unlock()
	switch {
	case !ever:
		return firstRoundInterval
	case good && !f.n.cfg.Gateway:
		return 2 * f.basePeriod()
	}
	return f.basePeriod()
}

// basePeriod returns the pause between rounds once the node was fit. Nodes that are no
// gateways pause twice as long while they are fit.
func (f *fitnessMonitor) basePeriod() time.Duration {
	if f.n.cfg.Gateway {
		return gatewayRoundInterval
	}
	return nodeRoundInterval
}

// catchUp asks a single peer if that suffices and a full round was not requested;
// otherwise it runs a full round.
func (f *fitnessMonitor) catchUp(ctx context.Context, whole bool) error {
	if !whole {
		if same, err := f.checkOnePeer(ctx); same || err != nil {
			return err
		}
	}
	return f.fullRound(ctx)
}

// checkOnePeer asks one random peer whether anything has changed since the last full
// round. It returns false if a full round is needed. That is the case if something has
// changed, if the last full round was too long ago or found the node unfit, and always for
// gateways; also if half of the known nodes or more are disconnected, so that a node in a
// cut-off minority does not stay fit.
func (f *fitnessMonitor) checkOnePeer(ctx context.Context) (same bool, err error) {
	began := time.Now()
	f.mu.Lock()
	last := f.lastRound
	f.mu.Unlock()
	long := max(fullRoundInterval, time.Duration(last.known)*fullRoundPerPeer)
	if f.n.cfg.Gateway || !last.verdict.Fit || !f.isFit() || began.Sub(last.began) >= long || 2*f.connectedCount() <= last.known {
		return false, nil
	}
	known, err := f.knownNodes(ctx)
	if err != nil {
		return false, err
	}
	rand.Shuffle(len(known), func(i, j int) { known[i], known[j] = known[j], known[i] })
	known = known[:min(1, len(known))]
	m, err := f.catchUpWith(ctx, known)
	if err != nil {
		return false, err
	}
	for _, n := range known {
		if a := m.answers[n]; !a.CaughtUp || !a.Fit {
			return false, nil
		}
	}
	if m.withheldClaims > 0 || m.withheld != last.withheld {
		return false, nil
	}
	f.mu.Lock()
	f.lastGoodAt = began
	f.mu.Unlock()
	return true, nil
}

// fullRound asks every known node.
func (f *fitnessMonitor) fullRound(ctx context.Context) error {
	r := round{began: time.Now()}
	known, err := f.knownNodes(ctx)
	if err != nil {
		return err
	}
	m, err := f.catchUpWith(ctx, known)
	if err != nil {
		return err
	}
	r.known, r.withheld = len(known), m.withheld
	judged := fitness.Round{Known: known, Answers: m.answers, Seedless: len(f.n.cfg.Seeds) == 0, Withheld: m.withheldClaims}
	if len(known) == 0 && !judged.Seedless {
		if judged.LastNode, err = f.isLastNode(ctx); err != nil {
			return err
		}
	}
	r.verdict = fitness.Judge(judged)
	if r.verdict.Fit || r.verdict.Missing != "" {
		why := f.unsettledReason(ctx, len(known))
		if r.onlyUnreachable = !r.verdict.Fit && why == ""; r.verdict.Fit && why != "" {
			r.verdict = fitness.Verdict{Reason: why}
		}
	}
	f.recordRound(r, m.fitPeers)
	return nil
}

// recordRound stores the outcome of a full round and notifies those who wait for it.
func (f *fitnessMonitor) recordRound(r round, fitPeers []mesh.Peer) {
	f.mu.Lock()
	changed := f.lastRound.verdict != r.verdict || f.lastRound.withheld != r.withheld
	first := r.verdict.Fit && !f.everFit
	f.lastRound, f.fitPeers = r, fitPeers
	if r.verdict.Fit {
		f.everFit, f.fitAt, f.lastGoodAt = true, r.began, r.began
	}
	f.mu.Unlock()
	f.roundEnded.Fire()
	if changed {
		f.coverageChanged.Fire()
	}
	outcome := "unfit"
	if r.verdict.Fit {
		outcome = "fit"
	}
	f.n.metrics.rounds.WithLabelValues(outcome).Inc()
	f.n.metrics.fit.Set(0)
	if f.isFit() {
		f.n.metrics.fit.Set(1)
	}
	if first {
		f.n.log.Info("fit: caught up with the region since the start")
	}
}

// withheldCount returns how many withheld records the last full round found.
func (f *fitnessMonitor) withheldCount() int {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.lastRound.withheld
}

// fitSinceStart reports whether this node has been fit at least once since its start.
// Peers ask for it.
func (f *fitnessMonitor) fitSinceStart() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.everFit
}

// isFit reports whether this node may speak for its region now.
func (f *fitnessMonitor) isFit() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.everFit && time.Since(f.lastGoodAt) <= maxMissedRounds*f.basePeriod()+askTimeout && !f.n.schemaFiles.notReadYet()
}

// isAlone reports whether this node was fit since its start and is unfit now only
// because too many nodes do not answer. They may be dead or cut off: this node cannot
// tell. It still has everything that the region had replicated before.
func (f *fitnessMonitor) isAlone() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.everFit && f.lastRound.onlyUnreachable && time.Since(f.lastRound.began) <= maxMissedRounds*f.basePeriod()+askTimeout && !f.n.schemaFiles.notReadYet()
}

// unfitReason returns why the node is not fit; empty if it is.
func (f *fitnessMonitor) unfitReason() string {
	if f.isFit() {
		return ""
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	switch {
	case f.lastRound.verdict.Reason != "":
		return f.lastRound.verdict.Reason
	case f.n.schemaFiles.notReadYet():
		return waitingForSchema
	}
	return "the last rounds of catching up did not end"
}

// missingNode names a node without which this one has not become fit within
// missingNodeGrace after its start; empty if there is none.
func (f *fitnessMonitor) missingNode() string {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.everFit || time.Since(f.n.started)+f.n.cfg.AlarmsEarlier < missingNodeGrace {
		return ""
	}
	return f.lastRound.verdict.Missing
}

// waitFit waits for a round that began after the call. It returns an error if that
// round found the node unfit.
func (f *fitnessMonitor) waitFit(ctx context.Context) error {
	last, err := f.nextRound(ctx)
	if err == nil && !last.verdict.Fit {
		return fmt.Errorf("not fit: %s", last.verdict.Reason)
	}
	return err
}

// waitFitOrAlone is like waitFit, but accepts a node for which isAlone holds.
func (f *fitnessMonitor) waitFitOrAlone(ctx context.Context) error {
	last, err := f.nextRound(ctx)
	if err == nil && !last.verdict.Fit && !f.isAlone() {
		return fmt.Errorf("not fit: %s", last.verdict.Reason)
	}
	return err
}

// nextRound waits for a full round that began after the call.
func (f *fitnessMonitor) nextRound(ctx context.Context) (round, error) {
	called := time.Now()
	for {
		done := f.roundEnded.Wait()
		f.mu.Lock()
		last := f.lastRound
		f.mu.Unlock()
		if !last.began.Before(called) {
			return last, nil
		}
		select {
		case f.roundWanted <- struct{}{}:
		default:
		}
		select {
		case <-done:
		case <-ctx.Done():
			return round{}, ctx.Err()
		}
	}
}

// waitJoined waits until this node has caught up with its region. If it meets no other
// node within meetSeedsTimeout, it waits no longer: then it is the first node of its
// region, or cut off.
func (f *fitnessMonitor) waitJoined(ctx context.Context) error {
	for began := time.Now(); f.waitFit(ctx) != nil; {
		f.mu.Lock()
		alone := f.lastRound.known == 0
		f.mu.Unlock()
		if alone && time.Since(began) >= meetSeedsTimeout {
			break
		}
		if err := backoff.Wait(ctx, firstRoundInterval); err != nil {
			return err
		}
	}
	return ctx.Err()
}

// FitNow waits for a round of catching up that begins after the call. It returns nil if
// this node may speak for its region then, otherwise an error with the reason.
func (n *Node) FitNow(ctx context.Context) error { return n.fitness.waitFit(ctx) }

// Coverage tells how current this node's answers are. They are live as of the start of
// the last good round while the node is fit, and stale with an age otherwise.
func (n *Node) Coverage() *clusterv1.Coverage {
	fitNow := n.fitness.isFit()
	n.fitness.mu.Lock()
	at, last := n.fitness.fitAt, n.fitness.lastRound
	n.fitness.mu.Unlock()
	out := &clusterv1.Coverage{Region: string(n.cfg.Region), Withheld: uint64(last.withheld)}
	if fitNow {
		out.State, out.AsOfUnixMs = clusterv1.CoverageState_COVERAGE_STATE_LIVE, at.UnixMilli()
		return out
	}
	if at.IsZero() {
		at = n.probes.lastKnownCurrent()
	}
	out.State, out.AgeMs, out.Detail = clusterv1.CoverageState_COVERAGE_STATE_STALE, max(time.Since(at).Milliseconds(), 0), last.verdict.Reason
	return out
}
