package history

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/router/monitor/overview"
)

func root(id string, cause alarm.Cause, where ...string) alarm.Alarm {
	return alarm.Alarm{ID: id, Kind: "kind", Severity: alarm.Warning, Cause: cause, Where: where, Title: id, Text: string(cause), What: "nine lines"}
}

// observe shows l the alarms, one round of the monitor later.
func observe(l *Log, alarms ...alarm.Alarm) {
	time.Sleep(15 * time.Second)
	l.Observe(&overview.Fleet{Alarms: alarms, Regions: []overview.Region{{Name: "iad", Answers: true}, {Name: "ams", Answers: true}}})
}

func TestAnAlarmIsOverOnlyWhenItIsNeitherRootNorEffect(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := New(Config{})
		low, full, dead := root("disk", "low", "iad/w1"), root("disk", "full", "iad/w1"), root("node", "dead", "iad/w1")
		low.SinceMS = time.Now().UnixMilli() - 5000
		dead.Effects = []alarm.Alarm{full, root("never a root", "x", "iad/w2")}
		observe(l, low)
		observe(l, low)
		observe(l, full)
		observe(l, dead)
		observe(l, full)
		observe(l)
		list := changes(l, "alarm")
		expect(t, list, "! disk: low", "! disk: full", "! node: dead", "cleared: node", "cleared: disk")
		if c := list[len(list)-1]; c.SinceMS != low.SinceMS || c.Region != "iad" || c.Kind != "kind" || c.Severity != alarm.Warning || c.ID != "disk" {
			t.Errorf("the end is %+v", c)
		}
	})
}

func TestAnAlarmIsRecordedOnceForEachPlaceThatItSpreadsTo(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := New(Config{})
		for range 3 {
			observe(l, root("node", "dead", "iad/w1"))
			observe(l, root("node", "dead", "iad/w1", "ams/w1"))
		}
		if list := changes(l, "alarm"); len(list) != 2 || list[1].Region != "" || len(list[1].Where) != 2 {
			t.Errorf("got %+v, want two changes, the second in two regions", list)
		}
	})
}

func TestAnAlarmAtSeveralPlacesIsOverWhenTheLastRecovers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := New(Config{})
		observe(l, root("at w1", "low", "iad/w1", "iad/w2"))
		observe(l, root("at w2", "low", "iad/w2"))
		expect(t, changes(l, "alarm"), "! at w1: low")
		observe(l)
		expect(t, changes(l, "alarm"), "! at w1: low", "cleared: at w1")
	})
}

func TestAnAlarmInASilentRegionStaysOpen(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := New(Config{})
		observe(l, root("disk", "low", "iad/w1"))
		l.Observe(&overview.Fleet{Regions: []overview.Region{{Name: "iad"}}})
		expect(t, changes(l, "alarm"), "! disk: low")
		l.Observe(&overview.Fleet{}) // the region was removed
		expect(t, changes(l, "alarm"), "! disk: low", "cleared: disk")
	})
}

func TestARestartNeitherEndsNorBeginsAnAlarm(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir, lasts, ends := t.TempDir(), root("lasts", "low", "iad/w1"), root("ends", "dead", "edge-1")
		l, stop := start(t, dir)
		observe(l, lasts, ends)
		began := time.Now().UnixMilli()
		stop()
		_, stop = start(t, dir) // rewrites the file
		stop()

		l, _ = start(t, dir)
		l.Observe(&overview.Fleet{Alarms: []alarm.Alarm{root("nobody has answered yet", "x")}})
		observe(l)
		observe(l, lasts)
		expect(t, changes(l, "alarm"), "! lasts: low", "! ends: dead")
		time.Sleep(endAfter)
		l.Observe(&overview.Fleet{Alarms: []alarm.Alarm{lasts}, Edges: []overview.Edge{{Name: "edge-1", State: "unreachable"}}})
		expect(t, changes(l, "alarm"), "! lasts: low", "! ends: dead")
		observe(l, lasts)
		list := changes(l, "alarm")
		expect(t, list, "! lasts: low", "! ends: dead", "cleared: ends")
		if since := list[len(list)-1].SinceMS; since != began {
			t.Errorf("it lasted since %d, want %d", since, began)
		}
	})
}

func TestOpenAlarmsAreBoundedForEachRegion(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := New(Config{})
		var all []alarm.Alarm
		for i := range 2 * maxOpen {
			all = append(all, root(fmt.Sprint(i), "x", "iad/w1"))
		}
		observe(l, append(all, root("other", "x", "ams/w1"))...)
		if len(l.state.open) != maxOpen+1 || l.state.open["other"] == nil {
			t.Errorf("%d are open, and that of the other region is %v", len(l.state.open), l.state.open["other"])
		}
	})
}
