package alarm

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet"
)

const (
	// WarnAfter is how long a spill or a shortage lasts before it is a warning. With the time that
	// checks and routers need, status shows it within a minute.
	WarnAfter = 30 * time.Second

	// drainSettlesIn is how long after the start of a worker's drain a new spill is put down to it.
	drainSettlesIn = time.Hour

	// MaxShortApps limits the short apps that a gateway names.
	MaxShortApps = 100
)

// ShortApp is an app that has been short of healthy machines for WarnAfter, by its region's gateway.
type ShortApp struct {
	App          string
	Healthy, All uint32
	Reason       string // why machines are not healthy
	Age          time.Duration
}

// Spill is an app whose traffic leaves the home of an edge, by that edge.
type Spill struct {
	App       string
	Percent   uint32
	Withdrawn bool // it has no machine left at home, and had a route there within a day
	Failing   bool // a machine at home fails its checks or the edge's probes
}

type spillKey struct{ home, app string }

type drainKey struct{ region, worker string }

// appTrouble is one app's part of a warning. Its counts are zero unless the app is short.
type appTrouble struct {
	ShortApp
	cause   Cause
	percent uint32
}

// spillsByHome returns the largest spill of each app among the edges that answer, by home and app.
func spillsByHome(processes []Process) map[string]map[string]Spill {
	out := map[string]map[string]Spill{}
	for _, p := range processes {
		if !p.Answers || len(p.Report.Spills) == 0 {
			continue
		}
		if out[p.Home] == nil {
			out[p.Home] = map[string]Spill{}
		}
		for _, s := range p.Report.Spills {
			other := out[p.Home][s.App]
			out[p.Home][s.App] = Spill{s.App, max(s.Percent, other.Percent), s.Withdrawn || other.Withdrawn, s.Failing || other.Failing}
		}
	}
	return out
}

// troublesOf returns the apps of a region that get a warning, and notes since when each spills.
func (w *Warner) troublesOf(r Region, spills map[string]Spill, before Warner, now time.Time) []appTrouble {
	hasNewDrain := w.noteDrains(r, before, now)
	byApp := map[string]appTrouble{}
	for _, short := range r.ShortApps {
		t := appTrouble{ShortApp: short, cause: AppShort}
		if short.Healthy == 0 {
			t.cause = AppDown
		}
		byApp[short.App] = t
	}
	for app, s := range spills { // in any order
		t, isShort := byApp[app]
		t.App = app
		t.percent = s.Percent
		t.cause = spillCause(s, t.cause)
		key := spillKey{r.Name, app}
		since := cmp.Or(before.spills[key], now.Add(-t.Age))
		// Edges cannot tell the maintenance of a worker from a fault, so the time decides.
		w.planned[key] = before.planned[key] && len(r.DrainedWorkers) > 0 || hasNewDrain && now.Sub(since) < WarnAfter
		if t.cause == "" || w.planned[key] && !isShort {
			continue
		}
		w.spills[key] = since
		t.Age = now.Sub(w.spills[key])
		if isShort || t.Age >= WarnAfter {
			byApp[app] = t
		}
	}
	return slices.DeleteFunc(slices.Collect(maps.Values(byApp)), func(t appTrouble) bool { return fleet.App(t.App).Check() != nil })
}

// noteDrains notes since when each worker of a region is drained, and reports whether one drain is new.
func (w *Warner) noteDrains(r Region, before Warner, now time.Time) (hasNew bool) {
	for _, worker := range r.DrainedWorkers {
		key := drainKey{r.Name, worker}
		w.drains[key] = cmp.Or(before.drains[key], now)
		hasNew = hasNew || now.Sub(w.drains[key]) < drainSettlesIn
	}
	return hasNew
}

// spillCause returns the fault behind a spill. It returns "" if there is none: traffic also leaves
// a home whose machines are drained, or are being replaced by a deploy. shortage is "" for none.
func spillCause(s Spill, shortage Cause) Cause {
	switch {
	case shortage == AppDown:
		return SpillDown
	case shortage == AppShort:
		return SpillShort
	case s.Withdrawn:
		return SpillWithdrawn
	case s.Failing:
		return SpillFailing
	}
	return ""
}

// isAvoided reports whether a region is meant to get no traffic.
func (r Region) isAvoided() bool { return r.Drained || r.ShutDown }

// warningsOfApps returns one warning for each cause in a region. Its text describes the worst app.
func warningsOfApps(r Region, all []appTrouble, now time.Time) (out []Alarm) {
	share := func(t appTrouble) float64 { return float64(t.Healthy) / float64(max(1, t.All)) }
	slices.SortFunc(all, func(a, b appTrouble) int {
		return cmp.Or(cmp.Compare(b.percent, a.percent), cmp.Compare(share(a), share(b)), cmp.Compare(a.App, b.App))
	})
	for _, row := range appWarningRows {
		var apps []fleet.App
		var worst appTrouble
		var age time.Duration
		for _, t := range all {
			if t.cause == row.Cause {
				apps = append(apps, fleet.App(t.App))
				worst = cmp.Or(worst, t)
				age = max(age, t.Age)
			}
		}
		if len(apps) == 0 {
			continue
		}
		unnamed := 0
		if row.Cause == AppShort {
			unnamed = r.MoreShortApps
		}
		args := worst.args(r.Name, apps, unnamed)
		if row.Cause == AppDown && r.MoreShortApps > 0 {
			args["unnamed"] = strconv.Itoa(r.MoreShortApps)
		}
		t := New(row.Cause, []string{regionPlace(r.Name)}, args)
		t.ID = regionPlace(r.Name) + ":" + string(row.Cause)
		t.Region = r.Name
		t.Title = row.Title + ": " + firstApps(apps, unnamed) + " in " + r.Name
		t.SinceMS = now.Add(-age).UnixMilli()
		t.AgeMS = age.Milliseconds()
		out = append(out, t)
	}
	return out
}

// args returns the arguments of a warning about some apps, of which t is the first.
func (t appTrouble) args(region string, apps []fleet.App, unnamed int) Args {
	args := Args{"region": region, "app": t.App, "app_list": ListApps(apps)}
	if t.All > 0 {
		args["healthy"] = strconv.Itoa(int(t.Healthy))
		args["all"] = strconv.Itoa(int(t.All))
		args["reason"] = cmp.Or(t.Reason, "the reason is unknown")
	}
	if t.percent > 0 {
		args["percent"] = strconv.Itoa(int(t.percent))
	}
	if len(apps) > 1 {
		args["others"] = firstApps(apps[1:], unnamed)
	}
	return args
}

// firstApps names up to three apps, and counts the others with the unnamed ones.
func firstApps(apps []fleet.App, unnamed int) string {
	var names []string
	for _, app := range apps[:min(len(apps), 3)] {
		names = append(names, string(app))
	}
	if more := len(apps) + unnamed - len(names); more > 0 {
		return fmt.Sprintf("%s and %d more", strings.Join(names, ", "), more)
	}
	return JoinNames(names)
}
