package alarm_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	clusterv1 "github.com/firebreak-dev/firebreak/proto/firebreak/cluster/v1"
)

// readyEdge returns an edge whose home is ams.
func readyEdge(name string) alarm.Process {
	return alarm.Process{Role: alarm.RoleEdge, Name: name, Home: "ams", Answers: true, Report: alarm.Report{Ready: true}}
}

// brokenEdge returns an edge whose check fails with an error, or hangs if that is empty.
func brokenEdge(name, failure string) alarm.Process {
	edge := readyEdge(name)
	edge.Check = alarm.Check{BrokenFor: 20 * time.Second, Failure: failure}
	return edge
}

func routerWith(findings ...alarm.Finding) alarm.Process {
	return alarm.Process{Role: alarm.RoleRouter, Name: "r1", Answers: true, Report: alarm.Report{Ready: true, Alarms: findings}}
}

func TestHungProxiesAreOneCriticalAlarm(t *testing.T) {
	abroad := brokenEdge("p3", "")
	abroad.Home = "iad"
	lines := alarm.Lines(findAfter(nil, brokenEdge("p1", ""), brokenEdge("p2", ""), abroad, readyEdge("p4")))
	wantRoots(t, lines, "Proxy hangs: p1, p2 and p3")
	if lines[0].Severity != alarm.Critical || lines[0].AgeMS != 20_000 {
		t.Errorf("got %+v", lines[0])
	}
}

func TestAFailingCheckFollowsTheEdgesOwnAlarm(t *testing.T) {
	edge := brokenEdge("e1", "timeout")
	wantRoots(t, findAfter(nil, edge), "Proxy fails its check: e1")
	edge.Report.Alarms.Raise(alarm.TemplateFails, alarm.Args{"file": "a.conf"})
	wantRoots(t, findAfter(nil, edge), "Template failing: e1")
}

func TestAHungProxyFollowsOnlyAHoldOfAChangeThatItHas(t *testing.T) {
	args := alarm.Args{"app": "web", "region": "ams", "proxies": "p1, p2 and p10"}
	find := func() []alarm.Alarm {
		router := routerWith(alarm.NewFinding(alarm.MachinesHeld, args))
		return findAfter(nil, router, brokenEdge("p1", ""), brokenEdge("p10", ""), brokenEdge("p", ""))
	}
	wantRoots(t, find(), "Changes held: web in ams", "Proxy hangs: p")
	args["home"] = "ams"
	wantRoots(t, find(), "Changes held: web in ams")
}

func TestAStarvedRouterBlamesNoProxy(t *testing.T) {
	fleet := alarm.Fleet{Now: now, Observer: routerWith(), Starved: true, Processes: []alarm.Process{routerWith(), brokenEdge("p1", "")}}
	wantRoots(t, alarm.Find(fleet, nil), "Router starved of CPU: r1")
}

func TestTheAlarmOfAHungProxyEndsWithItsConnection(t *testing.T) {
	proxy := brokenEdge("p1", "")
	proxy.ShortLived = true
	before := findAfter(nil, proxy)
	proxy.Answers = false
	if got := findAfter(before, proxy); len(got) != 1 || got[0].Cause != alarm.ProxyGone {
		t.Errorf("got %+v", got)
	}
}

func TestAFallbackIsANoticeOnlyWhileTheHomeCouldServe(t *testing.T) {
	for reason, want := range map[string]alarm.Cause{"no-node": alarm.HomeNotReached, "no-ready-node": alarm.HomeNotReady} {
		edge := readyEdge("e1")
		edge.Report.HomeFallback = reason
		gateway := readyNode("w1")
		gateway.Gateway = true
		got := findAfter(nil, edge, gateway)
		if len(got) != 1 || got[0].Cause != want || got[0].Severity != alarm.Notice || !strings.Contains(got[0].What, "7401") {
			t.Errorf("%s: got %+v", reason, got)
		}

		down, unready, starting := gateway, gateway, gateway
		down.Answers = false
		unready.Report.Ready = false
		starting.Report.Facts = &clusterv1.Facts{ClockUnixMs: now.UnixMilli(), StartedUnixMs: now.UnixMilli() - 1000}
		for _, home := range [][]alarm.Process{nil, {down}, {unready}, {starting}} {
			if slices.ContainsFunc(findAfter(nil, append(home, edge)...), func(a alarm.Alarm) bool { return a.Kind == alarm.HomeFallback }) {
				t.Errorf("%s is an alarm with the nodes %+v", reason, home)
			}
		}
	}
}

func TestNoStepRemovesAnEdgeWhoseWholeHomeIsCutOff(t *testing.T) {
	global := alarm.Process{Role: alarm.RoleGlobal, Name: "g1", Address: "g1:1", Answers: true, Report: alarm.Report{Ready: true}}
	for _, c := range []struct {
		home    string
		reach   alarm.Reach // of the nodes of ams
		removes bool
	}{{"ams", alarm.NoAnswer, false}, {"ams", alarm.Closed, true}, {"iad", alarm.NoAnswer, true}, {"", alarm.NoAnswer, true}} {
		for _, joined := range []bool{false, true} {
			node := alarm.Process{Role: alarm.RoleRegion, Region: "ams", Name: "w1", Gateway: true, Reach: c.reach}
			edge := alarm.Process{Role: alarm.RoleEdge, Name: "e1", Home: c.home, Joined: joined}
			all := alarm.Find(alarm.Fleet{
				Now: now, Observer: routerWith(), Processes: []alarm.Process{routerWith(), global, node, edge},
				Regions: []alarm.Region{{Name: "ams", Asked: true, Known: true}},
			}, nil)
			got := all[slices.IndexFunc(all, func(a alarm.Alarm) bool { return a.Cause == alarm.EdgeGone })]
			if (got.Danger != "") != c.removes || (got.Follows == "") != c.removes || strings.Contains(got.Text, "its home") != (c.home != "") {
				t.Errorf("%+v, joined %t: follows %q: %s", c, joined, got.Follows, got.What)
			}
		}
	}
}

func TestARevokedEdgeIsNotToldToStart(t *testing.T) {
	edge := alarm.Process{Role: alarm.RoleEdge, Name: "lb", Home: "ams", Joined: true, LockedOut: true}
	got := findAfter(nil, routerWith(), edge)
	wantRoots(t, got, "Edge revoked: lb")
	if want := "firebreak token create --role edge --region ams"; got[0].Steps[0].Line() != want {
		t.Errorf("got %+v, want first: %s", got[0].Steps, want)
	}
}
