package alarm

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// Calm is the headline of a fleet without alarms and warnings.
const Calm = "Nothing needs attention."

// maxInHeadline limits the titles in a headline. Three are enough for two faults and one of their effects.
const maxInHeadline = 3

// Level is the word by which people read how bad a problem is.
type Level string

// The levels. The first three are the severities of alarms.
const (
	LevelCritical Level = "critical"
	LevelMajor    Level = "major"
	LevelMinor    Level = "minor"
	LevelWarning  Level = "warning"
)

// byUrgency has warnings before minor alarms, because many warnings are about traffic.
var byUrgency = []Level{LevelCritical, LevelMajor, LevelWarning, LevelMinor}

// Rank is lowest for the most urgent level. An unknown or empty level comes last.
func (l Level) Rank() int {
	if i := slices.Index(byUrgency, l); i >= 0 {
		return i
	}
	return len(byUrgency)
}

// Word returns the level of an alarm with this severity. JSON and metrics have the severity itself.
func (s Severity) Word() Level {
	switch s {
	case Warning:
		return LevelMajor
	case Notice:
		return LevelMinor
	}
	return Level(s)
}

// Entry is an alarm or a warning in a list of both.
type Entry struct {
	Alarm
	Level Level
}

// Problems lists all that needs attention, the most urgent first.
func Problems(alarms, warnings []Alarm) []Entry {
	var all []Entry
	for _, a := range alarms {
		all = append(all, Entry{a, a.Severity.Word()})
	}
	for _, w := range warnings {
		all = append(all, Entry{w, LevelWarning})
	}
	slices.SortStableFunc(all, func(a, b Entry) int { return cmp.Compare(a.Level.Rank(), b.Level.Rank()) })
	return all
}

// Headline returns the sentence with which status, top and the page begin.
func Headline(alarms, warnings []Alarm) string {
	all := Problems(alarms, warnings)
	if len(all) == 0 {
		return Calm
	}
	parts := distinctTitles(all)
	if more := len(parts) - maxInHeadline; more > 0 {
		parts = append(parts[:maxInHeadline], fmt.Sprintf("and %d more", more))
	}
	return strings.Join(parts, "; ") + "."
}

// distinctTitles lists each title once, because each router raises its own alarm for a hold. Titles that
// differ only in their region become one: "App not ready: web in fra and iad".
func distinctTitles(all []Entry) []string {
	var stems []string
	regions := map[string][]string{} // by stem
	for _, e := range all {
		region := cmp.Or(e.Args["region"], e.Region)
		stem, hasRegion := strings.CutSuffix(e.Title, " in "+region)
		if _, listed := regions[stem]; !listed {
			stems = append(stems, stem)
			regions[stem] = nil
		}
		if hasRegion && !slices.Contains(regions[stem], region) {
			regions[stem] = append(regions[stem], region)
		}
	}
	for i, stem := range stems {
		if names := regions[stem]; len(names) > 0 {
			stems[i] += " in " + JoinNames(names)
		}
	}
	return stems
}
