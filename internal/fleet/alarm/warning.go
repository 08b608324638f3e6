package alarm

import (
	"cmp"
	"slices"
	"time"

	clusterv1 "github.com/firebreak-dev/firebreak/proto/firebreak/cluster/v1"
)

// maxReportedWarnings limits the warnings that processes put into one result of Warner.Find.
const maxReportedWarnings = 50

// Warner finds the warnings of a fleet. A warning has the form of an alarm, but is never in a list of
// alarms: status fails for every entry there. The zero value is ready. Not safe for concurrent use.
type Warner struct {
	spills  map[spillKey]time.Time // since when each unplanned spill is known
	planned map[spillKey]bool      // the spills that are put down to a drain
	drains  map[drainKey]time.Time // since when each drained worker is known

	rates    errorRates
	failures []Failure // of the last result
}

// Find returns the current warnings, the most urgent first. Call it with each new state of the fleet.
func (w *Warner) Find(fleet Fleet) []Alarm {
	spills := spillsByHome(fleet.Processes)
	before := *w
	*w = Warner{spills: map[spillKey]time.Time{}, planned: map[spillKey]bool{}, drains: map[drainKey]time.Time{}}
	out := w.requestWarnings(fleet, before.rates)
	for _, r := range fleet.Regions {
		if r.isAvoided() {
			continue
		}
		troubles := w.troublesOf(r, spills[r.Name], before, fleet.Now)
		out = append(out, warningsOfApps(r, troubles, fleet.Now)...)
	}
	return MergeWarnings(out, reportedWarnings(fleet.Processes))
}

// MergeWarnings returns one list, with the most urgent warnings first.
func MergeWarnings(lists ...[]Alarm) []Alarm {
	urgency := func(t Alarm) int {
		return slices.IndexFunc(warningRows, func(r Row) bool { return r.Cause == t.Cause })
	}
	all := slices.Concat(lists...)
	slices.SortStableFunc(all, func(a, b Alarm) int { return cmp.Compare(urgency(a), urgency(b)) })
	return all
}

// reportedWarnings returns one warning for all processes that report the same.
func reportedWarnings(processes []Process) []Alarm {
	var all []Alarm
	for _, p := range processes {
		if !p.Answers {
			continue
		}
		for _, found := range WarningsFromProto(p.Report.Facts.GetWarnings()) {
			all = append(all, alarmAt(p, found.Cause, found.Args))
		}
	}
	all = MergeWarnings(mergeEqual(all))
	for i, t := range all {
		if t.Cause == RouteUnserved {
			all[i].Title = t.Heading() + ": " + t.Args["routes"] + " at " + Abbreviate(t.Where)
		}
	}
	return all[:min(len(all), maxReportedWarnings)]
}

// WarningsFromProto reads the warnings in the facts of a process. It leaves out unknown causes.
func WarningsFromProto(all []*clusterv1.Alarm) (out Findings) {
	for _, a := range all[:min(len(all), MaxFindings)] {
		cause := Cause(a.GetCause())
		if slices.ContainsFunc(reportedWarningRows, func(r Row) bool { return r.Cause == cause }) {
			out.Raise(cause, a.GetArgs())
		}
	}
	return out
}
