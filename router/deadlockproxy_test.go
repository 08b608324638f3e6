//go:build integration

package router_test

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/firebreak-dev/firebreak/router/catalog"
)

// The row at which a buggyProxy hangs.
const (
	badApp     = "shop"
	badMachine = "bad"
)

// bug says when the bad row hangs a proxy.
type bug int

const (
	atOnce     bug = iota
	afterCheck     // bugDelay after the proxy has loaded the row, so the canary's first check passes
	atRequest      // at the first request for badApp
)

const bugDelay = 20 * time.Millisecond

// buggyProxy is a real catalog in a proxy that deadlocks at the bad row. The catalog keeps running, and
// the check never returns. Safe for concurrent use.
type buggyProxy struct {
	// Set by deadlockFleet.startProxy, then constant.
	fleet           *deadlockFleet
	name, home, dir string
	catalog         *catalog.Client
	stop            func()
	stopped         chan struct{}

	mu       sync.Mutex
	loadedAt time.Time // when it first had the bad row; zero if never
	hung     bool
}

// has reports whether the catalog offers a machine now.
func (p *buggyProxy) has(app, machine string) bool {
	view, _ := p.catalog.Lookup(app)
	return slices.ContainsFunc(view.Candidates, func(e catalog.Endpoint) bool { return e.Machine == machine })
}

// state runs the code with the bug. It reports whether the proxy has ever had the bad row, and whether it hangs.
func (p *buggyProxy) state() (loaded, hung bool) {
	hasRow := p.has(badApp, badMachine)
	p.mu.Lock()
	defer p.mu.Unlock()
	if hasRow && p.loadedAt.IsZero() {
		p.loadedAt = time.Now()
	}
	loaded = !p.loadedAt.IsZero()
	switch p.fleet.bug {
	case atOnce:
		p.hung = loaded
	case afterCheck:
		p.hung = loaded && time.Since(p.loadedAt) >= bugDelay
	}
	return loaded, p.hung
}

// follow runs the code with the bug after each change of the catalog.
func (p *buggyProxy) follow(ctx context.Context) error {
	for {
		changed := p.catalog.Changed()
		p.state()
		select {
		case <-changed:
		case <-ctx.Done():
			return nil
		}
	}
}

// request stands for a request for an app.
func (p *buggyProxy) request(app string) {
	if p.fleet.bug == atRequest && app == badApp && p.has(badApp, badMachine) {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.hung = true
	}
}

func (p *buggyProxy) alive(ctx context.Context) error {
	for _, app := range catalog.AppsOnTrial(ctx) {
		p.request(app)
	}
	loaded, hung := p.state()
	if loaded && p.fleet.bug == afterCheck && !p.fleet.missed.Swap(true) {
		return nil // even on a machine so slow that the check began after bugDelay
	}
	if hung {
		<-p.stopped // a deadlock ignores ctx
		return context.Canceled
	}
	return nil
}
