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
	"github.com/firebreak-dev/firebreak/internal/host/timing/beat"
)

const (
	findProxyEvery = 5 * time.Second
	maxAbsence     = 30 * time.Second // a restart or an upgrade of the proxy takes less
)

// proxyAbsence raises an alarm while an edge runs without its proxy. Safe for concurrent use.
type proxyAbsence struct {
	finding atomic.Pointer[alarm.Finding] // nil for none
}

// run calls find again and again until ctx ends. find returns the evidence that the proxy is absent, or nil.
func (a *proxyAbsence) run(ctx context.Context, find func(context.Context) error) error {
	seen := time.Now()
	for {
		if err := find(ctx); err == nil {
			seen = time.Now()
			a.finding.Store(nil)
		} else if time.Since(seen) >= maxAbsence {
			a.finding.Store(new(alarm.NewFinding(alarm.ProxyAbsent, alarm.Args{"detail": err.Error()})))
		}
		select {
		case <-beat.Next(findProxyEvery):
		case <-ctx.Done():
			return nil
		}
	}
}

func (a *proxyAbsence) alarms() alarm.Findings {
	if finding := a.finding.Load(); finding != nil {
		return alarm.Findings{*finding}
	}
	return nil
}

// proxyFinder returns the function for proxyAbsence.run.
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
