//go:build ignore

package region

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/trouble"
	"github.com/firebreak-dev/firebreak/internal/host/beat"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

const (
	outageInterval        = time.Second
	outageAppsPerRound    = 100 // apps that changed; at the start all are checked
	outageMachinesPerRead = 16  // machines read from the store at once; for most apps the first one gets traffic

	outageAlarmAfter   = time.Minute      // an app without traffic raises an alarm after this time
	startingAlarmAfter = 10 * time.Minute // the same, for an app with a machine that is starting
	maxOutageAlarms    = 10               // limit of alarms with different reasons
)

// outages tracks the apps of the region that have machines, none of which gets traffic.
type outages struct {
	n *Node

	mu   sync.Mutex
	apps map[fleet.App]outage
}

// outage tells why an app gets no traffic.
type outage struct {
	reason   string    // the most frequent reason among its machines
	starting bool      // at least one machine is starting
	since    time.Time // when this node first saw the outage
}

func newOutages(n *Node) *outages { return &outages{n: n, apps: map[fleet.App]outage{}} }

// run checks the apps that have changed, every outageInterval.
func (o *outages) run(ctx context.Context) error {
	select {
	case <-o.n.hub.Ready():
	case <-ctx.Done():
		return nil
	}
	var again []fleet.App // apps that could not be read, to be checked again
	for {
		apps := append(again, o.n.hub.TakeChangedApps(outageAppsPerRound-len(again))...)
		again = nil
		for _, app := range apps {
			if now, err := o.checkApp(ctx, app); err == nil {
				o.record(app, now)
			} else {
				again = append(again, app)
			}
		}
		select {
		case <-beat.Next(outageInterval):
		case <-ctx.Done():
			return nil
		}
	}
}

// record stores the outage of an app. An outage without a reason means that the app
// gets traffic.
func (o *outages) record(app fleet.App, now outage) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if now.reason == "" {
		delete(o.apps, app)
		return
	}
	if now.since = o.apps[app].since; now.since.IsZero() {
		now.since = o.n.cfg.Now()
	}
	o.apps[app] = now
}

// checkApp reads the machines of an app until it finds one that gets traffic. It
// ignores machines that stop: they are meant to get none.
func (o *outages) checkApp(ctx context.Context, app fleet.App) (outage, error) {
	reasons, starts := map[string]int{}, false
	for part := range slices.Chunk(o.n.hub.ClaimsFor(app), outageMachinesPerRead) {
		machines, err := o.n.reader.Machines(ctx, part)
		if err != nil {
			return outage{}, err
		}
		for _, m := range machines {
			switch {
			case m.GetRoutable():
				return outage{}, nil
			case !m.GetCurrent() || m.GetState() == regionv1.MachineState_MACHINE_STATE_STOPPING:
				continue
			}
			starts = starts || m.GetState() == regionv1.MachineState_MACHINE_STATE_STARTING
			for _, why := range m.GetWhyNot() {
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

// alarms names the apps that have been without traffic for too long, grouped by reason.
func (o *outages) alarms() trouble.Alarms {
	o.mu.Lock()
	defer o.mu.Unlock()
	return outageAlarms(o.n.cfg.Region, o.apps, o.n.cfg.Now().Add(o.n.cfg.AlarmsEarlier))
}

func outageAlarms(region fleet.Region, all map[fleet.App]outage, now time.Time) (out trouble.Alarms) {
	why := map[string][]fleet.App{}
	for app, s := range all {
		if age := now.Sub(s.since); age >= startingAlarmAfter || age >= outageAlarmAfter && !s.starting {
			why[s.reason] = append(why[s.reason], app)
		}
	}
	for _, reason := range slices.Sorted(maps.Keys(why)) {
		apps := slices.Sorted(slices.Values(why[reason]))
		if len(out) == maxOutageAlarms {
			out.Raise(trouble.MoreUnroutable, trouble.Args{"region": string(region), "count": strconv.Itoa(len(why) - maxOutageAlarms)})
			return out
		}
		named := trouble.NameFew("app", slices.Values(apps))
		out.Raise(trouble.AppsUnroutable, trouble.Args{"apps": named, "region": string(region), "reason": reason, "app": string(apps[0])})
	}
	return out
}
