package router

import (
	"context"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/router/monitor/health"
	"github.com/firebreak-dev/firebreak/router/watch/canary"
)

// runCanaries keeps the time of the canaries until ctx ends.
func (r *Router) runCanaries(ctx context.Context) error {
	t := time.NewTimer(0)
	defer t.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-t.C:
		case <-r.reschedule:
		}
		t.Reset(r.service.hub.Advance(r.control.NoCanary()))
	}
}

// noteMovedProxies tells the canaries which proxies follow other routers.
func (s *service) noteMovedProxies(view *health.View) {
	names := map[string]bool{}
	for _, p := range view.Processes {
		if p.Role == alarm.RoleEdge && p.Answers && p.Router != string(s.cfg.Node) {
			names[p.Name] = true
		}
	}
	s.hub.Canaries(func(core *canary.Core) { core.SeenElsewhere(names) })
}

func (s *service) logCanaryEvent(e canary.Event) {
	switch log := s.cfg.Logger; {
	case e.Began != nil:
		h := e.Began
		log.Error("an app's changes are held back from other proxies: the proxies that received them first do not answer", "region", h.Region, "app", h.App, "node", h.Worker, "machine", h.ID, "proxies", h.Proxies)
	case e.Ended != nil:
		log.Info("an app's changes are no longer held back from proxies", "region", e.Ended.Region, "app", e.Ended.App)
	default:
		s.metrics.falls.Inc()
		log.Info("a canary (the proxy that tries changes first) did not confirm a change", "client", e.Missed, "because", e.Why)
	}
}

// canaryCounts returns the number of proxies that can be canaries now, and of waits that are alarms.
func (s *service) canaryCounts() (ready, raised int) {
	s.hub.Canaries(func(core *canary.Core) {
		for _, p := range core.Proxies() {
			if p.State == canary.Ready && p.Checks && !core.Off() {
				ready++
			}
		}
	})
	return ready, len(s.appsWithAlarms())
}
