// Package outage finds the apps of a region that have machines, none of which gets
// traffic. It raises an alarm with the most frequent reason once that has lasted.
package outage

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/fleet/trait"
	"github.com/firebreak-dev/firebreak/internal/host/timing/backoff"
	"github.com/firebreak-dev/firebreak/internal/host/timing/beat"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	"github.com/firebreak-dev/firebreak/region/internal/machines/machineindex"
)

const (
	outageInterval        = time.Second
	outageAppsPerRound    = 100 // apps that changed; at the start all are checked
	outageMachinesPerRead = 16  // machines read from the store at once

	outageAlarmAfter   = time.Minute      // an app without traffic raises an alarm after this time
	startingAlarmAfter = 10 * time.Minute // the same, for an app with a machine that is starting
	maxOutageAlarms    = 10               // limit of alarms with different reasons
)

// Index is the part of the node's index that a Monitor uses.
type Index interface {
	TakeChangedApps(most int) []fleet.App
	ClaimsFor(app fleet.App) []machineindex.Key
}

// Config configures a Monitor. All fields except AlarmsEarlier are required.
type Config struct {
	Region        fleet.Region
	Index         Index
	Machines      func(context.Context, []machineindex.Key) ([]*regionv1.Machine, error) // reads machines from the store
	Now           func() time.Time                                                       // wall clock
	AlarmsEarlier time.Duration                                                          // shortens the time before alarms, for tests
}

// Monitor tracks the apps without traffic. Safe for concurrent use.
type Monitor struct {
	cfg Config

	mu   sync.Mutex
	apps map[fleet.App]outage // each has a reason
}

// outage tells why an app gets no traffic.
type outage struct {
	reason   string    // the most frequent reason among its machines
	starting bool      // at least one machine is starting
	since    time.Time // when this node first saw the outage
}

// New returns a monitor. Call Run to start it.
func New(cfg Config) *Monitor { return &Monitor{cfg: cfg, apps: map[fleet.App]outage{}} }

// Run checks the apps that have changed, every outageInterval. Call it once the index is
// loaded.
func (m *Monitor) Run(ctx context.Context) error {
	var again []fleet.App // apps that could not be read, to be checked again
	for {
		apps := append(again, m.cfg.Index.TakeChangedApps(outageAppsPerRound-len(again))...)
		again = nil
		for _, app := range m.skipServing(ctx, apps) {
			if now, err := m.checkApp(ctx, app); err == nil {
				m.record(app, now)
			} else {
				again = append(again, app)
			}
		}
		if backoff.Wait(ctx, beat.Until(outageInterval)) != nil {
			return nil
		}
	}
}

// skipServing reads one machine of each app, because in most apps any machine gets traffic. It
// returns the apps that need a full check.
func (m *Monitor) skipServing(ctx context.Context, apps []fleet.App) []fleet.App {
	var samples []machineindex.Key
	for _, app := range apps {
		if keys := m.cfg.Index.ClaimsFor(app); len(keys) > 0 {
			samples = append(samples, keys[0])
		}
	}
	if len(samples) == 0 {
		return apps
	}
	machines, err := m.cfg.Machines(ctx, samples)
	if err != nil {
		return apps
	}
	serving := map[fleet.App]bool{}
	for _, machine := range machines {
		if machine.GetRoutable() && !isIgnored(machine) {
			app := fleet.App(machine.GetApp())
			serving[app] = true
			m.record(app, outage{})
		}
	}
	return slices.DeleteFunc(apps, func(app fleet.App) bool { return serving[app] })
}

func isIgnored(machine *regionv1.Machine) bool {
	weight, _ := trait.Traffic(machine.GetMetadata())
	return weight == 0 || machine.GetExpired()
}

// record stores the outage of an app. An outage without a reason means that the app
// gets traffic.
func (m *Monitor) record(app fleet.App, now outage) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if now.reason == "" {
		delete(m.apps, app)
		return
	}
	now.since = m.apps[app].since
	if now.since.IsZero() {
		now.since = m.cfg.Now()
	}
	m.apps[app] = now
}

// checkApp reads the machines of an app until it finds one that gets traffic. It
// ignores machines that stop, have weight 0 or are on an expired host: they are meant to get none.
func (m *Monitor) checkApp(ctx context.Context, app fleet.App) (outage, error) {
	reasons, starts := map[string]int{}, false
	for keys := range slices.Chunk(m.cfg.Index.ClaimsFor(app), outageMachinesPerRead) {
		machines, err := m.cfg.Machines(ctx, keys)
		if err != nil {
			return outage{}, err
		}
		for _, machine := range machines {
			switch {
			case isIgnored(machine):
				continue
			case machine.GetRoutable():
				return outage{}, nil
			case !machine.GetCurrent() || machine.GetState() == regionv1.MachineState_MACHINE_STATE_STOPPING:
				continue
			}
			starts = starts || machine.GetState() == regionv1.MachineState_MACHINE_STATE_STARTING
			for _, why := range machine.GetWhyNot() {
				reasons[why]++
			}
		}
	}
	if len(reasons) == 0 {
		return outage{}, nil
	}
	most := slices.MinFunc(slices.Collect(maps.Keys(reasons)), func(a, b string) int {
		return cmp.Or(cmp.Compare(reasons[b], reasons[a]), cmp.Compare(a, b))
	})
	return outage{reason: most, starting: starts}, nil
}

// Alarms names the apps that have been without traffic for too long, grouped by reason.
func (m *Monitor) Alarms() alarm.Findings {
	m.mu.Lock()
	defer m.mu.Unlock()
	return outageAlarms(m.cfg.Region, m.apps, m.cfg.Now().Add(m.cfg.AlarmsEarlier))
}

func outageAlarms(region fleet.Region, all map[fleet.App]outage, now time.Time) (out alarm.Findings) {
	why := map[string][]fleet.App{}
	for app, s := range all {
		if age := now.Sub(s.since); age >= startingAlarmAfter || age >= outageAlarmAfter && !s.starting {
			why[s.reason] = append(why[s.reason], app)
		}
	}
	for _, reason := range slices.Sorted(maps.Keys(why)) {
		apps := slices.Sorted(slices.Values(why[reason]))
		if len(out) == maxOutageAlarms {
			more := strconv.Itoa(len(why) - maxOutageAlarms)
			out.Raise(alarm.MoreUnroutable, alarm.Args{"region": string(region), "count": more})
			return out
		}
		named := alarm.NameFew("app", slices.Values(apps))
		out.Raise(alarm.AppsUnroutable, alarm.Args{
			"apps": named, "region": string(region), "reason": reason, "app": string(apps[0]), "app_list": alarm.ListApps(apps),
		})
	}
	return out
}
