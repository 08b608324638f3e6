package overview

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"
	"unicode"

	"github.com/firebreak-dev/firebreak/internal/fleet/trouble"
)

// Change is one change in the fleet.
type Change struct {
	Number uint64 `json:"number"` // rises with each change
	AtMS   int64  `json:"at_unix_ms"`
	What   string `json:"what"`   // app, apps, region, node or alarm
	Region string `json:"region"` // empty if it concerns no region
	Name   string `json:"name"`   // of the app or node; for an alarm and for apps, where it is
	Text   string `json:"text"`   // what happened; for an app the region's name follows
	Good   bool   `json:"good"`   // it is no trouble, or ends one

	Apps []string `json:"apps,omitempty"` // What is "apps": many apps that came to a region or left it at once
}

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

const (
	maxChanges  = 1000        // kept in the list
	maxNames    = 100_000     // app names kept in changes of many apps; above that, the oldest such changes are dropped
	gatherFor   = time.Second // moves of apps within this time are combined
	manyAtOnce  = 10          // so many apps or more become one change
	namedAtOnce = 3           // of them appear in its text
)

// Changes keeps the latest changes and the history of the last hour. Safe for concurrent
// use.
type Changes struct {
	History History

	now func() time.Time

	mu      sync.Mutex
	list    []Change
	next    uint64
	updated chan struct{} // closed at the next change
	apps    map[appMove][]string
}

// appMove identifies the apps that came to a region, or left it, within gatherFor.
type appMove struct {
	region string
	there  bool
}

// NewChanges returns an empty list.
func NewChanges(now func() time.Time) *Changes {
	return &Changes{now: now, next: 1, updated: make(chan struct{}), apps: map[appMove][]string{}}
}

// App records that an app came to a region or left it. Many such moves within a second
// become one change.
func (c *Changes) App(region, app string, there bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	of := appMove{region, there}
	if c.apps[of] == nil {
		time.AfterFunc(gatherFor, func() { c.addGathered(of) })
	}
	c.apps[of] = append(c.apps[of], app)
}

func (c *Changes) addGathered(of appMove) {
	c.mu.Lock()
	apps := c.apps[of]
	delete(c.apps, of)
	c.mu.Unlock()
	if len(apps) < manyAtOnce {
		for _, app := range apps {
			c.Add(appChange(of.region, app, of.there))
		}
		return
	}
	all := make([]Change, len(apps))
	for i, app := range apps {
		all[i] = appChange(of.region, app, of.there)
	}
	c.Add(CombineApps(all))
}

// CombineApps combines changes of single apps with the same text and region into one
// change.
func CombineApps(all []Change) Change {
	first := all[0]
	c := Change{What: "apps", Number: first.Number, AtMS: first.AtMS, Region: first.Region, Name: "region " + first.Region, Good: first.Text != left}
	for _, one := range all {
		c.Apps = append(c.Apps, one.Name)
	}
	slices.SortFunc(c.Apps, CompareNames)
	c.Text = fmt.Sprintf("%d apps %s %s: %s", len(all), first.Text, first.Region, strings.Join(c.Apps[:min(namedAtOnce, len(all))], ", "))
	if more := len(all) - namedAtOnce; more > 0 {
		c.Text += fmt.Sprintf(" and %d more", more)
	}
	return c
}

// Add appends a change. It sets its number and time.
func (c *Changes) Add(one Change) {
	c.mu.Lock()
	defer c.mu.Unlock()
	one.Number, one.AtMS = c.next, c.now().UnixMilli()
	c.next++
	if len(c.list) == maxChanges {
		c.list = dropOldest(c.list, maxChanges/10)
	}
	names := 0
	c.list = append(c.list, one)
	for i := len(c.list) - 1; i >= 0; i-- {
		if names += len(c.list[i].Apps); names > maxNames && one.Number > c.list[i].Number && len(c.list[i].Apps) > 0 {
			c.list = slices.Delete(c.list, i, i+1)
		}
	}
	close(c.updated)
	c.updated = make(chan struct{})
}

// dropOldest removes the n oldest changes, those of single apps first: in a busy hour they
// would otherwise push out that a region was lost.
func dropOldest(list []Change, n int) []Change {
	apps := 0
	rest := slices.DeleteFunc(list, func(c Change) bool {
		if c.What == "app" {
			apps++
		}
		return c.What == "app" && apps <= n
	})
	return slices.Delete(rest, 0, max(0, n-apps))
}

// Since returns the changes after a number, the oldest first, and a channel that is closed
// at the next change. A number that is too high comes from before the router's restart;
// then Since returns all changes.
func (c *Changes) Since(number uint64) ([]Change, <-chan struct{}) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if number >= c.next {
		number = 0
	}
	i, _ := slices.BinarySearchFunc(c.list, number+1, func(one Change, n uint64) int {
		if one.Number < n {
			return -1
		}
		return 1
	})
	return slices.Clone(c.list[i:]), c.updated
}

// Compare adds a change for each node whose state differs between the two summaries, and
// for each alarm that is new or over. Nodes of a region that is lost as a whole are left
// out, because the router records that as one change.
func (c *Changes) Compare(before, after *Fleet) {
	c.History.Add(after)
	was := map[string]string{}
	for _, n := range before.Nodes {
		was[n.Role+"/"+n.Region+"/"+n.Name] = n.State
	}
	for _, n := range after.Nodes {
		old, ok := was[n.Role+"/"+n.Region+"/"+n.Name]
		if n.Region != "" && (old == "unreachable" || n.State == "unreachable") {
			continue
		}
		if ok && old != n.State {
			c.Add(Change{What: "node", Region: n.Region, Name: n.Name, Text: "is " + n.State, Good: n.State == "alive"})
		}
	}
	texts := func(f *Fleet) map[string]bool {
		out := map[string]bool{}
		for _, a := range f.Alarms {
			if a.Uncovered() {
				continue // the change of the region or node says this
			}
			out[alarmKey(a)] = true
		}
		return out
	}
	old, now := texts(before), texts(after)
	for _, a := range after.Alarms {
		if !a.Uncovered() && !old[alarmKey(a)] {
			c.Add(Change{What: "alarm", Name: a.Where[0], Text: a.What})
		}
	}
	for _, a := range before.Alarms {
		if !a.Uncovered() && !now[alarmKey(a)] {
			c.Add(Change{What: "alarm", Name: a.Where[0], Text: "over: " + a.What, Good: true})
		}
	}
}

// alarmKey returns what stays the same while an alarm lasts. The text of a hold has no
// counts, and its digits tell workers, machines and routers apart.
func alarmKey(a trouble.Trouble) string {
	if a.Kind == trouble.Held {
		return a.What
	}
	return withoutNumbers(a.What)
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
