package proxycount

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"
)

const (
	pollEvery  = time.Second
	pollWithin = 5 * time.Second

	// restFactor is how many times its own duration a reading waits for the next. So the counters of
	// very many machines cost a proxy a bounded share of its time.
	restFactor = 10

	maxAnswer = 256 << 20 // bytes of one reading
	maxSeries = 200_000   // counters of one reading; further ones are ignored
)

// counters are those of a proxy.
type counters interface {
	// read passes on by how much they have grown since the last call. The first call only notes their values.
	read(ctx context.Context) error
	close()
}

// poller reads the counters of a proxy again and again.
type poller struct {
	counters counters
	wired    func() bool
	early    <-chan struct{} // asks for the next reading at once; may be nil
	format   string          // of an error, with the remedy
	err      atomic.Pointer[error]
}

func newPoller(c counters, wired func() bool, format string) *poller {
	p := &poller{counters: c, wired: wired, format: format}
	p.err.Store(new(errors.New("it has not read its proxy's counters yet: try again in a moment")))
	return p
}

func (p *poller) Err() error { return *p.err.Load() }

func (p *poller) Close() error { return nil }

func (p *poller) Run(ctx context.Context) error {
	defer p.counters.close()
	wasWired := false
	for {
		began := time.Now()
		if wasWired { // by now the proxy has loaded its files, so the reading leaves no 404 in the user's log
			p.err.Store(new(p.read(ctx)))
		}
		wasWired = p.wired()
		took := time.Since(began)
		select {
		case <-time.After(min(max(pollEvery-took, restFactor*took), pollWithin)):
		case <-p.early:
		case <-ctx.Done():
			return nil
		}
	}
}

func (p *poller) read(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, pollWithin)
	defer cancel()
	if err := p.counters.read(ctx); err != nil {
		return fmt.Errorf(p.format, err)
	}
	return nil
}
