// Package tally counts the requests and errors of each machine at one proxy.
//
// A proxy knows only the app and the address of a try. Add notes those, and about a second later the tally finds
// their machines. So a request never waits for a search. The counts only rise. An app, release or machine that
// has had no request for ten minutes is forgotten.
package tally

import (
	"context"
	"net/netip"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet/app/requestcount"
	"github.com/firebreak-dev/firebreak/internal/fleet/endpoint"
	"github.com/firebreak-dev/firebreak/internal/host/timing/backoff"
	"github.com/firebreak-dev/firebreak/internal/host/timing/wakeup"
)

const (
	assignAfter = time.Second
	forgetAfter = 10 * time.Minute

	// maxPending limits the pairs of app and address that wait for their machines. Add drops further pairs.
	maxPending = 1 << 16
)

// Counts are tries at machines, and the errors among them.
type Counts = requestcount.Counts

// Total is the counts of one release of an app in one region.
type Total struct {
	App     string
	Region  string // of the machines; empty for requests without a known machine
	Release string // empty if the machines name none, or the app has too many
	Counts
}

// Tally holds the counts. Safe for concurrent use.
type Tally struct {
	// Set by New, then constant.
	candidates func(app string) (_ []endpoint.Endpoint, known bool)
	added      chan struct{} // of size 1: pending has got its first entry

	inUse atomic.Bool

	pendingMu sync.Mutex
	pending   map[target]Counts

	appsMu sync.Mutex
	apps   map[string]*app
}

type target struct {
	app string
	at  netip.AddrPort
}

// New returns an empty Tally. candidates returns the current machines of an app, and must not block.
func New(candidates func(app string) (_ []endpoint.Endpoint, known bool)) *Tally {
	return &Tally{candidates: candidates, added: make(chan struct{}, 1), pending: map[target]Counts{}, apps: map[string]*app{}}
}

// Add adds counts to the machine of an app at an address. It ignores an unknown app.
func (t *Tally) Add(app string, at netip.AddrPort, more Counts) {
	if !t.inUse.Load() {
		t.inUse.Store(true)
	}
	if _, known := t.candidates(app); !known || more.Requests == 0 {
		return
	}
	key := target{app, netip.AddrPortFrom(at.Addr().Unmap(), at.Port())}
	t.pendingMu.Lock()
	first := len(t.pending) == 0
	if counts, ok := t.pending[key]; ok || len(t.pending) < maxPending {
		t.pending[key] = counts.Plus(more)
	}
	t.pendingMu.Unlock()
	if first {
		wakeup.Send(t.added)
	}
}

// InUse reports whether Add has been called.
func (t *Tally) InUse() bool { return t.inUse.Load() }

// Run assigns counts to machines while those are still at their addresses. It returns nil when ctx ends.
func (t *Tally) Run(ctx context.Context) error {
	for {
		select {
		case <-t.added:
		case <-ctx.Done():
			return nil
		}
		if backoff.Wait(ctx, assignAfter) == nil {
			t.update(func() {})
		}
	}
}

// Totals returns the counts of each release, in no order.
func (t *Tally) Totals() (out []Total) {
	t.update(func() {
		for name, a := range t.apps {
			for r, e := range a.releases {
				out = append(out, Total{App: name, Region: r.region, Release: r.name, Counts: e.Counts})
			}
		}
	})
	return out
}

// update brings apps up to date, and calls read while it holds appsMu.
func (t *Tally) update(read func()) {
	now := time.Now()
	pending := t.takePending()
	t.appsMu.Lock()
	defer t.appsMu.Unlock()
	for name, a := range t.apps {
		if now.Sub(a.usedAt) > forgetAfter {
			delete(t.apps, name)
		} else {
			a.forgetIdle(now)
		}
	}
	for name, counts := range pending {
		candidates, _ := t.candidates(name)
		t.use(name, now).assign(counts, candidates, now)
	}
	read()
}

// takePending empties pending, and returns its counts by app and address.
func (t *Tally) takePending() map[string]map[netip.AddrPort]Counts {
	t.pendingMu.Lock()
	pending := t.pending
	t.pending = map[target]Counts{}
	t.pendingMu.Unlock()
	out := map[string]map[netip.AddrPort]Counts{}
	for key, counts := range pending {
		if out[key.app] == nil {
			out[key.app] = map[netip.AddrPort]Counts{}
		}
		out[key.app][key.at] = counts
	}
	return out
}

// use returns an app's entry, and keeps it for another forgetAfter. The caller holds appsMu.
func (t *Tally) use(name string, now time.Time) *app {
	a := t.apps[name]
	if a == nil {
		a = newApp(now)
		t.apps[strings.Clone(name)] = a // the name may be part of a large buffer
	}
	a.usedAt = now
	return a
}
