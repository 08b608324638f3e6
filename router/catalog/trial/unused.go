package trial

import (
	"maps"
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/router/follow"
)

// A proxy whose home is healthy has no foreign machine in its pool, so its check says nothing about such a row.
// The row's trial rests, and begins anew when the app spills.

func (t *Trials) putAside(e *entry) {
	e.unused = true
	t.record(e)
	t.untested[e.row.Topic] = true
	t.tellAskers(e.row.Topic)
	if !slices.Contains(t.unused[e.row.App], e.row.Region) {
		t.unused[e.row.App] = append(t.unused[e.row.App], e.row.Region)
	}
}

// PoolChanged must be called when an app's pool has changed, before the journal is written and the proxy sees it.
func (t *Trials) PoolChanged(app string, now time.Time) {
	regions := t.unused[app]
	delete(t.unused, app)
	for _, region := range regions {
		topic := Topic{region, app}
		if t.entries[topic] != nil && !t.cfg.Catalog.Uses(topic) {
			t.unused[app] = append(t.unused[app], region)
			continue
		}
		for _, k := range slices.SortedFunc(maps.Keys(t.entries[topic]), follow.Compare) {
			if next := *t.entries[topic][k]; next.unused {
				next.since = now
				t.open(next)
			}
		}
	}
}
