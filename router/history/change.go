package history

import (
	"cmp"
	"strconv"
	"strings"
	"unicode"

	"github.com/firebreak-dev/firebreak/internal/fleet/trouble"
)

// Change is one change in the fleet.
type Change struct {
	Number uint64 `json:"number"` // rises with each change, also over restarts of the router
	AtMS   int64  `json:"at_unix_ms"`
	What   string `json:"what"`   // app, apps, region, node, alarm, action or router
	Region string `json:"region"` // empty if it concerns no region, or several
	Name   string `json:"name"`   // of the app, node or router; for an alarm, an action and apps, where it is
	Text   string `json:"text"`   // what happened; for an app the region's name follows
	Good   bool   `json:"good"`   // it is no trouble, or ends one

	// SinceMS is when the trouble began, for an alarm. For a router's start it is the router's
	// last sign of life before; zero on its first start.
	SinceMS int64 `json:"since_unix_ms,omitempty"`

	Apps []string `json:"apps,omitempty"` // Set if What is "apps": many apps that came to a region or left it at once

	// Set if What is "alarm": a trouble began or changed its cause, or it is over (Good).
	ID       string           `json:"id,omitempty"` // of the trouble
	Kind     trouble.Kind     `json:"kind,omitempty"`
	Severity trouble.Severity `json:"severity,omitempty"`
	Title    string           `json:"title,omitempty"`
	Where    []string         `json:"where,omitempty"` // its first 64 places

	// Set if What is "action": an operator did something.
	Who  string `json:"who,omitempty"` // name in the operator's certificate; "local" on a unix socket
	Verb string `json:"verb,omitempty"`
}

// Whats returns the values of Change.What.
func Whats() []string { return []string{"app", "apps", "region", "node", "alarm", "action", "router"} }

// String returns the change as a sentence.
func (c Change) String() string {
	switch c.What {
	case "app":
		return "app " + c.Name + " " + c.Text + " " + c.Region
	case "region":
		return "region " + c.Region + " " + c.Text
	case "node":
		return "node " + trouble.NodePath(c.Region, c.Name) + " " + c.Text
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
	text := trouble.WithoutDigits(c.Text)
	switch {
	case c.What == "region": // the reason is as each router sees it
		text, _, _ = strings.Cut(text, ":")
	case c.What == "action": // each router names the first of its processes that it heard
		return strings.Join([]string{c.What, c.Who, c.Text}, "\x00")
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
