package edge

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
)

const (
	findProxyEvery = 5 * time.Second
	maxAbsence     = 30 * time.Second // a restart or an upgrade of the proxy takes less, and so does a rewrite of its files
)

// proxyAbsence raises an alarm while an edge runs without its proxy, or the proxy without the edge's routes.
// Safe for concurrent use.
type proxyAbsence struct {
	finding atomic.Pointer[alarm.Finding] // nil for none
}

// run calls find again and again until ctx ends. find returns what is absent, or nil.
func (a *proxyAbsence) run(ctx context.Context, find func(context.Context) *alarm.Finding) error {
	seen := time.Now()
	return repeat(ctx, findProxyEvery, func() {
		if finding := find(ctx); finding == nil {
			seen = time.Now()
			a.finding.Store(nil)
		} else if time.Since(seen) >= maxAbsence {
			a.finding.Store(finding)
		}
	})
}

func (a *proxyAbsence) alarms() alarm.Findings {
	if finding := a.finding.Load(); finding != nil {
		return alarm.Findings{*finding}
	}
	return nil
}

// absenceFinder returns the function for proxyAbsence.run.
func (e *Edge) absenceFinder() func(context.Context) *alarm.Finding {
	findProxy := e.proxyFinder()
	return func(ctx context.Context) *alarm.Finding {
		// This comes first, because a proxy without the routes may close its port too.
		if lost := e.findLostRoutes(ctx); lost != nil {
			return lost
		}
		if err := findProxy(ctx); err != nil {
			return new(alarm.NewFinding(alarm.ProxyAbsent, alarm.Args{"detail": err.Error()}))
		}
		return nil
	}
}

// proxyFinder returns a function that returns the evidence that the proxy is absent, or nil.
func (e *Edge) proxyFinder() func(context.Context) error {
	port := listenerWatch{address: e.cfg.Proxy.HTTP}
	return func(ctx context.Context) error {
		switch {
		case e.cfg.Proxy.Kind == "envoy" && e.xds != nil && !e.xds.HasClients():
			return errors.New("its Envoy is not connected")
		case e.cfg.Proxy.Kind == "" && e.cfg.Pools != (Pools{}) && !e.pools.HasClients():
			return errors.New("no proxy is connected for its [pools]")
		case e.cfg.Proxy.Kind == "" || e.cfg.Proxy.HTTP == "":
			return nil
		}
		return port.closed(ctx)
	}
}

// listenerWatch watches the HTTP port of a proxy on this host. A proxy would log each try of its HTTPS port.
type listenerWatch struct {
	address string // [IP]:port
	wasOpen bool   // without this, the proxy may have a network of its own, as in a container
}

// closed returns an error if the port was open before, and refuses connections now.
func (w *listenerWatch) closed(ctx context.Context) error {
	dialer := net.Dialer{Timeout: time.Second}
	conn, err := dialer.DialContext(ctx, "tcp", w.address)
	if err == nil {
		w.wasOpen = true
		_ = conn.Close() // nothing was sent
	}
	if w.wasOpen && errors.Is(err, syscall.ECONNREFUSED) {
		return fmt.Errorf("its proxy refuses connections to %s", w.address)
	}
	return nil
}
