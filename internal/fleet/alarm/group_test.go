package alarm_test

import (
	"slices"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	clusterv1 "github.com/firebreak-dev/firebreak/proto/firebreak/cluster/v1"
)

func TestEachPhaseOfAGroupHasItsOwnAge(t *testing.T) {
	const weekend = 60 * time.Hour
	newcomer := readyNode(fleet.ShortLivedName("a", "key"))
	newcomer.Report = alarm.Report{Newcomer: true, Facts: &clusterv1.Facts{}}
	vanished := alarm.Process{Role: alarm.RoleRegion, Region: "ams", Name: newcomer.Name}
	atZero := alarm.Region{Expired: true, ShutDown: true, Quiet: time.Second}
	stale := alarm.Region{Answers: true, Stale: "it is new"}
	staleButReporting := stale
	staleButReporting.Reports = alarm.ReportsArrive

	at := now
	var alarms []alarm.Alarm
	for _, step := range []struct {
		after  time.Duration
		region alarm.Region
		nodes  []alarm.Process
		cause  alarm.Cause
		age    time.Duration
	}{
		{0, atZero, nil, alarm.RegionShutDown, time.Second},
		{weekend, atZero, nil, alarm.RegionShutDown, weekend + time.Second},
		{0, stale, []alarm.Process{newcomer}, alarm.RegionHostsAwaited, 0},
		{time.Hour, stale, []alarm.Process{newcomer}, alarm.RegionHostsAwaited, time.Hour},
		{0, staleButReporting, []alarm.Process{newcomer}, alarm.RegionReplacing, 0},
		{time.Minute, alarm.Region{Quiet: 5 * time.Second}, []alarm.Process{vanished}, alarm.RegionHostSilent, 5 * time.Second},
		{10 * time.Minute, alarm.Region{Quiet: 605 * time.Second}, nil, alarm.RegionQuiet, 605 * time.Second},
		{0, atZero, nil, alarm.RegionShutDown, time.Second},
		{weekend, stale, []alarm.Process{readyNode("permanent")}, alarm.RegionNotReady, 0},
	} {
		at = at.Add(step.after)
		r := step.region
		r.Name = "ams"
		r.Asked = true
		r.Known = true
		if r.Reports != alarm.ReportsArrive {
			r.Reports = alarm.ReportsMissing
			r.ReportAge = at.Sub(now)
		}
		f := alarm.Fleet{Now: at, Observer: alarm.Process{Role: alarm.RoleRouter, Name: "r1"}, Processes: step.nodes, Regions: []alarm.Region{r}}
		alarms = alarm.Find(f, alarms)
		i := slices.IndexFunc(alarms, func(a alarm.Alarm) bool { return a.Cause == step.cause })
		if i < 0 {
			t.Fatalf("no alarm %s among %+v", step.cause, alarms)
		}
		if got := at.Sub(time.UnixMilli(alarms[i].SinceMS)); got != step.age {
			t.Errorf("%s has lasted for %v, want %v", step.cause, got, step.age)
		}
	}
}

func TestAShortLivedHostThatHasJustStoppedIsNoOutage(t *testing.T) {
	ended := func(name, state string) alarm.Process {
		return alarm.Process{Role: alarm.RoleRegion, Region: "ams", Name: fleet.ShortLivedName(name, "key"), Peers: state}
	}
	alarms := alarm.Find(alarm.Fleet{
		Now:       now,
		Regions:   []alarm.Region{{Name: "ams", Asked: true, Answers: true, Known: true, Reports: alarm.ReportsArrive}},
		Processes: []alarm.Process{readyNode("w1"), ended("a", alarm.Dead), ended("b", "restarting")},
	}, nil)
	if len(alarms) != 2 || alarms[0].Cause != alarm.HostVanished || alarms[1].Cause != alarm.HostVanished {
		t.Errorf("want two hosts that will expire, got %+v", alarms)
	}
}
