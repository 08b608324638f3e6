package canary_test

import (
	"slices"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/router/watch/canary"
)

// alarmTime returns when the wait for a silent canary becomes an alarm, if the router is starved at first.
func alarmTime(starvedFor time.Duration) time.Duration {
	c := canary.New()
	w := c.Join(canary.Hello{Name: "p1", Checks: true, Home: "iad", Part: canary.AtHome})
	c.Answer(w, c.Take(w).End, "")
	row := canary.Row{Topic: canary.Topic{Region: "iad", App: "web"}, Worker: "w1", ID: "m1"}
	c.Note(
		canary.Note{Kind: canary.Watched, Change: canary.Change{Row: row}, Watcher: w},
		canary.Note{Kind: canary.Changed, Change: canary.Change{Row: row, Version: 1, Serves: true}})
	now := time.Duration(0)
	for now < time.Hour && !slices.ContainsFunc(c.Holds(), func(h canary.Hold) bool { return h.Trouble }) {
		now += time.Second
		c.Advance(now)
		if now <= starvedFor {
			c.Starved()
		}
	}
	return now
}

func TestAStarvedRouterDefersItsAlarmByAMinuteAtMost(t *testing.T) {
	for starvedFor, want := range map[time.Duration]time.Duration{
		0:                15 * time.Second,
		30 * time.Second: 45 * time.Second,
		time.Hour:        75 * time.Second,
	} {
		if got := alarmTime(starvedFor); got != want {
			t.Errorf("starved for %v: the alarm came after %v, want %v", starvedFor, got, want)
		}
	}
}
