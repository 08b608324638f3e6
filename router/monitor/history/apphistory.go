package history

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/firebreak-dev/firebreak/internal/fleet/app/apphistory"
	"github.com/firebreak-dev/firebreak/internal/fleet/coverage"
)

// maxAppChanges limits the changes that an AppHistory takes from the router.
const maxAppChanges = 1000

// AppHistory is what the regions and one router know of an app's past.
type AppHistory struct {
	apphistory.Interval
	Regions  []AppRegion       `json:"regions" doc:"the regions that run the app, or are known to have run it in this time"`
	Changes  []Change          `json:"changes" doc:"oldest first; includes the alarms and waits that began earlier and are still open"`
	Coverage coverage.ByRegion `json:"coverage" doc:"how each region of the fleet answered"`
	Complete bool              `json:"complete" doc:"every region answered; its history may still have gaps"`

	RouterFromMS int64 `json:"router_from_unix_ms" doc:"alarms, spills and canary waits before this time may be missing"`

	RequestStepMS int64 `json:"request_step_ms" doc:"the time span of one point in the 'requests' of a region"`
}

// AppRegion is the history of an app in one region.
type AppRegion struct {
	Region string `json:"region"`
	apphistory.Course

	Requests []RequestPoint `json:"requests,omitempty" doc:"oldest first; a time without requests has no point"`
}

// AppHistory adds the router's changes of an app to the records of each region's gateways. runs says
// whether a region has the app now. The caller sets the coverage.
func (l *Log) AppHistory(app string, asked apphistory.Interval, records map[string][]apphistory.Record, runs func(region string) bool) AppHistory {
	own, _ := l.Changes(Query{App: app, FromMS: asked.FromMS, Limit: maxAppChanges})
	out := AppHistory{Interval: asked, Regions: []AppRegion{}, RouterFromMS: max(own.KeptFromMS, own.DroppedUntilMS)}
	if own.Cut {
		out.RouterFromMS = max(out.RouterFromMS, own.Changes[0].AtMS)
	}
	out.Changes = append(own.Changes, l.openBefore(app, asked.FromMS)...)
	curves, stepMS := l.requestCurves(app, asked.FromMS, asked.ToMS)
	out.RequestStepMS = stepMS
	listed := map[string]bool{}
	for _, region := range slices.Sorted(maps.Keys(records)) {
		r := AppRegion{region, apphistory.Combine(records[region], asked), curves[region]}
		changes := slices.DeleteFunc(r.changes(app), func(c Change) bool { return c.AtMS < asked.FromMS })
		r.Periods = slices.DeleteFunc(r.Periods, func(p apphistory.Period) bool { return p.ToMS <= asked.FromMS })
		ran := slices.ContainsFunc(r.Periods, func(p apphistory.Period) bool { return p.State != apphistory.State{} })
		if ran || runs(region) || slices.ContainsFunc(own.Changes, func(c Change) bool { return c.Region == region }) {
			listed[region] = true
			out.Regions = append(out.Regions, r)
			out.Changes = append(out.Changes, changes...)
		}
	}
	// A region that was cut off saw healthy machines all the time, and a router that was down saw no alarm.
	outages, _ := l.Changes(Query{What: []string{"region", "router"}, FromMS: asked.FromMS, Limit: maxAppChanges})
	for _, c := range outages.Changes {
		if listed[c.Region] || c.What == "router" && c.SinceMS > 0 {
			out.Changes = append(out.Changes, c)
		}
	}
	slices.SortStableFunc(out.Changes, func(a, b Change) int { return cmp.Compare(a.AtMS, b.AtMS) })
	return out
}

// openBefore returns the open alarms and waits of an app that began before a time.
func (l *Log) openBefore(app string, beforeMS int64) (out []Change) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, c := range l.state.openForApps {
		if c.App == app && c.AtMS < beforeMS {
			out = append(out, *c)
		}
	}
	slices.SortFunc(out, func(a, b Change) int { return cmp.Compare(a.Number, b.Number) })
	return out
}

// changes returns the deploys and the changes of health.
func (r AppRegion) changes(app string) (out []Change) {
	var before apphistory.State
	for _, p := range r.Periods {
		if p.Image != "" {
			text := "began to deploy " + p.Image + " in " + r.Region
			out = append(out, Change{AtMS: p.FromMS, What: "deploy", Region: r.Region, Name: app, App: app, Text: text, Good: true, Image: p.Image})
		}
		if p.State != before {
			text := healthText(p.State, r.Region)
			out = append(out, Change{AtMS: p.FromMS, What: "health", Region: r.Region, Name: app, App: app, Text: text, Good: p.Failed == 0, Health: &p.State})
		}
		before = p.State
	}
	return out
}

func healthText(s apphistory.State, region string) string {
	text := fmt.Sprintf("has %d of %d machines healthy in %s", s.Healthy, s.All, region)
	if s.All == 0 {
		text = "has no machine in service in " + region
	}
	if s.Cause != "" {
		text += ": " + s.Cause
	}
	return text
}
