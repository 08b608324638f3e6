package explain

import (
	"slices"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/fleet/route/routeview"
)

// findAttention picks the fleet's alarms that may concern the URL.
func (a *URLAnswer) findAttention(lines []alarm.Alarm) {
	a.Attention = []alarm.Alarm{}
	for _, line := range lines {
		if a.isExplained(line) {
			continue
		}
		for _, t := range append([]alarm.Alarm{line}, line.Effects...) {
			t.Effects = nil
			if !a.isExplained(t) && (a.isAboutEdges(t) || a.isAboutLabels(t)) {
				a.Attention = append(a.Attention, t)
			}
		}
	}
}

// isExplained reports whether the explanation of the app has an alarm already.
func (a *URLAnswer) isExplained(t alarm.Alarm) bool {
	return a.Explanation != nil && slices.ContainsFunc(a.Explanation.Attention, func(o alarm.Alarm) bool { return o.ID == t.ID })
}

// isAboutEdges leaves out refused claims, because Match.Refused has those of the URL.
func (a *URLAnswer) isAboutEdges(t alarm.Alarm) bool {
	isRefusal := t.Kind == alarm.Route && t.Cause != alarm.SettingsUnmatched
	return !isRefusal && slices.ContainsFunc(a.Edges, func(e routeview.Edge) bool { return slices.Contains(t.Where, e.Name) })
}

// isAboutLabels goes by the text, because a worker's alarm has no argument for an app or a route.
func (a *URLAnswer) isAboutLabels(t alarm.Alarm) bool {
	switch {
	case t.Kind != alarm.LeftOut && t.Kind != alarm.Ignored && t.Kind != alarm.Source:
		return false
	case a.Explanation == nil: // any of them may be why no machine claims the route
		return true
	}
	words := strings.FieldsFunc(t.Text, func(r rune) bool { return strings.ContainsRune(` ,:;"/=`, r) })
	return slices.ContainsFunc(words, func(word string) bool {
		return strings.EqualFold(word, a.Host) || word == a.Route.Host || word == a.Route.App ||
			slices.ContainsFunc(a.Explanation.Machines, func(m Machine) bool { return m.ID == word })
	})
}

// findNotes names the doubtful machines in the route's pool, and the limits of the answer.
func (a *URLAnswer) findNotes() {
	a.Notes = []string{}
	if a.Explanation == nil {
		return
	}
	var unchecked []string
	for _, m := range a.Explanation.Machines {
		if m.Traffic && m.Health == "" {
			unchecked = append(unchecked, m.ID)
		}
	}
	if len(unchecked) > 0 {
		a.Notes = append(a.Notes, "The pool has machines without a health check: "+alarm.Abbreviate(unchecked)+
			". They count as healthy even if their port is wrong.")
	}
	a.Notes = append(a.Notes, LimitsNote)
}

// LimitsNote is the last note of every URL that leads to an app.
const LimitsNote = "This answer does not cover certificates, what settings files do, your own sites, or whether the proxy runs. " +
	"If HTTPS fails, look at the directory proxy.certificates and the proxy's log."
