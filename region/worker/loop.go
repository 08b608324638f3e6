package worker

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/firebreak-dev/firebreak/internal/host/timing/backoff"
	"github.com/firebreak-dev/firebreak/internal/host/timing/beat"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

const (
	callTimeout = 20 * time.Second // of the calls that read rows, and of each write
	maxEvents   = 1000             // handled before the next write
)

// event is something that the loop does in its own goroutine.
type event func(context.Context, *loop)

// send hands an event to the loop. It returns false if ctx ends first.
func send(ctx context.Context, events chan<- event, e event) bool {
	select {
	case events <- e:
		return true
	case <-ctx.Done():
		return false
	}
}

// waiter is a call of Sync.
type waiter struct {
	sync uint64 // its number
	done chan struct{}
	err  func() error // of the caller's context
}

// loopStatus is what other goroutines may know of the loop.
type loopStatus struct {
	unready  error
	problems []Problem
	notes    []*regionv1.SourceNote
	current  bool     // a shared source answers, and its list is written
	awaited  []string // see Daemon.Awaited
}

// loop owns the daemon's state. After each batch of events it brings the node up to date.
type loop struct {
	cfg     Config
	events  chan event
	results chan result
	changed func() // has the sources listed again
	metrics *metrics
	status  atomic.Pointer[loopStatus]

	// Owned by run.
	node    node
	host    *host
	checks  checks
	tasks   sync.WaitGroup // checks, and calls of Source.Stop
	waiters []waiter
	awake   time.Time // when the loop last ran
	beaten  time.Time // when it last sent a heartbeat
	thawed  time.Time // when it last ran after a pause of over sourceTimeout

	boot     string // of the host, as the node last said
	offline  error  // why the node has not accepted this daemon; nil if it has
	failure  error  // of the last attempt to write on this connection
	stale    bool   // the node's rows must be read before the next write
	asked    bool   // the node waits for a full list
	reported bool   // the node has the present problems
}

func newLoop(cfg Config, events chan event, changed func()) *loop {
	l := &loop{
		cfg: cfg, events: events, results: make(chan result), changed: changed, metrics: newMetrics(cfg.Metrics),
		host: newHost(cfg.Sources), checks: newChecks(), offline: errors.New("the node has not answered yet"),
	}
	l.status.Store(&loopStatus{unready: l.offline, awaited: l.host.awaited()})
	return l
}

func (l *loop) run(ctx context.Context, n node) error {
	defer l.tasks.Wait()
	l.node = n
	l.host.meanwhile = func() { l.writeFailures(ctx) }
	pauses := backoff.New(backoff.Config{Max: 3 * time.Second}, rand.Uint64())
	compare := time.Tick(l.cfg.Compare)
	var retry, due <-chan time.Time // retry is nil unless the loop pauses after a failure
	beats := l.nextBeat()
	for {
		select {
		case e := <-l.events:
			e(ctx, l)
			l.drain(ctx)
		case r := <-l.results:
			r.apply()
			l.drain(ctx)
		case <-beats:
			l.noticeHang()
			l.beat(ctx)
			l.noticeHang()
			beats = l.nextBeat()
			continue
		case <-compare:
			l.compareRows(ctx)
		case <-retry:
			retry = nil
		case <-due:
			l.drain(ctx)
		case <-ctx.Done():
			return nil
		}
		l.noticeHang()
		if l.host.trustListsAgain(time.Now()) {
			l.changed()
		}
		if l.failure == nil { // the last attempt has succeeded, or its connection has ended
			retry = nil
			pauses.Reset()
		}
		if l.offline == nil && retry == nil {
			if l.failure = l.update(ctx); l.failure != nil {
				l.stale, retry = true, time.After(pauses.Next())
			} else if !l.host.hasBacklog() {
				l.stopSuperseded(ctx)
			}
		}
		if ctx.Err() != nil {
			return nil
		}
		if l.offline != nil || l.failure != nil { // a port that closes now may be open again when the node is back
			l.host.weighDoubts(time.Now())
		}
		l.checks.follow(ctx, l)
		l.publishStatus()
		if due = nil; l.host.waits() {
			due = time.After(time.Second)
		}
		if l.host.hasBacklog() && l.offline == nil && l.failure == nil {
			due = time.After(0)
		}
	}
}

func (l *loop) nextBeat() <-chan time.Time {
	if !l.cfg.verifies() {
		return nil
	}
	return beat.Next(heartbeat)
}

// noticeHang has the rows read again after heartbeats were missed. The node may have withdrawn
// machines meanwhile, and the next result of a check would publish them again.
func (l *loop) noticeHang() {
	l.stale = l.stale || l.cfg.verifies() && time.Since(l.awake) > 2*heartbeat
	if !l.awake.IsZero() && time.Since(l.awake) > sourceTimeout {
		l.thawed = time.Now()
	}
	l.awake = time.Now()
}

// beat tells the node that the daemon does not hang.
func (l *loop) beat(ctx context.Context) {
	l.beaten = time.Now()
	if l.offline == nil {
		ctx, cancel := context.WithTimeout(ctx, callTimeout)
		defer cancel()
		_ = l.report(ctx) // the next beat repeats it
	}
}

