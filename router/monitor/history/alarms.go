package history

import (
	"maps"
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/router/monitor/overview"
)

const (
	// A router that has just started has not heard from everybody. It sees alarms that do not
	// exist, and misses some that do.
	beginAfter = 5 * time.Second // no alarm begins this soon after the start
	endAfter   = time.Minute     // no alarm from before the start ends this soon

	maxPlaces = 64  // a change lists at most this many places
	maxOpen   = 256 // alarms of one region; further ones are recorded when others have ended
)

// openAlarm is an alarm or a warning whose beginning was recorded, and whose end was not.
type openAlarm struct {
	Change             // the last one about it, without its text; Where has every place that it has had
	Cause  alarm.Cause `json:"cause"`

	seen bool // a summary has had it since the router's start
}

// observeAlarms records the alarms that are over, and the roots that began, changed their
// cause, or spread to another place. It does the same for warnings.
func (l *Log) observeAlarms(f *overview.Fleet, now time.Time) {
	answers := map[string]bool{}
	for _, r := range f.Regions {
		answers[r.Name] = r.Answers
	}
	l.renameAlarms(f)
	l.endAlarms(f, answers, now)
	if now.Sub(l.started) < beginAfter {
		return
	}
	l.beginAlarms("alarm", f.Alarms, answers, now)
	l.beginAlarms("warning", f.Warnings, answers, now)
}

// beginAlarms records what is new among the alarms, or among the warnings.
func (l *Log) beginAlarms(what string, all []alarm.Alarm, answers map[string]bool, now time.Time) {
	open := map[string]int{}
	for _, t := range l.state.open {
		if t.What == what {
			open[t.Region]++
		}
	}
	done := map[string]bool{} // two alarms with one ID would replace each other in every round
	for _, t := range all {
		c := alarmChange(what, t, answers, now)
		before := l.state.open[c.ID]
		if done[c.ID] || before == nil && open[c.Region] >= maxOpen {
			continue
		}
		done[c.ID] = true
		if before == nil {
			open[c.Region]++
		}
		l.beginAlarm(c, alarm.Cause(clean(string(t.Cause), maxName)), before)
	}
}

// renameAlarms follows an alarm whose ID has changed, so that it stays open. An alarm at several
// places has the ID of the first one, and gets another ID when that place recovers.
func (l *Log) renameAlarms(f *overview.Fleet) {
	lines := map[string]bool{}
	for _, t := range f.Alarms {
		lines[idOf(t)] = true
	}
	for _, id := range slices.Sorted(maps.Keys(l.state.open)) {
		open := *l.state.open[id]
		continues := func(t alarm.Alarm) bool {
			sharesPlace := slices.ContainsFunc(t.Where, func(place string) bool { return slices.Contains(open.Where, place) })
			return t.Cause == open.Cause && t.SinceMS <= open.AtMS && sharesPlace && l.state.open[idOf(t)] == nil
		}
		if lines[id] || open.Cause == "" {
			continue
		}
		if i := slices.IndexFunc(f.Alarms, continues); i >= 0 {
			open.ID = idOf(f.Alarms[i])
			l.commit(record{Opened: &open, Closed: id})
		}
	}
}

// beginAlarm records c, unless before says the same. before is nil for a new alarm.
func (l *Log) beginAlarm(c Change, cause alarm.Cause, before *openAlarm) {
	places := c.Where
	if before != nil {
		places = slices.Clone(before.Where)
		for _, p := range c.Where {
			if len(places) < maxPlaces && !slices.Contains(places, p) {
				places = append(places, p)
			}
		}
		retitled := c.What == "warning" && c.Title != before.Title // it names other apps, or a release
		if cause == before.Cause && c.Severity == before.Severity && len(places) == len(before.Where) && !retitled {
			return
		}
		c.SinceMS = before.SinceMS
	}
	open := &openAlarm{Change: c, Cause: cause, seen: true}
	open.Text, open.Where = "", places
	l.commit(record{Change: &c, Opened: open})
}

// endAlarms records the end of each open alarm that is neither a root nor an effect. An
// alarm in a region that does not answer stays open, because nobody knows.
func (l *Log) endAlarms(f *overview.Fleet, answers map[string]bool, now time.Time) {
	present := map[string]bool{}
	for _, root := range f.Alarms {
		present[idOf(root)] = true
		for _, effect := range root.Effects {
			present[idOf(effect)] = true
		}
	}
	for _, t := range slices.Concat(f.Troubles, f.Warnings) { // a line lists only some of its effects
		present[idOf(t)] = true
	}
	for _, id := range slices.Sorted(maps.Keys(l.state.open)) {
		t := l.state.open[id]
		answering, listed := answers[t.Region]
		switch {
		case present[id] && !t.seen:
			seen := *t
			seen.seen = true
			l.state.open[id] = &seen
		case present[id], listed && !answering:
		case !t.seen && (now.Sub(l.started) < endAfter || anySilent(f, t.Where)):
		default:
			over := t.Change
			over.AtMS, over.Text, over.Good = now.UnixMilli(), "cleared: "+t.Title, true
			l.commit(record{Change: &over, Closed: id})
		}
	}
}

// anySilent reports whether one of the places is a process that does not answer. A router that
// has restarted cannot see the alarms that such a process had.
func anySilent(f *overview.Fleet, places []string) bool {
	silent := func(place, state string) bool {
		return state != "alive" && state != "draining" && slices.Contains(places, place)
	}
	return slices.ContainsFunc(f.Nodes, func(n overview.Node) bool { return silent(alarm.NodePath(n.Region, n.Name), n.State) }) ||
		slices.ContainsFunc(f.Edges, func(e overview.Edge) bool { return silent(e.Name, e.State) })
}

func idOf(t alarm.Alarm) string { return clean(t.ID, maxLine) }

// alarmChange returns the change that says that an alarm or a warning began. The keys of regions are the
// fleet's regions.
func alarmChange(what string, t alarm.Alarm, regions map[string]bool, now time.Time) Change {
	c := Change{
		AtMS: now.UnixMilli(), SinceMS: now.UnixMilli(), What: what, ID: idOf(t), Severity: t.Severity,
		Kind: alarm.Kind(clean(string(t.Kind), maxName)), Title: clean(t.Title, maxLine), Text: clean(t.Text, maxText),
	}
	if t.SinceMS > 0 {
		c.SinceMS = min(t.SinceMS, c.AtMS)
	}
	for _, place := range t.Where[:min(len(t.Where), maxPlaces)] {
		c.Where = append(c.Where, clean(place, maxName))
	}
	if len(c.Where) == 0 {
		return c
	}
	c.Name = c.Where[0]
	region := RegionOf(c.Name)
	if _, ok := regions[region]; ok && !slices.ContainsFunc(t.Where, func(p string) bool { return RegionOf(p) != region }) {
		c.Region = region
	}
	return c
}
