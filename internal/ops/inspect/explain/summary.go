package explain

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/fleet/coverage"
)

// Summary says in one phrase how many machines get traffic, or what is known about an app without any.
func (a *Answer) Summary(now time.Time) string {
	var silent []string
	for _, r := range a.silentRegions() {
		since := coverage.SinceText(now, r.AgeMS)
		silent = append(silent, fmt.Sprintf("%d or more in %s, which is unreachable%s", r.AtLeast, r.Region, since))
	}
	switch {
	case len(a.Machines) > 0:
		return strings.Join(append([]string{a.trafficSummary()}, silent...), ", ")
	case len(silent) > 0:
		return "machines of " + a.App + " are known: " + strings.Join(silent, ", ")
	case len(a.Changes) > 0:
		c := a.Changes[0]
		age := coverage.AgeText(now.UnixMilli() - c.AtMS)
		return fmt.Sprintf("no machine of %s is known: it %s %s %s ago", a.App, c.Text, c.Region, age)
	}
	return "no machine of " + a.App + " is known"
}

// DependsOnEdge reports whether edges may differ in the machines that they use: these are in several
// regions, or some edge cannot connect to one.
func (a *Answer) DependsOnEdge() bool {
	return slices.ContainsFunc(a.Machines, func(m Machine) bool { return m.probed || m.Region != a.Machines[0].Region })
}

// isUnknown reports whether no machine of the app is known, also not in a silent region.
func (a *Answer) isUnknown() bool { return len(a.Machines) == 0 && len(a.silentRegions()) == 0 }

func (a *Answer) trafficSummary() string {
	routable := 0
	probed := 0
	restored := 0
	asleep := 0
	held := 0
	var failing, terminating, expired, unreachable bool // such machines get traffic
	for _, m := range a.Machines {
		isDemoted := m.probed && a.Pool != nil
		if m.Traffic && m.Routable && !m.Expired && !m.backup && !isDemoted {
			routable++
		}
		if m.probed {
			probed++
		}
		if m.IsRestored() && !m.Drained {
			restored++
		}
		if m.Asleep {
			asleep++
		}
		if m.Held {
			held++
		}
		unreachable = unreachable || m.Traffic && isDemoted
		failing = failing || m.Traffic && !m.Routable && !m.Terminating
		terminating = terminating || m.Traffic && m.Terminating
		expired = expired || m.Traffic && m.Expired
	}
	verb := "get"
	if routable == 0 && (failing || terminating || expired || unreachable) || len(a.brokenProxies) > 0 {
		verb = "are ready for"
	}
	text := fmt.Sprintf("%d of %d machines of %s %s traffic", routable, len(a.Machines), a.App, verb)
	if a.Tag != "" {
		text += fmt.Sprintf(" for the tag %q", a.Tag)
	}
	if a.Pool != nil {
		text += " from edge " + a.Pool.Edge
	}
	counted := text
	switch {
	case routable > 0:
	case terminating:
		text += "; no healthy machine is available, so edges try those that have been told to stop"
	case failing:
		text += "; no healthy machine is available, so edges try those whose checks fail"
	case expired:
		text += "; no healthy machine is available, so edges try those on expired hosts"
	case unreachable:
		text += "; no healthy machine is available, so the edge tries those to which it could not connect"
	}
	if asleep > 0 {
		text += fmt.Sprintf("; %d asleep", asleep)
	}
	if held > 0 {
		text += fmt.Sprintf("; %d held back", held)
	}
	if restored > 0 {
		text += fmt.Sprintf("; %d restored, which only edges that had them keep", restored)
	}
	switch {
	case probed == 0:
	case a.Pool != nil:
		text += fmt.Sprintf("; %d failed the edge's probes", probed)
	default:
		text += fmt.Sprintf("; %d failed the probes of some edges", probed)
	}
	if len(a.brokenProxies) > 0 {
		text += "; the check of " + alarm.Abbreviate(a.brokenProxies) + " hangs or fails, so requests there may fail or go to other machines"
	}
	if routable == 0 && text == counted {
		text += " (" + a.commonestReason() + ")"
	}
	return text
}

// commonestReason returns the reason that most machines have, with their names.
func (a *Answer) commonestReason() string {
	ids := map[string][]string{}
	best := a.Machines[0].Because
	for _, m := range a.Machines {
		ids[m.Because] = append(ids[m.Because], m.ID)
		if len(ids[m.Because]) > len(ids[best]) {
			best = m.Because
		}
	}
	names := ids[best][0]
	if more := len(ids[best]) - 1; more > 0 {
		names += fmt.Sprintf(" and %d more", more)
	}
	return names + ": " + strings.TrimPrefix(best, "none: ")
}
