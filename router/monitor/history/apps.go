package history

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/firebreak-dev/firebreak/router/monitor/overview"
)

const (
	gatherFor   = time.Second // moves of apps within this time are combined
	manyAtOnce  = 10          // so many apps or more become one change
	namedAtOnce = 3           // of them appear in its text
	maxAppNames = 1 << 20     // bytes of the names that one change lists; its text counts all
)

// appMove identifies the apps that came to a region, or left it, within gatherFor.
type appMove struct {
	region string
	there  bool
}

// appMoves has the moves that are not recorded yet. It has its own lock, so that the directory
// never waits for a query.
type appMoves struct {
	mu   sync.Mutex
	apps map[appMove][]string
}

// App records that an app came to a region or left it. Many such moves within a second
// become one change.
func (l *Log) App(region, app string, there bool) {
	l.moves.mu.Lock()
	defer l.moves.mu.Unlock()
	move := appMove{region, there}
	if l.moves.apps[move] == nil {
		time.AfterFunc(gatherFor, func() { l.addGathered(move) })
	}
	l.moves.apps[move] = append(l.moves.apps[move], app)
}

func (l *Log) addGathered(move appMove) {
	l.moves.mu.Lock()
	apps := l.moves.apps[move]
	delete(l.moves.apps, move)
	l.moves.mu.Unlock()
	all := make([]Change, len(apps))
	for i, app := range apps {
		all[i] = appChange(move.region, app, move.there)
	}
	if len(all) >= manyAtOnce {
		all = []Change{CombineApps(all)}
	}
	for _, c := range all {
		l.Add(c)
	}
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
	size := 0
	for i, app := range c.Apps {
		if size += len(app) + len(`"",`); size > maxAppNames {
			c.Apps = slices.Clone(c.Apps[:i])
			break
		}
	}
	return c
}
