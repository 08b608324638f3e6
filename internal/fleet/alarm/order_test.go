package alarm_test

import (
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
)

func downNode(name string) alarm.Process {
	node := slowNode(name)
	node.Peers = alarm.Dead
	node.Reach = alarm.Closed
	node.Gateway = true
	return node
}

func TestTheFirstLineIsTheWorstForTraffic(t *testing.T) {
	global := alarm.Process{Role: alarm.RoleGlobal, Name: "g1", Reach: alarm.Closed}
	full := readyNode("w1")
	full.Report.Alarms.Raise(alarm.DiskUnwritable, alarm.Args{"error": "no space"})
	gateway := readyNode("w2")
	gateway.Report.Alarms.Raise(alarm.AppsUnroutable, alarm.Args{"region": "ams", "app": "pay", "app_list": `"pay" and "shop"`})
	gateway.Report.Alarms.Raise(alarm.CheckpointsFail, alarm.Args{"detail": "x"})
	edge := alarm.Process{Role: alarm.RoleEdge, Name: "e1"}
	wantLines(t, alarm.Lines(findAfter(nil, global, full, gateway, downNode("w3"), edge)),
		"critical App not ready: pay, shop in ams", "critical Edge disconnected: e1", "critical Cannot write to disk: ams/w1",
		"critical No global node answers: g1", "warning Process not running: ams/w3", "warning Checkpoints failing: ams/w2")
}

func TestFoldedAlarmsOfSeveralAppsCountTheOthers(t *testing.T) {
	var holds alarm.Findings
	for _, app := range []string{"a", "b", "c", "d"} {
		holds.Raise(alarm.MachinesHeld, alarm.Args{"app": app, "region": "ams", "date": "May 1"})
	}
	wantLines(t, alarm.Lines(findAfter(nil, routerWith(holds...))), "critical Changes held: a in ams, and 3 more")
}

func TestMachinesOfDeadNodesAreBackupsOnlyWhileAGatewayAnswers(t *testing.T) {
	for _, answers := range []bool{true, false} {
		line := alarm.Lines(alarm.Find(alarm.Fleet{
			Now: now, Processes: []alarm.Process{readyNode("w1"), downNode("w2"), downNode("w3")},
			Regions: []alarm.Region{{Name: "ams", Asked: true, Answers: answers, Machines: 3}, {Name: "nrt", Asked: true, Answers: true}},
		}, nil))[0]
		all := line.What
		for _, effect := range line.Effects {
			all += effect.What
		}
		for text, want := range map[string]bool{
			"only if no other machine": answers, "may go on getting": !answers, "Not affected: nrt": !answers, "drain region/ams": !answers,
		} {
			if strings.Contains(all, text) != want {
				t.Errorf("a gateway answers: %t; want %q %t in: %s", answers, text, want, all)
			}
		}
	}
}

func TestTheHeadlineNamesAHoldOfTwoRoutersOnce(t *testing.T) {
	hold := func(router string) alarm.Alarm {
		return alarm.New(alarm.MachinesHeld, []string{router}, alarm.Args{"app": "web", "region": "ams"})
	}
	if got := alarm.Headline([]alarm.Alarm{hold("r1"), hold("r2")}, nil); got != "Changes held: web in ams." {
		t.Error(got)
	}
}

func TestADrainIsAdvisedOnlyIfItIsNeededAndPossible(t *testing.T) {
	for _, c := range []struct{ globalAnswers, drained, drains, startsGlobal bool }{
		{globalAnswers: true, drains: true}, {drains: true, startsGlobal: true}, {globalAnswers: true, drained: true}, {drained: true},
	} {
		global := alarm.Process{Role: alarm.RoleGlobal, Name: "g1", Answers: c.globalAnswers, Report: alarm.Report{Ready: true}}
		for _, nodes := range [][]alarm.Process{{downNode("w1")}, {readyNode("w1"), downNode("w2"), downNode("w3")}} {
			var all string
			for _, a := range alarm.Find(alarm.Fleet{
				Now: now, Processes: append(nodes, global),
				Regions: []alarm.Region{{Name: "ams", Asked: true, Machines: 3, Drained: c.drained}, {Name: "nrt", Asked: true, Answers: true}},
			}, nil) {
				all += a.What
			}
			before, _, drains := strings.Cut(all, "drain region/ams")
			if drains != c.drains || strings.Contains(before, "needs a global node") != c.startsGlobal {
				t.Errorf("%+v: %s", c, all)
			}
		}
	}
}

// A region that only a token has created can look like a dead one, so its alarm names both cases.
func TestARegionNotSeenYetIsCriticalAndMayOnlyLackItsFirstHost(t *testing.T) {
	for name, c := range map[string]struct {
		region alarm.Region
		unused bool
	}{
		"nothing is known": {alarm.Region{Reports: alarm.ReportsMissing}, true},
		"it had machines":  {alarm.Region{Reports: alarm.ReportsMissing, Machines: 3}, false},
		"it had apps":      {alarm.Region{Reports: alarm.ReportsMissing, OnlyApps: 1}, false},
		"it reports":       {alarm.Region{Reports: alarm.ReportsArrive}, false},
	} {
		c.region.Name, c.region.Asked = "fra", true
		fleet := alarm.Fleet{Now: now, Regions: []alarm.Region{c.region}}
		fleet.Observer.Role, fleet.Observer.Name = alarm.RoleRouter, "r1"
		all := alarm.Find(fleet, nil)
		if len(all) != 1 || all[0].Cause != alarm.RegionNeverSeen || all[0].Severity != alarm.Critical {
			t.Fatalf("%s: got %+v, want one critical alarm", name, all)
		}
		for words, want := range map[string]bool{"start their nodes": true, "join command": c.unused, "firebreak leave region/fra": c.unused} {
			if strings.Contains(all[0].What, words) != want {
				t.Errorf("%s: want %q to be %v in: %s", name, words, want, all[0].What)
			}
		}
	}
}
