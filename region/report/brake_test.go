package report_test

import (
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/appreport"
	"github.com/firebreak-dev/firebreak/internal/fleet/instant"
	"github.com/firebreak-dev/firebreak/region/report"
)

// reporting returns a core that reports for region iad to one global node that holds
// these rows.
func reporting(counts report.Counts, rows ...appreport.Record) *report.Core {
	c := report.New(report.Config{Fleet: "test", Region: "iad", Node: "n1", Boot: 1, Generation: appreport.Generation{Number: 1}, Globals: 1})
	now := instant.Of(time.UnixMilli(brakedWall), 0)
	c.Step(now, report.Members{Fit: true, Candidates: []fleet.Worker{"n1"}})
	c.Step(now, counts)
	c.Step(now, report.Connected{Up: true})
	c.Step(now, report.GlobalRows{Full: true, Last: true, Presence: rows, Confirmed: []fleet.Worker{"n1"}})
	return c
}

const brakedWall = 1_700_000_000_000

func brakedRow(app fleet.App, class appreport.Class, since, braked int64) appreport.Record {
	return appreport.Record{
		Region: "iad", App: app, Class: class, WithdrawnSince: since, BrakedSince: braked,
		Rank: appreport.Rank{Generation: appreport.Generation{Number: 1}, Timestamp: brakedWall - 1, Reporter: "n1"},
	}
}

// said returns the class that the core reports for each app within some time.
func said(c *report.Core) map[fleet.App]appreport.Class {
	out := map[fleet.App]appreport.Class{}
	for at := time.Duration(0); at < 20*time.Second; at += 250 * time.Millisecond {
		c.Tick(instant.Of(time.UnixMilli(brakedWall).Add(at), at))
		for _, m := range c.Ready() {
			for _, r := range m.Presence {
				out[r.App] = r.Class
			}
		}
	}
	return out
}

func TestAnAppThatIsBackEndsTheHoldOfItsWithdrawal(t *testing.T) {
	c := reporting(report.Counts{{App: "back", Claims: 1}, {App: "same", Claims: 1}},
		brakedRow("back", 1, 0, brakedWall-1), brakedRow("gone", 1, 0, brakedWall-1), brakedRow("same", 1, 0, 0))
	if c.Braked() != 2 {
		t.Errorf("%d withdrawals are held, want 2", c.Braked())
	}
	got := said(c)
	if class, ok := got["back"]; !ok || class != 1 {
		t.Errorf("the app that is back is not reported: %v", got)
	}
	if class, ok := got["gone"]; !ok || class != 0 {
		t.Errorf("the withdrawal that is held is not offered again: %v", got)
	}
	if _, ok := got["same"]; ok {
		t.Errorf("what global has as it is was reported: %v", got)
	}
}

func TestAReporterForgetsAppsThatAreLongGone(t *testing.T) {
	day := 24 * time.Hour.Milliseconds()
	c := reporting(report.Counts{{App: "web", Claims: 1}}, brakedRow("web", 1, 0, 0), brakedRow("old", 0, brakedWall-31*day, 0), brakedRow("late", 0, brakedWall-day, 0))
	c.Tick(instant.Of(time.UnixMilli(brakedWall), 0).Add(2 * time.Hour))
	if got := c.KnownApps(); got != 2 {
		t.Errorf("%d names are kept, want those of the app that runs and of the one that ended yesterday", got)
	}
}
