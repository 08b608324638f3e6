package history

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/router/monitor/overview"
)

// appKey identifies an alarm or a wait of one app, from its beginning to its end.
func (c *Change) appKey() string {
	return c.What + "\x00" + c.App + "\x00" + c.Region + "\x00" + c.Title
}

// observeAppAlarms records the alarms or the warnings of each app. One alarm of the fleet may be about several apps,
// which join and leave it at different times, and it may be folded into another alarm.
func (l *Log) observeAppAlarms(what string, all []alarm.Alarm, f *overview.Fleet, now time.Time) {
	if now.Sub(l.started) < beginAfter {
		return
	}
	answers := map[string]bool{}
	for _, r := range f.Regions {
		answers[r.Name] = r.Answers
	}
	var present []Change
	for _, t := range all {
		for _, app := range t.Apps() {
			c := alarmChange(what, t, answers, now)
			if _, ok := answers[t.Args["region"]]; ok {
				c.Region = cmp.Or(c.Region, t.Args["region"])
			}
			c.App = app
			c.Title = t.Heading() + ": " + app
			if c.Region != "" {
				c.Title += " in " + c.Region
			}
			present = append(present, c)
		}
	}
	for _, c := range l.beginForApps(what, present, now) {
		answering, listed := answers[c.Region]
		inherited := c.SinceMS < l.started.UnixMilli()
		if listed && !answering || inherited && now.Sub(l.started) < endAfter {
			continue // nobody knows
		}
		c.Text = "cleared: " + c.Title
		l.commit(record{Change: &c})
	}
}

// Wait says that the changes of an app in a region wait for canaries that do not answer.
type Wait struct {
	Region, App string
	Machine     string   // the canaries got this one
	Proxies     []string // the canaries
}

// ObserveWaits records the waits that began or ended, given all current ones.
func (l *Log) ObserveWaits(waits []Wait) {
	var present []Change
	for _, w := range waits {
		text := "waits for a canary in " + w.Region + ": " + alarm.Abbreviate(w.Proxies) + " did not confirm machine " + w.Machine
		present = append(present, Change{What: "canary", Region: w.Region, Name: w.App, App: w.App, Text: clean(text, maxLine)})
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, c := range l.beginForApps("canary", present, time.Now()) {
		c.Text = "no longer waits for a canary in " + c.Region
		l.commit(record{Change: &c})
	}
}

// beginForApps records those of the present problems that are not open yet. For each open one that is
// not present, it returns the change that would end it, without a new text.
func (l *Log) beginForApps(what string, present []Change, now time.Time) (ends []Change) {
	absent := map[string]*Change{}
	open := map[string]int{} // by region
	for key, c := range l.state.openForApps {
		if c.What == what {
			absent[key] = c
			open[c.Region]++
		}
	}
	for _, c := range present {
		delete(absent, c.appKey())
		if l.state.openForApps[c.appKey()] == nil && open[c.Region] < maxOpen {
			open[c.Region]++
			c.AtMS = now.UnixMilli()
			c.SinceMS = c.AtMS
			l.commit(record{Change: &c})
		}
	}
	for _, key := range slices.Sorted(maps.Keys(absent)) {
		end := *absent[key]
		end.AtMS = now.UnixMilli()
		end.Good = true
		ends = append(ends, end)
	}
	return ends
}
