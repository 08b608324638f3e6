package alarm_test

import (
	"testing"

	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
)

func TestTheHeadlineNamesTheMostUrgentProblems(t *testing.T) {
	critical := alarm.Alarm{Title: "Region not answering: iad", Severity: alarm.Critical}
	major := alarm.Alarm{Title: "Disk almost full: ams/w1", Severity: alarm.Warning}
	minor := alarm.Alarm{Title: "Machine denied: r1", Severity: alarm.Notice}
	warning := alarm.Alarm{Title: "Short of healthy machines: pay in fra", Severity: alarm.Warning}
	type list = []alarm.Alarm
	for _, c := range []struct {
		alarms, warnings list
		want             string
	}{
		{nil, nil, "Nothing needs attention."},
		{nil, list{warning}, "Short of healthy machines: pay in fra."},
		{list{minor}, list{warning}, "Short of healthy machines: pay in fra; Machine denied: r1."},
		{list{minor, major, critical}, list{warning}, "Region not answering: iad; Disk almost full: ams/w1; Short of healthy machines: pay in fra; and 1 more."},
	} {
		if got := alarm.Headline(c.alarms, c.warnings); got != c.want {
			t.Errorf("got %q, want %q", got, c.want)
		}
	}
}

func TestOnlyAWarningIsCalledAWarning(t *testing.T) {
	for _, row := range alarm.Table() {
		if word := row.Severity.Word(); word == "warning" || word == "notice" {
			t.Errorf("people read the alarm %s as a %s", row.Cause, word)
		}
	}
}

func TestAnAppThatIsDownEverywhereIsOneTitle(t *testing.T) {
	down := alarm.ShortApp{App: "web", All: 5}
	warnings := new(alarm.Warner).Find(alarm.Fleet{Now: now, Regions: []alarm.Region{
		{Name: "ams", ShortApps: []alarm.ShortApp{{App: "web", Healthy: 1, All: 5}}},
		{Name: "fra", ShortApps: []alarm.ShortApp{down}},
		{Name: "iad", ShortApps: []alarm.ShortApp{down}},
	}})
	want := "No healthy machine: web in fra and iad; Short of healthy machines: web in ams."
	if got := alarm.Headline(nil, warnings); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
	notReady := func(region string) alarm.Alarm {
		return alarm.New(alarm.AppsUnroutable, []string{region + "/w1"}, alarm.Args{"app": "web", "region": region})
	}
	if got := alarm.Headline([]alarm.Alarm{notReady("fra"), notReady("iad")}, warnings); got != "App not ready: web in fra and iad; "+want {
		t.Errorf("with the alarms: %q", got)
	}
}

func TestASpillSaysIfNoMachineIsHealthy(t *testing.T) {
	edge := readyEdge("e1")
	edge.Report.Spills = []alarm.Spill{{App: "web", Percent: 100}}
	home := alarm.Region{Name: "ams", ShortApps: []alarm.ShortApp{{App: "web", All: 5}}}
	warnings := new(alarm.Warner).Find(alarm.Fleet{Now: now, Processes: []alarm.Process{edge}, Regions: []alarm.Region{home}})
	if got := alarm.Headline(nil, warnings); got != "No healthy machine, so traffic spills: web in ams." {
		t.Error(got)
	}
}
