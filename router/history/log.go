// Package history keeps what happened in a fleet, as one router saw it.
package history

import (
	"slices"
	"sync"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet/trouble"
	"github.com/firebreak-dev/firebreak/router/overview"
)

const (
	maxChanges  = 1000        // kept in the list
	maxNames    = 100_000     // app names kept in changes of many apps; above that, the oldest such changes are dropped
	gatherFor   = time.Second // moves of apps within this time are combined
	manyAtOnce  = 10          // so many apps or more become one change
	namedAtOnce = 3           // of them appear in its text
)

// Log keeps the latest changes and the history of the last hour. Safe for concurrent
// use.
type Log struct {
	curve    curve
	keptFrom int64
	before   *overview.Fleet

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

// New returns an empty list.
func New(cfg Config) *Log {
	return &Log{now: time.Now, keptFrom: time.Now().UnixMilli(), next: 1, updated: make(chan struct{}), apps: map[appMove][]string{}}
}

// App records that an app came to a region or left it. Many such moves within a second
// become one change.
func (c *Log) App(region, app string, there bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	of := appMove{region, there}
	if c.apps[of] == nil {
		time.AfterFunc(gatherFor, func() { c.addGathered(of) })
	}
	c.apps[of] = append(c.apps[of], app)
}

func (c *Log) addGathered(of appMove) {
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

// Add appends a change. It sets its number and time.
func (c *Log) Add(one Change) {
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
func (c *Log) Since(number uint64) ([]Change, <-chan struct{}) {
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

// Observe adds a change for each node whose state differs between the two summaries, and
// for each alarm that is new or over. Nodes of a region that is lost as a whole are left
// out, because the router records that as one change.
func (c *Log) Observe(after *overview.Fleet) {
	c.curve.Add(after)
	before := c.before
	if c.before = after; before == nil {
		return
	}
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
	texts := func(f *overview.Fleet) map[string]bool {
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

// Config configures a Log.
type Config struct{}

// Query selects changes. The zero value selects all.
type Query struct {
	After  uint64   // only changes with a higher number
	Before uint64   // only changes with a lower number; zero for all
	FromMS int64    // only changes of this time or later
	What   []string // only changes of these sorts; empty for all
	Limit  int      // only the newest so many; zero for all
}

// Changes is the answer to a Query.
type Changes struct {
	Changes    []Change `json:"changes"`           // the oldest first
	Cut        bool     `json:"cut"`               // the limit left out older changes
	KeptFromMS int64    `json:"kept_from_unix_ms"` // the earliest time of which the router knows
}

// Changes returns the selected changes, and a channel that is closed at the next change.
func (c *Log) Changes(q Query) (Changes, <-chan struct{}) {
	list, more := c.Since(q.After)
	list = slices.DeleteFunc(append([]Change{}, list...), func(one Change) bool {
		return one.AtMS < q.FromMS || q.Before > 0 && one.Number >= q.Before || len(q.What) > 0 && !slices.Contains(q.What, one.What)
	})
	out := Changes{Changes: list, KeptFromMS: c.keptFrom}
	if q.Limit > 0 && len(list) > q.Limit {
		out.Changes, out.Cut = list[len(list)-q.Limit:], true
	}
	return out, more
}

// Curve has the fleet's figures over time.
type Curve struct {
	Points     []Point `json:"points"`            // the oldest first
	StepMS     int64   `json:"step_ms"`           // time that one point stands for
	KeptFromMS int64   `json:"kept_from_unix_ms"` // the earliest time of which the router knows
}

// Curve returns the figures of the last span.
func (c *Log) Curve(span time.Duration) Curve { return Curve{c.curve.List(), historyStep, c.keptFrom} }
