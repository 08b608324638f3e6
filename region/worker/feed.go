package worker

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/firebreak-dev/firebreak/internal/host/timing/backoff"
	"github.com/firebreak-dev/firebreak/internal/host/timing/wakeup"
)

const (
	sourceTimeout = 10 * time.Second       // of one List, and until Watch has begun
	minRetry      = 100 * time.Millisecond // shortest pause between two attempts
	sourceRetry   = 10 * time.Second       // longest pause between two attempts
	sharedRetry   = 2 * time.Second        // the same for a cluster, where pods change as soon as its API server is back
	maxListPause  = time.Second            // after a list: as long as it took, so that events cannot keep a source busy
)

var errNoAnswer = fmt.Errorf("no answer within %v", sourceTimeout)

// feed follows one source, and passes its lists and failures to the loop.
type feed struct {
	source  Source
	compare time.Duration
	bell    chan struct{} // capacity 1; the source may have changed
	syncs   *atomic.Uint64
	events  chan<- event
}

// run follows the source until ctx ends.
func (f *feed) run(ctx context.Context) error {
	longest := sourceRetry
	if f.source.Shared {
		longest = sharedRetry
	}
	pauses := backoff.New(backoff.Config{Base: 200 * time.Millisecond, Max: longest}, rand.Uint64())
	for {
		began := time.Now()
		listed, err := f.follow(ctx)
		if ctx.Err() != nil {
			return nil
		}
		send(ctx, f.events, func(_ context.Context, l *loop) { l.host.sourceFailed(f.source.Name, err) })
		if listed && time.Since(began) > 2*sourceTimeout {
			pauses.Reset()
		}
		if backoff.Wait(ctx, max(pauses.Next()-time.Since(began), minRetry)) != nil { // an attempt may have waited itself
			return nil
		}
	}
}

// follow watches the source and lists it after each change, until either fails. It reports
// whether a list succeeded.
func (f *feed) follow(ctx context.Context) (listed bool, err error) {
	var watching sync.WaitGroup
	defer watching.Wait()
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	if f.source.Watch != nil {
		begun := make(chan struct{}, 1)
		watching.Go(func() {
			err := f.source.Watch(ctx, func() {
				wakeup.Send(f.bell)
				wakeup.Send(begun)
			})
			fail(cmp.Or(err, errors.New("the source closed its stream of changes")))
		})
		select {
		case <-begun:
		case <-time.After(sourceTimeout):
			return false, errNoAnswer
		case <-ctx.Done():
			return false, context.Cause(ctx)
		}
	}
	for compare := time.Tick(f.compare); ; listed = true {
		began := time.Now()
		if err := f.list(ctx); err != nil {
			return listed, err
		}
		_ = backoff.Wait(ctx, min(time.Since(began), maxListPause)) // the select sees the end of ctx
		select {
		case <-f.bell:
		case <-compare:
		case <-ctx.Done():
			return true, context.Cause(ctx)
		}
	}
}

// list passes one list to the loop. It drops a list during which the watch has failed, because
// the source may have restarted.
func (f *feed) list(ctx context.Context) error {
	select {
	case <-f.bell:
	default:
	}
	sync := f.syncs.Load()
	limited, cancel := context.WithTimeoutCause(ctx, sourceTimeout, errNoAnswer)
	defer cancel()
	machines, err := f.source.List(limited)
	if err := cmp.Or(context.Cause(limited), err); err != nil {
		return err
	}
	send(ctx, f.events, func(_ context.Context, l *loop) { l.host.sourceListed(f.source.Name, machines, sync) })
	return nil
}
