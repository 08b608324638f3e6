package overview

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
)

// PlotCause is an alarm or a warning that names a region.
type PlotCause struct {
	ID    string      `json:"id" doc:"of an entry in 'alarms' or 'warnings'; the cause is that entry, or one of its effects"`
	Level alarm.Level `json:"level"`
	Title string      `json:"title" doc:"without its places"`
}

// PlotApp is an app that has a problem in a region, or whose traffic leaves it.
type PlotApp struct {
	App   string      `json:"app"`
	Level alarm.Level `json:"level" doc:"empty if no alarm or warning names it"`
	Note  string      `json:"note" doc:"its state in a few words"`

	leaves int // percent of its traffic
}

const maxCauses = 20

// problem is an alarm, an effect of one, or a warning.
type problem struct {
	alarm.Alarm
	level alarm.Level
	line  string // ID of the alarm or warning that the page lists it under
}

// problems are those that name one region, the worst first.
type problems []problem

func (f *Fleet) problemsByRegion() map[string]problems {
	var all problems
	for _, t := range f.Alarms {
		all = append(all, problem{t, t.Severity.Word(), t.ID})
		for _, effect := range t.Effects {
			all = append(all, problem{effect, effect.Severity.Word(), t.ID})
		}
	}
	for _, t := range f.Warnings {
		all = append(all, problem{t, alarm.LevelWarning, t.ID})
	}
	slices.SortStableFunc(all, func(a, b problem) int { return a.level.Rank() - b.level.Rank() })
	homes := map[string]string{}
	for _, e := range f.Edges {
		homes[e.Name] = e.Home
	}
	out := map[string]problems{}
	for _, t := range all {
		for _, region := range regionsOf(t.Alarm, homes) {
			out[region] = append(out[region], t)
		}
	}
	return out
}

// regionsOf returns the regions of an alarm's places. If they are in none, it returns the region that the
// alarm is about: a router reports a hold, but the held change is a region's.
func regionsOf(t alarm.Alarm, homes map[string]string) (regions []string) {
	for _, place := range t.Where {
		if name, ok := strings.CutPrefix(place, "region "); ok {
			regions = append(regions, name)
		} else if name, _, ok := strings.Cut(place, "/"); ok {
			regions = append(regions, name)
		} else if t.Role == alarm.RoleEdge && homes[place] != "" { // a router may have an edge's name
			regions = append(regions, homes[place])
		}
	}
	if len(regions) == 0 && t.Args["region"] != "" {
		return []string{t.Args["region"]}
	}
	slices.Sort(regions)
	return slices.Compact(regions)
}

func (all problems) level() alarm.Level {
	if len(all) == 0 {
		return ""
	}
	return all[0].level
}

func (all problems) has(kind alarm.Kind) bool {
	return slices.ContainsFunc(all, func(t problem) bool { return t.Kind == kind })
}

// causes returns one cause for an alarm and all its effects.
func (all problems) causes() []PlotCause {
	out := []PlotCause{}
	for _, t := range all {
		if len(out) < maxCauses && !slices.ContainsFunc(out, func(c PlotCause) bool { return c.ID == t.line }) {
			out = append(out, PlotCause{t.line, t.level, t.Heading()})
		}
	}
	return out
}

// apps returns the apps that the problems name, each with the level and the note of its worst problem.
func (all problems) apps() map[string]PlotApp {
	out := map[string]PlotApp{}
	for _, t := range slices.Backward(all) {
		for _, app := range t.Apps() {
			out[app] = PlotApp{App: app, Level: t.level, Note: t.noteOn(app)}
		}
	}
	return out
}

func (t problem) noteOn(app string) string {
	switch {
	case t.Args["app"] == app && t.Args["healthy"] != "":
		return t.Args["healthy"] + " of " + t.Args["all"] + " healthy"
	case t.Kind == alarm.Spills:
		return "" // the share says it
	}
	return strings.ToLower(t.Heading())
}

// appsOf returns the apps of a region that have a problem or spill, the worst first.
func appsOf(own problems, spills []spill) []PlotApp {
	byName := own.apps()
	for _, s := range spills {
		app := byName[s.GetApp()]
		app.App = s.GetApp()
		app.leaves = int(s.GetPercent())
		app.Note = strings.TrimPrefix(fmt.Sprintf("%s, %d %% leaves", app.Note, app.leaves), ", ")
		byName[app.App] = app
	}
	out := slices.AppendSeq([]PlotApp{}, maps.Values(byName))
	slices.SortFunc(out, func(a, b PlotApp) int {
		return cmp.Or(a.Level.Rank()-b.Level.Rank(), b.leaves-a.leaves, CompareNames(a.App, b.App))
	})
	return out
}
