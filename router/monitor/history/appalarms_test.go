package history

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/fleet/app/apphistory"
	"github.com/firebreak-dev/firebreak/router/monitor/overview"
)

// notReady shows l that two nodes of fra have an alarm about some apps, one round later.
func notReady(l *Log, answers bool, apps ...fleet.App) {
	f := &overview.Fleet{Regions: []overview.Region{{Name: "fra", Answers: answers}}}
	for _, node := range []string{"fra/w1", "fra/w2"} {
		if len(apps) > 0 {
			args := alarm.Args{"apps": alarm.NameFew("app", slices.Values(apps)), "app_list": alarm.ListApps(apps), "region": "fra", "reason": "x"}
			f.Troubles = append(f.Troubles, alarm.New(alarm.AppsUnroutable, []string{node}, args))
		}
	}
	time.Sleep(15 * time.Second)
	l.Observe(f)
}

func ofApp(l *Log, app string) []Change {
	list, _ := l.Changes(Query{App: app})
	return list.Changes
}

func TestEachAppJoinsAndLeavesASharedAlarmAtItsOwnTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const began = `! App not ready: web in fra: No machine of apps "a", "b", "c" and 1 more is ready for traffic in region fra: x.`
		dir := t.TempDir()
		l, stop := start(t, dir)
		notReady(l, true, "a")
		notReady(l, true, "a", "b", "c", "web")
		notReady(l, false)
		stop()
		l, _ = start(t, dir)
		notReady(l, true) // it has not heard from all nodes yet
		notReady(l, true, "a", "web")
		expect(t, ofApp(l, "web"), began)

		time.Sleep(time.Hour)
		now := time.Now().UnixMilli()
		expect(t, l.AppHistory("web", apphistory.Interval{FromMS: now - 1, ToMS: now}, nil, nil).Changes, began)
		notReady(l, true, "a")
		expect(t, ofApp(l, "web"), began, "cleared: App not ready: web in fra")
		expect(t, changes(l, "alarm"))
		if n := len(ofApp(l, AnyApp)); n != 7 {
			t.Errorf("%d changes of all apps, want four beginnings and three ends", n)
		}
	})
}

func TestTheWaitsOfOneAppEvictNoOthers(t *testing.T) {
	l := New(Config{})
	web := Wait{Region: "fra", App: "web", Machine: "m1", Proxies: []string{"e1"}}
	l.ObserveWaits([]Wait{web, web})
	l.ObserveWaits([]Wait{web})
	for range 7000 {
		l.ObserveWaits([]Wait{{Region: "fra", App: "noisy"}})
		l.ObserveWaits(nil)
	}
	list := ofApp(l, "web")
	expect(t, list, "! app web waits for a canary in fra: e1 did not confirm machine m1", "app web no longer waits for a canary in fra")
	if len(ofApp(l, "noisy")) == 14_000 {
		t.Error("the noisy app has lost nothing")
	}
}
