package alarm_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	clusterv1 "github.com/firebreak-dev/firebreak/proto/firebreak/cluster/v1"
)

const day = 24 * time.Hour

var now = time.Date(2030, 5, 1, 0, 0, 0, 0, time.UTC)

// renewing returns the facts of a process with a certificate of some life and age. It renews at the
// latest time that processes choose.
func renewing(life, age, uptime time.Duration) *clusterv1.Facts {
	at := func(d time.Duration) int64 { return now.Add(d - age).UnixMilli() }
	return &clusterv1.Facts{ClockUnixMs: now.UnixMilli(), StartedUnixMs: now.Add(-uptime).UnixMilli(), Certificate: &clusterv1.Certificate{
		File: "own.pem", IssuingKey: "ab", NotBeforeUnixMs: at(0), RenewsUnixMs: at(life * 2 / 5),
		NoticeUnixMs: at(life - min(14*day, life/3)), NotAfterUnixMs: at(life),
	}}
}

func TestARenewalIsOverdueAfterAGraceThatFitsTheCertificate(t *testing.T) {
	for _, c := range []struct {
		life, age, uptime time.Duration
		want              alarm.Cause
	}{
		{time.Minute, 35 * time.Second, day, ""},
		{time.Minute, 37 * time.Second, day, alarm.RenewalOverdue},
		{time.Minute, 61 * time.Second, day, alarm.CertificateExpired},
		{90 * day, 36*day + 59*time.Minute, day, ""},
		{90 * day, 36*day + 61*time.Minute, day, alarm.RenewalOverdue},
		{90 * day, 80 * day, day, alarm.RenewalOverdue},
		{90 * day, 80 * day, 10 * time.Second, ""}, // its host was off
	} {
		var got alarm.Cause
		for _, a := range alarm.FindingsOf(renewing(c.life, c.age, c.uptime)) {
			got += a.Cause
		}
		if got != c.want {
			t.Errorf("%+v: got %q", c, got)
		}
	}
}

func joined(role, region, name string, facts *clusterv1.Facts) alarm.Process {
	return alarm.Process{
		Role: role, Region: region, Name: name, Address: name + ":1", Joined: true, Answers: true, Reach: alarm.Answered,
		CertificateEnds: facts.GetCertificate().GetNotAfterUnixMs(),
		Report:          alarm.Report{Ready: true, Facts: facts, Alarms: alarm.FindingsOf(facts)},
	}
}

func stopped(p alarm.Process) alarm.Process {
	p.Answers, p.Reach, p.Reached, p.Report = false, alarm.Closed, true, alarm.Report{}
	return p
}

func linesOf(processes ...alarm.Process) []alarm.Alarm {
	router := joined(alarm.RoleRouter, "", "r1", renewing(90*day, day, day))
	return alarm.Lines(alarm.Find(alarm.Fleet{Now: now, Observer: router, Processes: append(processes, router)}, nil))
}

func TestOverdueRenewalsAreOneAlarmWithTheFirstExpiry(t *testing.T) {
	global := joined(alarm.RoleGlobal, "", "g1", renewing(90*day, day, day))
	var nodes []alarm.Process
	for i := range 1000 {
		facts := renewing(90*day, 40*day+time.Duration(i)*time.Minute, day)
		facts.Certificate.RenewError = fmt.Sprint("error ", i)
		nodes = append(nodes, joined(alarm.RoleRegion, fmt.Sprint("r", i%20), fmt.Sprint("w", i), facts))
	}
	const want = "Earliest expiry, on r19/w999: The certificate expires at 2030-06-19 07:21:00 UTC, and its renewal is overdue. Last error: error 999."
	lines := linesOf(append(nodes, global)...)
	if len(lines) != 1 || len(lines[0].Where) != 1000 || len(lines[0].Effects) > 0 || !strings.HasPrefix(lines[0].Text, want) {
		t.Errorf("%d lines, the first: %s", len(lines), lines[0].Text)
	}
	lines = linesOf(append(nodes, stopped(global))...)
	isFolded := func(e alarm.Alarm) bool { return e.Cause == alarm.RenewalOverdue && len(e.Where) == 1000 }
	if len(lines) != 1 || lines[0].Cause != alarm.GlobalDown || !slices.ContainsFunc(lines[0].Effects, isFolded) {
		t.Errorf("with global down: %d lines, the first: %s", len(lines), lines[0].Title)
	}
}

func TestRemediesOfAJoinedProcessAreATokenAndLeave(t *testing.T) {
	valid, expired := renewing(90*day, day, day), renewing(90*day, 91*day, day)
	global := joined(alarm.RoleGlobal, "", "g1", valid)
	byHand := stopped(joined(alarm.RoleRouter, "", "r2", valid))
	byHand.Joined = false
	for _, c := range []struct {
		p    alarm.Process
		want string
	}{
		{joined(alarm.RoleRegion, "iad", "w1", expired), "token create --region iad"},
		{stopped(joined(alarm.RoleEdge, "", "e1", expired)), "token create --role edge; leave edge/e1"},
		{stopped(joined(alarm.RoleRegion, "edge", "w1", valid)), "leave region/edge/w1 --allow-shrink"},
		{stopped(joined(alarm.RoleGlobal, "", "g2", valid)), "leave global/g2"},
		{stopped(joined(alarm.RoleRouter, "", "r2", valid)), "leave router/r2"},
		{byHand, "leave router/r2 --no-revoke"},
	} {
		var commands []string
		for _, line := range linesOf(global, c.p) {
			for _, one := range append([]alarm.Alarm{line}, line.Effects...) {
				for _, s := range one.Steps {
					if len(s.Command) > 0 {
						commands = append(commands, strings.Join(s.Command[1:], " "))
					}
				}
			}
		}
		if got := strings.Join(commands, "; "); got != c.want {
			t.Errorf("%s: %q, want %q", c.p.Path(), got, c.want)
		}
	}
}

func TestOnlyAStoppedProcessThatHasJoinedCanBeReplacedByToken(t *testing.T) {
	valid := renewing(90*day, day, day)
	for _, hasJoined := range []bool{true, false} {
		p, named := stopped(joined(alarm.RoleRouter, "", "r2", valid)), false
		p.Joined = hasJoined
		for _, line := range linesOf(joined(alarm.RoleGlobal, "", "g1", valid), p) {
			for _, s := range line.Steps {
				named = named || strings.Contains(s.Text, "router/r2") && strings.Contains(s.Text, "--replace")
			}
		}
		if named != hasJoined {
			t.Errorf("joined %v: a step names --replace: %v", hasJoined, named)
		}
	}
}
