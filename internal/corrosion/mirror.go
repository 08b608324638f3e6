package corrosion

import (
	"cmp"
	"context"
	"errors"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/firebreak-dev/firebreak/internal/host/timing/backoff"
)

const (
	// streamWait is how long the first sweep waits for the stream to begin. If it
	// begins later, a second sweep is necessary.
	streamWait = 5 * time.Second
	// stableStream is how long a stream must last to reset the wait between attempts.
	stableStream = 10 * time.Second
)

// mirror follows one table. One goroutine reads the stream and only fills the backlog. Another
// one empties the backlog and sweeps, and does all writes.
type mirror struct {
	// Set by newMirror, then constant.
	every   time.Duration
	backlog *backlog

	endStream atomic.Pointer[context.CancelCauseFunc] // of the last stream; nil before the first

	// Owned by the goroutine that sweeps and repairs.
	repairer
	allowShrink bool
	swept       bool            // a sweep has finished
	rows        int             // of the source, at the last sweep
	spared      int             // extra rows that the last sweep did not delete; if positive, the next sweep deletes none either
	kept        map[key]keptRow // by the last sweep
	lastRefused int             // number of refused rows in the last report
}

func newMirror(cfg Config, p pair) *mirror {
	p.hasher = newHasher(p)
	return &mirror{
		every: cfg.Every, backlog: newBacklog(),
		repairer: repairer{
			sender: sender{pair: p, report: cfg.Report, refused: map[key]bool{}},
			undo:   cfg.undo(), saved: map[key]digest{},
		},
	}
}

func newRetry() *backoff.Backoff {
	return backoff.New(backoff.Config{Base: 100 * time.Millisecond, Max: 5 * time.Second}, rand.Uint64())
}

// run follows the table until ctx ends. It retries after every error.
func (m *mirror) run(ctx context.Context) {
	var wg sync.WaitGroup
	defer wg.Wait()
	wg.Go(func() { m.listen(ctx) })
	defer m.reportChanges()
	timer := time.NewTimer(streamWait)
	defer timer.Stop()
	var silence silence
	retry, failing := newRetry(), error(nil)
	for {
		periodic := false
		select {
		case <-ctx.Done():
			return
		case <-timer.C:
			periodic = true
		case <-m.backlog.wake:
		}
		var err error
		if m.backlog.takeSweep() || periodic {
			err = m.sweepAndCheckStream(ctx, &silence, periodic)
			timer.Reset(m.every)
		}
		if err == nil {
			err = m.drain(ctx)
		}
		switch {
		case err != nil && ctx.Err() == nil:
			if errors.Is(err, errBehind) && !errors.Is(failing, errBehind) {
				m.reportf("held", "%v", err)
			} else if failing == nil {
				m.reportf("retry", "trying again: %v", err)
			}
			failing = err
			m.backlog.askSweep() // a side may come back with other rows
			_ = backoff.Wait(ctx, retry.Next())
		case err == nil && failing != nil:
			failing = nil
			retry.Reset()
			m.reportf("note", "Corrosion and Firebreak are both reachable again")
		}
	}
}

// silence is the suspicion that a stream is dead although its connection is open.
type silence struct {
	missed bool   // the last sweep was periodic, and changed rows
	events uint64 // count of the stream's events before that sweep
}

// sweepAndCheckStream sweeps. It asks for a new stream if the previous sweep has found
// changes, and the stream has sent nothing since.
func (m *mirror) sweepAndCheckStream(ctx context.Context, s *silence, periodic bool) error {
	events := m.backlog.events()
	if end := m.endStream.Load(); end != nil && s.missed && s.events == events {
		(*end)(errSilent)
	}
	changed, err := m.sweep(ctx)
	*s = silence{periodic && changed > 0, events}
	return err
}

var errSilent = errors.New("the change stream reported nothing although rows changed; sweeps (periodic full comparisons) copy the missed changes")

// listen keeps a stream open until ctx ends.
func (m *mirror) listen(ctx context.Context) {
	retry, reported := newRetry(), false
	for first := true; ; first = false {
		began, events := time.Now(), m.backlog.events()
		err := m.listenOnce(ctx)
		if ctx.Err() != nil {
			return
		}
		if first {
			m.backlog.askSweep() // do not wait for a stream that may never work
		}
		if time.Since(began) > stableStream {
			retry.Reset()
		}
		wait, worthReporting := retry.Next(), !reported || m.backlog.events() != events
		if _, refused := errors.AsType[*refusal](err); refused {
			wait = m.every
			if worthReporting {
				m.reportf("note", "%v does not stream its changes, so they are copied every %v (--every): %v", m.from.db, m.every, err)
			}
		} else if worthReporting {
			m.reportf("retry", "lost the change stream of %v, reconnecting: %v", m.from.db, err)
		}
		reported = true
		if backoff.Wait(ctx, wait) != nil {
			return
		}
	}
}

func (m *mirror) listenOnce(ctx context.Context) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	m.endStream.Store(&cancel)
	err := m.from.db.listen(ctx, m.from, m.backlog)
	return cmp.Or(context.Cause(ctx), err)
}
