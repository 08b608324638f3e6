// Package canarykeeper runs the router's gates, which keep a new row in its region until a proxy has survived
// it. Package gate has the rules, and the hub holds their state. This package adds the timer, the log, and the
// file that outlasts a restart. It also shows operators the rows that are held, and lets them release or deny one.
package canarykeeper

import (
	"context"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/host/timing/beat"
	"github.com/firebreak-dev/firebreak/router/monitor/health"
	"github.com/firebreak-dev/firebreak/router/monitor/history"
	"github.com/firebreak-dev/firebreak/router/watch/gate"
	"github.com/firebreak-dev/firebreak/router/watch/hub"
)

// Config configures a Keeper. All fields are required.
type Config struct {
	Node         fleet.Worker // name of this router
	Hub          *hub.Hub
	Start        time.Time            // zero of the hub's monotonic clock
	Off          func() bool          // reports whether trials are switched off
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

// Run keeps the time of the gates, and records their holds, until ctx ends.
func (k *Keeper) Run(ctx context.Context) error {
	raised := map[appRegion]bool{}
	for {
		select {
		case <-beat.Next(time.Second):
		case <-ctx.Done():
			return nil
		}
		k.cfg.Hub.Tick()
		holds := k.cfg.Hub.Holds()
		var waits []history.Wait
		for _, h := range holds {
			if !h.Denied {
				waits = append(waits, history.Wait{Region: string(h.Region), App: string(h.App), Machine: string(h.ID), Proxies: h.Proxies})
			}
		}
		k.cfg.ObserveWaits(waits)
		raised = k.logAlarms(raised, holds)
	}
}

type appRegion struct {
	app    fleet.App
	region fleet.Region
}

// logAlarms logs the alarms that have begun or ended since an earlier result.
func (k *Keeper) logAlarms(before map[appRegion]bool, holds []gate.Hold) map[appRegion]bool {
	raised := map[appRegion]bool{}
	for _, ofApp := range k.appsWithAlarms(holds) {
		h := ofApp[0]
		raised[appRegion{h.App, h.Region}] = true
		if !before[appRegion{h.App, h.Region}] {
			k.cfg.Logger.Error("an app's changes are held back: the proxies that received them first have not survived them", "region", h.Region, "app", h.App, "node", h.Worker, "machine", h.ID, "proxies", h.Proxies)
		}
	}
	for at := range before {
		if !raised[at] {
			k.cfg.Logger.Info("an app's changes are no longer held back", "region", at.region, "app", at.app)
		}
	}
	return raised
}

// NoteRouters gives the hub the addresses of the other routers.
func (k *Keeper) NoteRouters(view *health.View) {
	var addresses []string
	for _, p := range view.Processes {
		if p.Role == alarm.RoleRouter && p.Name != string(k.cfg.Node) && p.Address != "" {
			addresses = append(addresses, p.Address)
		}
	}
	k.cfg.Hub.SetOtherRouters(addresses)
}

// Counts returns the number of proxies that can try rows now, and of holds that are alarms.
func (k *Keeper) Counts() (ready, raised int) {
	for _, p := range k.cfg.Hub.Proxies() {
		if p.State.GetChecks() && !p.IsBroken() && !k.cfg.Off() {
			ready++
		}
	}
	return ready, len(k.appsWithAlarms(k.cfg.Hub.Holds()))
}
