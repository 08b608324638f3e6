package overview

import (
	"cmp"
	"math"
	"slices"

	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
)

// Picture is what the page draws of a fleet. It judges nothing itself: a region has a problem if an
// alarm or a warning names it.
type Picture struct {
	Regions    []Plot  `json:"regions" doc:"the worst first"`
	Arrows     []Arrow `json:"arrows" doc:"where traffic leaves a home, and closed paths; at most 12, the worst first"`
	MoreArrows int     `json:"more_arrows" doc:"how many arrows are left out"`
	Globals    Marks   `json:"global_nodes"`
	Routers    Marks   `json:"routers"`
	Edges      Marks   `json:"edges" doc:"the edges without a home"`
}

// Plot is one region of the picture.
type Plot struct {
	Region    string      `json:"region"`
	Level     alarm.Level `json:"level" doc:"of the worst alarm or warning that names it: critical, major, warning or minor; empty if none does"`
	Condition string      `json:"condition" doc:"the first that applies: down, unknown, failing, held, stale, closed, drained, spills, problem or ok"`
	Prominent bool        `json:"prominent" doc:"its condition is not ok, or it has apps to show"`
	Causes    []PlotCause `json:"causes" doc:"the alarms and warnings that name it; at most 20, the worst first"`
	Drained   bool        `json:"drained"`
	ClosedTo  string      `json:"closed_to" doc:"the edges that cannot reach it, in words; empty for none"`
	Hosts     Marks       `json:"hosts"`
	Edges     Marks       `json:"edges" doc:"the edges whose home it is"`
	Apps      []PlotApp   `json:"apps" doc:"the apps that have a problem here, or whose traffic leaves; at most 3, the worst first"`
	MoreApps  int         `json:"more_apps" doc:"how many other such apps are known"`
}

// Marks summarizes some processes.
type Marks struct {
	Up    int    `json:"up"`
	All   int    `json:"all"`
	Marks []Mark `json:"marks" doc:"at most 24, the worst first"`
}

// Mark is one process.
type Mark struct {
	Name  string `json:"name"`
	State string `json:"state" doc:"down, doubt, unknown or up; unknown if its whole region does not answer"`
}

const (
	maxMarks    = 24
	maxPlotApps = 3
)

// conditions are those of a region, the worst first.
var conditions = []string{"down", "unknown", "failing", "held", "stale", "closed", "drained", "spills", "problem", "ok"}

// markStates are the states of a mark, the worst first.
var markStates = []string{"down", "doubt", "unknown", "up"}

// Draw returns the picture of a fleet. It is a pure function.
func (f *Fleet) Draw() *Picture {
	marks := f.marksByCluster()
	problems := f.problemsByRegion()
	spills := f.spillsByHome()
	closed := f.closedArrows()
	arrows := arrowsOf(spills, problems, closed)
	p := &Picture{
		Regions: []Plot{}, Arrows: arrows[:min(len(arrows), maxArrows)], MoreArrows: max(0, len(arrows)-maxArrows),
		Globals: marks[cluster{alarm.RoleGlobal, ""}].finish(),
		Routers: marks[cluster{alarm.RoleRouter, ""}].finish(),
		Edges:   marks[cluster{alarm.RoleEdge, ""}].finish(),
	}
	for _, r := range f.Regions {
		own := problems[r.Name]
		apps := appsOf(own, spills[r.Name])
		plot := Plot{
			Region: r.Name, Level: own.level(), Condition: conditionOf(r, own), Causes: own.causes(),
			Drained: r.Draining, ClosedTo: closedTo(r.Name, closed),
			Hosts: marks[cluster{alarm.RoleRegion, r.Name}].finish(),
			Edges: marks[cluster{alarm.RoleEdge, r.Name}].finish(),
			Apps:  apps[:min(len(apps), maxPlotApps)], MoreApps: max(0, len(apps)-maxPlotApps),
		}
		plot.Prominent = plot.Condition != "ok" || len(apps) > 0
		p.Regions = append(p.Regions, plot)
	}
	slices.SortFunc(p.Regions, comparePlots)
	return p
}

// comparePlots puts the worst region first.
func comparePlots(a, b Plot) int {
	rank := func(p Plot) int {
		if !p.Prominent {
			return math.MaxInt16
		}
		return p.Level.Rank()
	}
	conditionRank := slices.Index(conditions, a.Condition) - slices.Index(conditions, b.Condition)
	return cmp.Or(rank(a)-rank(b), conditionRank, CompareNames(a.Region, b.Region))
}

// conditionOf returns the one word that describes a region best.
func conditionOf(r Region, own problems) string {
	switch {
	case !r.Answers && len(own) > 0:
		return "down"
	case !r.Answers:
		return "unknown"
	case own.has(alarm.FailedRequests):
		return "failing"
	case own.has(alarm.Held):
		return "held"
	case !r.Covered:
		return "stale"
	case own.has(alarm.Path):
		return "closed"
	case r.Draining:
		return "drained"
	case own.has(alarm.Spills):
		return "spills"
	case len(own) > 0:
		return "problem"
	}
	return "ok"
}

// closedTo names the edges that cannot reach a region.
func closedTo(region string, closed []Arrow) string {
	var names []string
	for _, a := range closed {
		if a.To == region {
			names = append(names, a.Edge)
		}
	}
	return alarm.Abbreviate(names)
}

// cluster names the processes of one role in one region. The region of an edge is its home.
type cluster struct{ role, region string }

func (f *Fleet) marksByCluster() map[cluster]Marks {
	answers := map[string]bool{}
	for _, r := range f.Regions {
		answers[r.Name] = r.Answers
	}
	out := map[cluster]Marks{}
	add := func(c cluster, isUp bool, mark Mark) {
		m := out[c]
		m.Marks = append(m.Marks, mark)
		m.All++
		if isUp {
			m.Up++
		}
		out[c] = m
	}
	for _, n := range f.Nodes {
		mark := Mark{n.Name, markState(n.State, n.Reason == "")}
		if n.Role == alarm.RoleRegion && !answers[n.Region] && n.State != alarm.Alive {
			mark.State = "unknown"
		}
		add(cluster{n.Role, n.Region}, n.State == alarm.Alive, mark)
	}
	for _, e := range f.Edges {
		c := cluster{alarm.RoleEdge, e.Home}
		if _, known := answers[e.Home]; !known {
			c.region = ""
		}
		add(c, e.State == alarm.Alive, Mark{e.Name, markState(e.State, e.Ready && e.Reason == "")})
	}
	return out
}

func markState(state string, isWell bool) string {
	switch {
	case state == alarm.Alive && isWell:
		return "up"
	case slices.Contains([]string{alarm.Alive, alarm.Suspected, "draining", "restarting", Joining}, state):
		return "doubt"
	}
	return "down"
}

// finish sorts the marks, and keeps the worst.
func (m Marks) finish() Marks {
	slices.SortFunc(m.Marks, func(a, b Mark) int {
		return cmp.Or(slices.Index(markStates, a.State)-slices.Index(markStates, b.State), CompareNames(a.Name, b.Name))
	})
	m.Marks = append([]Mark{}, m.Marks[:min(len(m.Marks), maxMarks)]...)
	return m
}
