package watch_test

import (
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/evidence"
	"github.com/firebreak-dev/firebreak/internal/lab/memstore"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	"github.com/firebreak-dev/firebreak/region/internal/api/machinequery"
	"github.com/firebreak-dev/firebreak/region/table"
)

// putApps writes one machine for each of the apps app-0 and so on.
func (n *node) putApps(apps int, image string) {
	n.t.Helper()
	var all []table.Machine
	for i := range apps {
		m := mach(fmt.Sprint("m", i), fmt.Sprint("app-", i))
		m.Image = image
		all = append(all, m)
	}
	for part := range slices.Chunk(all, 500) {
		n.put(part...)
	}
}

// addApps adds these apps, with the ids 1 and so on, while the client reads nothing.
func (c *client) addApps(apps int, position []byte) {
	c.t.Helper()
	for i := range apps {
		c.add(app(uint64(i+1), fmt.Sprint("app-", i), position...))
	}
	synctest.Wait()
}

// listsUntil returns how many lists the client gets before an event.
func (c *client) listsUntil(word string) (lists int) {
	c.t.Helper()
	c.until(func(ev *regionv1.WatchResponse) bool {
		if synced(ev) {
			lists++
		}
		return say(ev) == word
	})
	return lists
}

func TestNewChangesComeBeforeOldSnapshots(t *testing.T) {
	const apps, round = 1000, 256
	for _, when := range []string{"before its interest", "while it waits", "after its snapshot"} {
		t.Run(when, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n := start(t, &memstore.Disk{})
				n.putApps(apps, "")
				c := n.watch()
				changed := mach("new", "app-1") // its snapshot would be among the last
				switch when {
				case "before its interest":
					changed.App = "app-500"
					n.put(changed)
				case "after its snapshot":
					changed.App = "web"
					c.add(app(apps+1, "web"))
					c.until(synced)
				}
				c.add(app(apps+2, "empty")) // the session now waits for the client
				synctest.Wait()
				c.addApps(apps, nil)
				waited := 1
				if when != "before its interest" {
					c.listsUntil("+m999") // a round has begun
					n.put(changed)
					waited = round
				}
				if got := c.listsUntil("+new"); got > waited {
					t.Errorf("the change came after %d of %d snapshots, want at most %d", got, apps, waited)
				}
			})
		})
	}
}

func TestTheLastAppOfALongBurstComesFirstIfItWasWrittenLast(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const apps = 3000
		n := start(t, &memstore.Disk{})
		n.putApps(apps, "")
		changed := mach("new", "web")
		changed.Worker = "w2"
		n.remote(record.Incarnation{Node: "w2", Boot: 1, Bits: 1}, 1, machineRecord(t, changed))
		n.hub.SetSuspects(map[fleet.Worker]evidence.Node{"w1": evidence.NodeDown}) // this changes every other app later
		c := n.watch()
		c.add(app(apps+2, "empty")) // the session now waits for the client
		synctest.Wait()
		go func() {
			for i := range apps {
				c.add(app(uint64(i+1), fmt.Sprint("app-", i)))
			}
			c.add(app(apps+1, "web"))
		}()
		synctest.Wait()
		if got := c.listsUntil("+new"); got > 1 {
			t.Errorf("the change came after %d of %d snapshots", got, apps)
		}
	})
}

func TestSmallAppsAreReadTogether(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const apps = 1000
		n := start(t, &memstore.Disk{})
		n.putApps(apps, "")
		st := &counted{Store: n.store}
		n.srv.Reader = &machinequery.Reader{Region: "iad", Store: st, Index: n.hub}
		c := n.watch()
		c.addApps(apps, nil)
		for range apps {
			c.until(synced)
		}
		if got := st.snapshots.Load(); got > 5 {
			t.Errorf("%d readings for %d apps of one machine", got, apps)
		}
	})
}

// overflowHistory makes more changes than the history holds, all in other apps than web.
func (n *node) overflowHistory() {
	for i := range 17 {
		n.putApps(1000, fmt.Sprint(i))
	}
}

func TestAnUnchangedAppResumesHoweverMuchElseHasChanged(t *testing.T) {
	n := start(t, &memstore.Disk{})
	n.put(mach("w", "web"), mach("a", "api"))
	c := n.watch(app(1, "web"))
	_, web := c.until(synced)
	c.add(app(2, "api"))
	_, api := c.until(synced)
	c.end()
	n.put(mach("b", "api"))
	n.overflowHistory()

	c = n.watch(app(1, "web", web...))
	got, _ := c.until(synced)
	want(t, got, "synced")

	c.add(app(2, "api", api...))
	got, _ = c.until(synced)
	want(t, got, "resync", "snapshot", "+a", "+b", "synced")
}

// countedFeeds counts the entries that are read from the feed of a store.
type countedFeeds struct {
	store.Store
	entries atomic.Int64
}

type countedFeed struct {
	store.Feed
	entries *atomic.Int64
}

func (c *countedFeeds) Feed(from store.Position) (store.Feed, error) {
	f, err := c.Store.Feed(from)
	return countedFeed{f, &c.entries}, err
}

func (f countedFeed) Next(ctx context.Context) ([]store.Entry, error) {
	entries, err := f.Feed.Next(ctx)
	f.entries.Add(int64(len(entries)))
	return entries, err
}

func TestPositionsThatAreTooOldCostOneReadingOfTheFeed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := start(t, &memstore.Disk{})
		n.putApps(1, "")
		c := n.watch(app(1, "app-0"))
		_, position := c.until(synced)
		c.end()
		n.overflowHistory()
		n.stop()
		st := &countedFeeds{}
		n = startOver(t, n.disk, nil, func(s store.Store) store.Store { st.Store = s; return st })
		c = n.watch()
		const apps = 20
		c.addApps(apps, position)
		for range apps {
			c.until(synced)
		}
		if got := st.entries.Load(); got > 40 {
			t.Errorf("%d entries were read for %d apps; the feed has 34 since their position", got, apps)
		}
	})
}

func TestResumeDoesNotDecodeTheChangesOfOtherApps(t *testing.T) {
	n := start(t, &memstore.Disk{})
	n.put(mach("w1", "web"))
	c := n.watch(app(1, "web"))
	_, position := c.until(synced)
	n.put(mach("w2", "web"))
	c.end()
	n.putApps(5000, "")
	c = n.watch()
	id := uint64(0)
	allocs := testing.AllocsPerRun(3, func() {
		id++
		c.add(app(id, "web", position...))
		got, _ := c.until(synced)
		want(t, got, "+w2", "synced")
	})
	if allocs > 1000 {
		t.Errorf("%.0f allocations to resume an app with one change among 5,000", allocs)
	}
}

func TestALargeRequestIsServedLikeAnyOther(t *testing.T) {
	n := start(t, &memstore.Disk{})
	c := n.watch(app(1, "web", make([]byte, 4096)...))
	got, _ := c.until(synced)
	want(t, got, "resync", "snapshot", "synced")
	c.add(app(2, "api"))
	c.until(synced)
}
