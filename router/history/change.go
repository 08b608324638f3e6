package history

import (
	"fmt"
	"slices"
	"strings"
	"unicode"

	"github.com/firebreak-dev/firebreak/internal/fleet/trouble"
	"github.com/firebreak-dev/firebreak/router/overview"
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

	Apps []string `json:"apps,omitempty"` // What is "apps": many apps that came to a region or left it at once

	// What is "alarm": a trouble began or changed its cause, or it is over (Good).
	ID       string           `json:"id,omitempty"` // of the trouble
	Kind     trouble.Kind     `json:"kind,omitempty"`
	Severity trouble.Severity `json:"severity,omitempty"`
	Title    string           `json:"title,omitempty"`

	// What is "action": an operator did something.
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
	}
	return c.Name + ": " + c.Text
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
	text := withoutNumbers(c.Text)
	if c.What == "region" { // the reason is as each router sees it
		text, _, _ = strings.Cut(text, ":")
	}
	return strings.Join([]string{c.What, c.Region, c.Name, text}, "\x00")
}

func appChange(region, app string, there bool) Change {
	text := cameTo
	if !there {
		text = left
	}
	return Change{What: "app", Region: region, Name: app, Text: text, Good: true}
}

// Texts of app changes.
const (
	cameTo = "came to"
	left   = "left"
)

// CombineApps combines changes of single apps with the same text and region into one
// change.
func CombineApps(all []Change) Change {
	first := all[0]
	c := Change{What: "apps", Number: first.Number, AtMS: first.AtMS, Region: first.Region, Name: "region " + first.Region, Good: first.Text != left}
	for _, one := range all {
		c.Apps = append(c.Apps, one.Name)
	}
	slices.SortFunc(c.Apps, overview.CompareNames)
	c.Text = fmt.Sprintf("%d apps %s %s: %s", len(all), first.Text, first.Region, strings.Join(c.Apps[:min(namedAtOnce, len(all))], ", "))
	if more := len(all) - namedAtOnce; more > 0 {
		c.Text += fmt.Sprintf(" and %d more", more)
	}
	return c
}

// withoutNumbers removes digits, so that alarms compare equal if only a number in them
// changed.
func withoutNumbers(text string) string {
	return strings.Map(func(r rune) rune {
		if unicode.IsDigit(r) {
			return -1
		}
		return r
	}, text)
}
