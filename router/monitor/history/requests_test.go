package history

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/fleet/app/apphistory"
	"github.com/firebreak-dev/firebreak/internal/fleet/app/requestcount"
	"github.com/firebreak-dev/firebreak/router/monitor/overview"
)

func requestsOf(app, region string, requests, errors uint64) requestcount.App {
	counts := requestcount.Counts{Requests: requests, Errors: errors}
	return requestcount.App{
		Key:     requestcount.Key{App: app, Origin: requestcount.Origin{Region: region}},
		Windows: requestcount.Windows{Counts: counts},
	}
}

// observeAfter shows l a fleet of two regions, some time later.
func observeAfter(l *Log, d time.Duration, f overview.Fleet) {
	time.Sleep(d)
	f.Regions = []overview.Region{{Name: "ams", Answers: true}, {Name: "iad", Answers: true}}
	l.Observe(&f)
}

func shopInIAD(l *Log) AppHistory {
	now := time.Now()
	week := apphistory.Interval{FromMS: now.Add(-Retention).UnixMilli(), ToMS: now.UnixMilli()}
	return l.AppHistory("shop", week, map[string][]apphistory.Record{"iad": nil}, func(string) bool { return true })
}

func TestAWarningHasAStartAndAnEndAlsoAcrossARestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		warns := func(title string) overview.Fleet {
			w := alarm.Alarm{ID: "w", Cause: alarm.RequestsFail, Title: title, Text: "many", Where: []string{"region iad"}, Args: alarm.Args{"app": "shop"}}
			return overview.Fleet{Warnings: []alarm.Alarm{w}}
		}
		dir := t.TempDir()
		l, stop := start(t, dir)
		observeAfter(l, time.Minute, warns("shop"))
		observeAfter(l, time.Minute, warns("shop v2"))
		stop()
		l, _ = start(t, dir)
		observeAfter(l, time.Minute, warns("shop v2"))
		observeAfter(l, time.Minute, overview.Fleet{})
		expect(t, changes(l, "warning"), "! shop: many", "! shop v2: many", "cleared: shop v2")
		expect(t, changes(l, "alarm"))
		expect(t, ofApp(l, "shop"), "! Requests fail: shop in iad: many", "cleared: Requests fail: shop in iad")
	})
}

func TestAnAppsRequestsOutlastARestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		l, stop := start(t, dir)
		first := time.Now().Add(time.Minute).UnixMilli()
		observeAfter(l, time.Minute, overview.Fleet{Requests: []requestcount.App{requestsOf("shop", "iad", 600, 0)}})
		observeAfter(l, time.Second, overview.Fleet{Requests: []requestcount.App{requestsOf("shop", "iad", 1, 1)}})
		stop()
		l, stop = start(t, dir) // it rewrites the file
		observeAfter(l, 59*time.Second, overview.Fleet{Requests: []requestcount.App{requestsOf("shop", "iad", 120, 60)}})
		stop()
		l, _ = start(t, dir)
		want := []RequestPoint{{first, 10, 0}, {first + 60_000, 2, 1}}
		if diff := cmp.Diff(want, shopInIAD(l).Regions[0].Requests); diff != "" {
			t.Error(diff)
		}
	})
}

func TestTheRequestsOfABusyRegionAreBoundedAndLeaveRoomForOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var f overview.Fleet
		for i := range requestcount.MaxApps {
			f.Requests = append(f.Requests, requestsOf(fmt.Sprint("app-", i), "ams", 9, 9))
		}
		f.Requests = append(f.Requests, requestsOf("shop", "iad", 60, 0))
		l := New(Config{})
		for range 1000 {
			observeAfter(l, 2*time.Minute, f)
		}
		got := shopInIAD(l)
		if l.state.sampled > maxSampledCounts || len(l.state.samples) != maxSampledCounts/51 {
			t.Errorf("%d samples have %d counts", len(l.state.samples), l.state.sampled)
		}
		if points := got.Regions[0].Requests; got.RequestStepMS != 120_000 || len(points) != len(l.state.samples) || points[0].Requests != 1 {
			t.Errorf("%d points, one every %d ms", len(points), got.RequestStepMS)
		}
	})
}