// beatIfDue keeps a write of many batches from looking like a hang.
func (l *loop) beatIfDue(ctx context.Context) {
	if l.cfg.shares() && time.Since(l.beaten) >= heartbeat {
		l.noticeHang()
		l.beat(ctx)
	}
}

// report tells the node the status. A process that was frozen is not current until its source has had
// the time to fail. Otherwise its old list could replace a newer one during an outage of the source.
func (l *loop) report(ctx context.Context) error {
	s := l.status.Load()
	request := &regionv1.ReportProblemsRequest{Notes: s.notes, SharedSourceCurrent: s.current && time.Since(l.thawed) > sourceTimeout}
	for _, p := range s.problems {
		request.Problems = append(request.Problems, &regionv1.Problem{
			Kind: problemKinds[p.Kind], Source: p.Source, Detail: p.Detail,
			Machines: p.Machines[:min(len(p.Machines), maxIDs)],
		})
	}
	if _, err := l.node.ReportProblems(ctx, request); err != nil {
		return fmt.Errorf("report problems: %w", err)
	}
	return nil
}

// drain handles the events that are waiting, so that they share one write.
func (l *loop) drain(ctx context.Context) {
	for range maxEvents {
		select {
		case e := <-l.events:
			e(ctx, l)
		case r := <-l.results:
			r.apply()
		default:
			return
		}
	}
}

// instructed follows an instruction. The first one of a stream always asks for the list.
func (l *loop) instructed(in *regionv1.InstructionsResponse) {
	if s := in.GetSuperseded(); s != nil {
		l.host.supersede(s, time.Now())
	} else if in.GetList() != nil {
		l.offline, l.stale, l.asked, l.reported = nil, true, true, false
		l.boot = in.GetList().GetBoot()
	}
}

// disconnected also forgets the last failure, because the node may restart without its cause.
func (l *loop) disconnected(why error) {
	l.offline = why
	l.failure = nil
}

// update makes the node's rows equal to the machines, as far as the limit on writes allows. If that
// takes many writes, it leaves a backlog for the next call.
func (l *loop) update(ctx context.Context) error {
	if err := l.refresh(ctx); err != nil {
		return err
	}
	if err := l.readOrigins(ctx); err != nil {
		return err
	}
	merged := l.host.advance(time.Now())
	if err := l.write(ctx, merged); err != nil || l.host.hasBacklog() {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	if l.asked && l.host.isCompared() {
		if err := l.node.confirm(ctx); err != nil {
			return err
		}
		l.asked = false
	}
	l.failure = nil
	l.publishStatus()
	if !l.reported {
		if err := l.report(ctx); err != nil {
			return err
		}
		l.reported = true
	}
	sync := l.host.listedUpTo()
	l.waiters = slices.DeleteFunc(l.waiters, func(w waiter) bool {
		if w.sync <= sync {
			close(w.done)
		}
		return w.sync <= sync
	})
	return nil
}

// refresh reads the node's rows if they may differ from what the daemon knows.
func (l *loop) refresh(ctx context.Context) error {
	if !l.stale {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	if l.asked { // the node may have restarted, with another address
		at, err := l.node.place(ctx)
		if err != nil {
			return err
		}
		at.address = cmp.Or(l.cfg.Address, at.address)
		at.boot = l.boot
		l.host.setPlace(at)
	}
	rows, err := l.node.rows(ctx, l.host.place.worker)
	if err != nil {
		return err
	}
	if l.host.setRows(rows, l.asked) {
		l.host.distrustLists(time.Now())
		l.changed()
	}
	l.stale = false
	return nil
}

// publishStatus updates what Ready, Problems and the metrics show, and logs what is new.
func (l *loop) publishStatus() {
	now := &loopStatus{unready: cmp.Or(l.offline, l.failure), problems: l.host.problems(), notes: l.host.notes(), awaited: l.host.awaited()}
	if l.cfg.Problems != nil {
		now.problems = slices.Concat(l.cfg.Problems(), now.problems)
		now.problems = now.problems[:min(len(now.problems), maxProblems)]
	}
	now.current = now.unready == nil && l.host.isCurrent() && (!l.host.hasBacklog() || l.status.Load().current)
	was := l.status.Swap(now)
	l.reported = l.reported && now.current == was.current && slices.EqualFunc(now.notes, was.notes, sameNote)
	switch {
	case now.unready == nil && was.unready != nil:
		l.cfg.Logger.Info("connected to the node", "region", l.host.place.region, "node", l.host.place.worker)
	case now.unready != nil && (was.unready == nil || was.unready.Error() != now.unready.Error()):
		l.cfg.Logger.Warn("cannot write to the node; trying again", "err", now.unready)
	}
	if !slices.EqualFunc(was.problems, now.problems, Problem.equal) {
		l.reported = false
		logProblems(l.cfg.Logger, was.problems, now.problems)
	}
	l.metrics.show(l.host)
	l.waiters = slices.DeleteFunc(l.waiters, func(w waiter) bool { return w.err() != nil })
}
