package history

import (
	"cmp"
	"strconv"
	"strings"
	"unicode"

	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/fleet/app/apphistory"
)

// Change is one change in the fleet. The doc tags of this package's types appear in the router's
// OpenAPI document.
type Change struct {
	Number uint64 `json:"number" doc:"rises with each change, also across restarts of the router, and may skip; each router has its own numbers; 0 for health and deploy"`
	AtMS   int64  `json:"at_unix_ms" doc:"when it happened; for an action, by the clock of the process that carried it out"`
	What   string `json:"what" doc:"alarm: an alarm began, changed, spread or cleared; warning: the same for a warning; action: an operator did something; router: the router started, or could not read its history; region: a region's data became unavailable or outdated, or is current again; node: a node's state changed, or a host joined, left or expired; app: an app appeared in a region or left it; apps: ten or more apps appeared or left within a second; spill: the edges of a region began or ceased to send an app's traffic to other regions; canary: an app's changes began or ceased to wait for a canary; health and deploy, only in an app's history: its healthy machines in a region changed, or it got a new image there"`
	Region string `json:"region" doc:"empty if the change concerns no region, or several"`
	Name   string `json:"name" doc:"the app, node or router; if 'what' is alarm or apps, the first place affected; for an action, the process that carried it out"`
	Text   string `json:"text" doc:"what happened, in words; if 'what' is app or spill, the name of the region completes the sentence"`
	Good   bool   `json:"good" doc:"false if the change is a problem; for an alarm or a warning, true means that it cleared"`

	SinceMS int64 `json:"since_unix_ms,omitempty" doc:"for an alarm, a warning or a canary wait, when it began; for a router, its last sign of life before this start (absent on the first start)"`

	Apps []string `json:"apps,omitempty" doc:"if 'what' is apps: the names of the apps, up to 1 MiB"`

	App    string            `json:"app,omitempty" doc:"the app, if the change is listed only on request for that app"`
	Health *apphistory.State `json:"health,omitempty" doc:"if 'what' is health: the new state"`
	Image  string            `json:"image,omitempty" doc:"if 'what' is deploy: the new image"`

	ID       string         `json:"id,omitempty" doc:"for an alarm or a warning: its ID, which stays the same while it lasts"`
	Kind     alarm.Kind     `json:"kind,omitempty" doc:"for an alarm or a warning: its kind, as in docs/reference/alarms.md"`
	Severity alarm.Severity `json:"severity,omitempty" doc:"for an alarm or a warning: critical, warning or notice"`
	Title    string         `json:"title,omitempty" doc:"for an alarm or a warning: its title"`
	Where    []string       `json:"where,omitempty" doc:"for an alarm or a warning: the first 64 regions or processes that it affects"`

	Who  string `json:"who,omitempty" doc:"for an action: the name in the caller's certificate; local on a node's unix socket, and http on its JSON API"`
	Verb string `json:"verb,omitempty" doc:"for an action: evict, drain, undrain, add, remove, set, route, release, deny, discard, reseed, schema, destroy, forget, token, revoke or authority"`
}

// Whats returns the values of Change.What that a router records.
func Whats() []string {
	return []string{"app", "apps", "region", "node", "alarm", "warning", "action", "router", "spill", "canary"}
}

// IsProblem reports whether the change is about an alarm or a warning.
func (c Change) IsProblem() bool { return c.What == "alarm" || c.What == "warning" }

// String returns the change as a sentence.
func (c Change) String() string {
	switch c.What {
	case "app", "spill":
		return "app " + c.Name + " " + c.Text + " " + c.Region
	case "health", "deploy", "canary":
		return "app " + c.Name + " " + c.Text
	case "region":
		return "region " + c.Region + " " + c.Text
	case "node":
		return "node " + alarm.NodePath(c.Region, c.Name) + " " + c.Text
	case "apps":
		return c.Text
	case "action":
		return c.Who + " " + c.Text + " (through " + c.Name + ")"
	case "router":
		return "router " + c.Name + " " + c.Text
	}
	if c.Title != "" && c.Good {
		return c.Text // it has the title
	}
	return cmp.Or(c.Title, c.Name) + ": " + c.Text
}

// IsOf reports whether the change belongs to the history of an app. Split a change of many apps first.
func (c Change) IsOf(app string) bool {
	return c.App == app || c.Name == app && (c.What == "app" || c.What == "spill")
}

// Each splits a change of many apps into one change per app. It returns any other change as
// it is.
func (c Change) Each() []Change {
	if c.What != "apps" {
		return []Change{c}
	}
	out := make([]Change, len(c.Apps))
	for i, app := range c.Apps {
		out[i] = appChange(c.Region, app, c.Good)
		out[i].Number, out[i].AtMS = c.Number, c.AtMS
	}
	return out
}

// Key returns a key that is equal for the same change as recorded by different routers.
// Numbers and times are left out, because each router has its own.
func (c Change) Key() string {
	text := alarm.WithoutDigits(c.Text)
	switch {
	case c.What == "region": // the reason is as each router sees it
		text, _, _ = strings.Cut(text, ":")
	case c.What == "action": // each router names the first of its processes that it heard
		return strings.Join([]string{c.What, c.Who, c.Text}, "\x00")
	case c.App != "":
		return c.appKey() + strconv.FormatBool(c.Good)
	case c.Title != "":
		text = c.Title + strconv.FormatBool(c.Good)
	}
	return strings.Join([]string{c.What, c.Region, c.Name, text}, "\x00")
}

// RegionOf returns the first part of a place such as "region ams" or "ams/w1".
func RegionOf(place string) string {
	region, _, _ := strings.Cut(strings.TrimPrefix(place, "region "), "/")
	return region
}

// Limits of the texts that other processes supply, in bytes.
const (
	maxName = 160
	maxLine = 400
	maxText = 1000
)

// clean returns a text of another process as one printable line of at most limit bytes.
func clean(text string, limit int) string {
	const more = "…"
	text = strings.Map(func(r rune) rune {
		if !unicode.IsPrint(r) {
			return ' '
		}
		return r
	}, text)
	if len(text) <= limit {
		return text
	}
	return strings.ToValidUTF8(text[:limit-len(more)], "") + more
}
