package corrosion

import (
	"context"
	"errors"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/firebreak-dev/firebreak/internal/host/backoff"
)

const (
	// streamPatience is how long the first sweep waits for the stream to begin. If it
	// begins later, a second sweep is necessary.
	streamPatience = 5 * time.Second
	// stableStream is how long a stream must last to reset the wait between attempts.
	stableStream = 10 * time.Second
)

// mirror follows one table.
type mirror struct {
	// Set by newMirror, then constant.
	every     time.Duration
	backlog   *backlog
	reconnect chan struct{} // asks for a new stream

	// Owned by the goroutine that sweeps and mends.
	mender
	allowShrink bool
	swept       bool // a sweep has finished
	rows, held  int  // as in Counts
	lastRefused int  // as last reported
}

func newMirror(cfg Config, p pair) *mirror {
	return &mirror{
		every: cfg.Every, backlog: newBacklog(), reconnect: make(chan struct{}, 1),
		mender: mender{pair: p, back: cfg.Back, report: cfg.Report, refused: map[key]bool{}},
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
	timer := time.NewTimer(streamPatience)
	defer timer.Stop()
	var silence silence
	retry, failing := newRetry(), false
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
			if !failing {
				m.say("retry", "trying again: %v", err)
			}
			failing = true
			m.backlog.askSweep() // a side may come back with other rows
			_ = backoff.Wait(ctx, retry.Next())
		case err == nil && failing:
			failing = false
			retry.Reset()
			m.say("note", "both sides answer again")
		}
	}
}

// silence is the suspicion that a stream is dead although its connection is open.
type silence struct {
	missed bool   // the last sweep was periodic, and changed rows
	events uint64 // of the stream, before that sweep
}

// sweepAndCheckStream sweeps. It asks for a new stream if the previous sweep has found
// changes, and the stream has said nothing since.
func (m *mirror) sweepAndCheckStream(ctx context.Context, s *silence, periodic bool) error {
	events := m.backlog.events()
	if s.missed && s.events == events {
		select {
		case m.reconnect <- struct{}{}:
		default:
		}
	}
	changed, err := m.sweep(ctx)
	*s = silence{periodic && changed > 0, events}
	return err
}

var errSilent = errors.New("it is silent although rows have changed")

// listen keeps a stream open until ctx ends.
func (m *mirror) listen(ctx context.Context) {
	retry, said := newRetry(), false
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
		wait, news := retry.Next(), !said || m.backlog.events() != events
		if _, refused := errors.AsType[*refusal](err); refused {
			wait = m.every
			if news {
				m.say("note", "%v does not stream its changes, so they are copied every %v (--every): %v", m.from.side, m.every, err)
			}
		} else if news {
			m.say("retry", "lost the changes of %v, connecting again: %v", m.from.side, err)
		}
		said = true
		if backoff.Wait(ctx, wait) != nil {
			return
		}
	}
}

func (m *mirror) listenOnce(ctx context.Context) error {
	select {
	case <-m.reconnect: // that was meant for the stream before
	default:
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	ended := make(chan error, 1)
	go func() { ended <- m.from.side.listen(ctx, m.from, m.backlog) }()
	select {
	case err := <-ended:
		return err
	case <-m.reconnect:
		cancel()
		<-ended
		return errSilent
	}
}
