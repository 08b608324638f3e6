package history

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/firebreak-dev/firebreak/router/monitor/overview"
)

// start returns a log that writes to dir, and a function that stops it.
func start(t *testing.T, dir string) (l *Log, stop func()) {
	l = New(Config{Dir: dir, Router: "r1"})
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan struct{})
	go func() {
		defer close(done)
		_ = l.Run(ctx)
	}()
	stop = func() { cancel(); <-done }
	t.Cleanup(stop)
	return l, stop
}

func changes(l *Log, what ...string) []Change {
	list, _ := l.Changes(Query{What: what})
	return list.Changes
}

// expect compares the sentences of changes. A problem begins with "!".
func expect(t *testing.T, list []Change, want ...string) {
	t.Helper()
	var got []string
	for _, c := range list {
		got = append(got, map[bool]string{false: "! "}[c.Good]+c.String())
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("changes (-want +got):\n%s", diff)
	}
}

func TestStatesOfNodesAreChangesButNotTheOutageOfTheirRegion(t *testing.T) {
	l := New(Config{})
	for _, state := range []string{"alive", "restarting", "alive", "unreachable", "alive"} {
		l.Observe(&overview.Fleet{Nodes: []overview.Node{{Region: "ams", Name: "w2", State: state}}})
	}
	expect(t, changes(l, "node"), "! node ams/w2 is restarting", "node ams/w2 is alive")
}

func TestManyAppsThatMoveAtOnceAreOneChange(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := New(Config{})
		for i := range 150 {
			l.App("iad", fmt.Sprint("app-", i), false)
		}
		time.Sleep(time.Millisecond)
		l.App("iad", "web", true)
		time.Sleep(2 * time.Second)
		list := changes(l, "app", "apps")
		expect(t, list, "! 150 apps left iad: app-0, app-1, app-2 and 147 more", "app web came to iad")
		expect(t, list[0].Each()[10:11], "app app-10 left iad")
		one, _ := l.Changes(Query{App: "app-77"})
		expect(t, one.Changes, "app app-77 left iad")
	})
}

func TestQueriesSelectChanges(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := New(Config{})
		for i, region := range []string{"ams", "ams", "ams", "iad"} {
			time.Sleep(time.Hour)
			l.Add(Change{What: "region", Region: region, Text: fmt.Sprint(i)})
		}
		all := changes(l, "region")
		for want, q := range map[string]Query{
			"0123":   {},
			"23 cut": {Limit: 2},
			"23":     {After: all[1].Number, Limit: 2},
			"1 cut":  {Before: all[2].Number, Limit: 1},
			"123":    {FromMS: all[1].AtMS},
			"012":    {After: all[3].Number + 1, Before: all[3].Number}, // another router's number
			"":       {After: all[3].Number},
		} {
			q.What = []string{"region"}
			list, _ := l.Changes(q)
			got := ""
			for _, c := range list.Changes {
				got += c.Text
			}
			if got += map[bool]string{true: " cut"}[list.Cut]; got != want {
				t.Errorf("%+v selects %q, want %q", q, got, want)
			}
		}
	})
}

func TestAChangeWakesWatchers(t *testing.T) {
	l := New(Config{})
	_, updated := l.Changes(Query{})
	l.Add(Change{What: "app"})
	select {
	case <-updated:
	default:
		t.Error("the channel is still open")
	}
}

func TestANoisyRegionPushesOutOnlyItsOwnChanges(t *testing.T) {
	if testing.Short() {
		t.Skip("adds megabytes of changes, in one goroutine")
	}
	l := New(Config{})
	for _, what := range []string{"alarm", "app", "node"} {
		l.Add(Change{What: what, Region: "ams", Name: "ams/w1", Text: "quiet"})
	}
	l.Add(Change{What: "action", Region: "iad", Name: "g1", Text: "quiet"})
	for _, what := range []string{"alarm", "app", "node", "action"} {
		for range budgets[classes[what]] / maxText {
			l.Add(Change{What: what, Region: "iad", Name: "iad/w1", Text: strings.Repeat("x", maxText)})
		}
	}
	if quiet := slices.DeleteFunc(changes(l), func(c Change) bool { return c.Text != "quiet" }); len(quiet) != 4 {
		t.Errorf("of 4 quiet changes these are left: %v", quiet)
	}
	for class, p := range l.state.pools {
		if p.size > budgets[class] {
			t.Errorf("%s take %d bytes, over their budget", class, p.size)
		}
	}
	noisy, _ := l.Changes(Query{What: []string{"alarm"}, Limit: 1})
	starts, _ := l.Changes(Query{What: []string{"router"}})
	if noisy.DroppedUntilMS == 0 || starts.DroppedUntilMS != 0 {
		t.Errorf("alarms were dropped until %d, starts until %d; want a time for alarms only", noisy.DroppedUntilMS, starts.DroppedUntilMS)
	}
}

func TestAWeekIsKeptAndNoMore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, _ := start(t, "")
		began := time.Now()
		l.Add(Change{What: "region", Region: "iad", Text: "is old"})
		time.Sleep(Retention - time.Minute)
		if list, _ := l.Changes(Query{}); len(list.Changes) != 2 || list.KeptFromMS != began.UnixMilli() {
			t.Errorf("just before a week: %+v", list)
		}
		time.Sleep(2*time.Minute + time.Second)
		synctest.Wait()
		if list, _ := l.Changes(Query{}); len(list.Changes) != 0 || list.KeptFromMS != time.Now().Add(-Retention).UnixMilli() {
			t.Errorf("after a week: %+v", list)
		}
		if size := l.state.pools["troubles"].size; size != 0 {
			t.Errorf("%d bytes are still in memory", size)
		}
	})
}

func TestCurvesAreThinnedAndKeepTheWorstFigures(t *testing.T) {
	if testing.Short() {
		t.Skip("observes eight days, in one goroutine")
	}
	synctest.Test(t, func(t *testing.T) {
		l := New(Config{})
		l.Observe(&overview.Fleet{Regions: []overview.Region{{Covered: true}}})
		if c := l.Curve(time.Hour); len(c.Points) != 0 {
			t.Errorf("a router that knows no region yet has the points %v", c.Points)
		}
		for round := range 8 * 24 * 240 {
			r := overview.Region{ByGateway: "w1", Covered: true, Machines: 5, Updates: 1.5, P99MS: 7}
			if round == 30_002 {
				r.Machines, r.P99MS = 0, 900
			}
			l.Observe(&overview.Fleet{Regions: []overview.Region{r, {Name: "b", ByGateway: "w1", Covered: true, Machines: 1, Updates: -1, P99MS: -1}, {Name: "c", Machines: 100, Updates: 100, P99MS: 100}}})
			time.Sleep(15 * time.Second)
		}
		hour := l.Curve(time.Hour)
		if p := hour.Points[9]; len(hour.Points) != 120 || hour.StepMS != 30_000 || p != (Point{p.AtMS, 6, 1.5, 7, 0}) {
			t.Errorf("an hour has %d points of %d ms, such as %+v", len(hour.Points), hour.StepMS, p)
		}
		week := l.Curve(Retention).Points
		outage := slices.ContainsFunc(week, func(p Point) bool { return p == Point{p.AtMS, 1, 1.5, 900, 0} })
		if len(week) < 720 || len(week) > 721 || !outage || len(l.state.points) > maxPoints {
			t.Errorf("a week has %d points, made of %d; the outage is visible: %v", len(week), len(l.state.points), outage)
		}
	})
}
