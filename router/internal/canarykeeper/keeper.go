// Package canarykeeper runs the router's canaries: the proxies that get a change before the others.
// Package canary has the rules, and the hub holds their state. This package adds the timer, the log,
// and the files that tell a restarted router its canaries and its holds. It also shows operators
// the changes that are held back, and lets them release or deny one.
package canarykeeper

import (
	"context"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/host/timing/beat"
	"github.com/firebreak-dev/firebreak/router/monitor/health"
	"github.com/firebreak-dev/firebreak/router/monitor/history"
	"github.com/firebreak-dev/firebreak/router/watch/canary"
	"github.com/firebreak-dev/firebreak/router/watch/hub"
)

// Config configures a Keeper. All fields are required.
type Config struct {
	Node         fleet.Worker // name of this router
	Hub          *hub.Hub
	Start        time.Time            // zero of the hub's monotonic clock
	Off          func() bool          // reports whether the control file switches the canaries off
	Reschedule   <-chan struct{}      // receives when the canaries need their timer sooner
	ObserveWaits func([]history.Wait) // called every second with the changes that wait for canaries
	Logger       *slog.Logger
}

// Keeper runs the canaries of one hub. Safe for concurrent use.
type Keeper struct {
	cfg       Config
	holdsLost atomic.Pointer[alarm.Finding] // nil unless the file of the holds was unreadable
}

// NewKeeper returns a Keeper. Run starts its timer.
func NewKeeper(cfg Config) *Keeper { return &Keeper{cfg: cfg} }

// Run keeps the time of the canaries until ctx ends.
func (k *Keeper) Run(ctx context.Context) error {
	t := time.NewTimer(0)
	defer t.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-t.C:
		case <-k.cfg.Reschedule:
		}
		t.Reset(k.cfg.Hub.Advance(k.cfg.Off()))
	}
}

// NoteMovedProxies tells the canaries which proxies follow other routers.
func (k *Keeper) NoteMovedProxies(view *health.View) {
	names := map[string]bool{}
	for _, p := range view.Processes {
		if p.Role == alarm.RoleEdge && p.Answers && p.Router != string(k.cfg.Node) {
			names[p.Name] = true
		}
	}
	k.cfg.Hub.Canaries(func(core *canary.Core) { core.SeenElsewhere(names) })
}

// Reporter returns a function for hub.Config.Report. It logs the events of the canaries, and counts
// in falls the canaries that did not confirm a change.
func Reporter(log *slog.Logger, falls prometheus.Counter) func(canary.Event) {
	return func(e canary.Event) {
		switch {
		case e.Began != nil:
			h := e.Began
			log.Error("an app's changes are held back from other proxies: the proxies that received them first do not answer", "region", h.Region, "app", h.App, "node", h.Worker, "machine", h.ID, "proxies", h.Proxies)
		case e.Ended != nil:
			log.Info("an app's changes are no longer held back from proxies", "region", e.Ended.Region, "app", e.Ended.App)
		default:
			falls.Inc()
			log.Info("a canary (the proxy that tries changes first) did not confirm a change", "client", e.Missed, "because", e.Why)
		}
	}
}

// Counts returns the number of proxies that can be canaries now, and of waits that are alarms.
func (k *Keeper) Counts() (ready, raised int) {
	k.cfg.Hub.Canaries(func(core *canary.Core) {
		for _, p := range core.Proxies() {
			if p.State == canary.Ready && p.Checks && !core.Off() {
				ready++
			}
		}
	})
	return ready, len(k.appsWithAlarms())
}

// RecordWaits records when the changes of an app wait for canaries, until ctx ends. During a wait it also
// tells the canaries if the router is starved.
func (k *Keeper) RecordWaits(ctx context.Context) error {
	for {
		select {
		case <-beat.Next(time.Second):
		case <-ctx.Done():
			return nil
		}
		var holds []canary.Hold
		k.cfg.Hub.Canaries(func(core *canary.Core) { holds = core.Holds() })
		var waits []history.Wait
		for _, h := range holds {
			if !h.Denied {
				waits = append(waits, history.Wait{Region: string(h.Region), App: string(h.App), Machine: string(h.ID), Proxies: h.Proxies})
			}
		}
		k.cfg.ObserveWaits(waits)
		if len(waits) > 0 && isStarved(ctx) {
			k.cfg.Hub.Canaries((*canary.Core).Starved)
		}
	}
}
