package alarm_test

import (
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
)

// clocks builds a fleet as the router a1 sees it. All certificates have 80 days left.
type clocks struct {
	wrongBy map[string]time.Duration // by host
	silent  string                   // the hosts that last answered a minute ago, when all clocks were right
	fleet   alarm.Fleet
}

func (c *clocks) add(role, region string, hosts ...string) *clocks {
	c.fleet.Now = now.Add(c.wrongBy["a1"])
	for _, host := range hosts {
		facts := renewing(90*day, 10*day, day)
		p := alarm.Process{Role: role, Region: region, Name: host, Address: host + ":7401", Peers: alarm.Alive, Joined: true}
		p.CertificateEnds = facts.Certificate.NotAfterUnixMs
		if p.Answers = !strings.Contains(c.silent, host); p.Answers {
			facts.ClockUnixMs += c.wrongBy[host].Milliseconds()
			p.Report.ClockAhead = c.wrongBy[host] - c.wrongBy["a1"]
		} else {
			p.Quiet = time.Minute
			p.Reach = alarm.Denied
			facts.ClockUnixMs -= p.Quiet.Milliseconds()
		}
		p.Report.Ready = true
		p.Report.Facts = facts
		p.Report.Alarms = alarm.FindingsOf(facts)
		if role == alarm.RoleRouter {
			p.Address = ""
			c.fleet.Observer = p
		}
		c.fleet.Processes = append(c.fleet.Processes, p)
	}
	return c
}

// withFirstHost returns a fleet whose first host has three roles.
func withFirstHost(wrongBy map[string]time.Duration, silent string) *clocks {
	c := &clocks{wrongBy: wrongBy, silent: silent}
	return c.add(alarm.RoleGlobal, "", "a1").add(alarm.RoleRouter, "", "a1").add(alarm.RoleRegion, "a", "a1")
}

func (c *clocks) lines() []alarm.Alarm { return alarm.Lines(alarm.Find(c.fleet, nil)) }

func wantLines(t *testing.T, lines []alarm.Alarm, want ...string) {
	t.Helper()
	var got []string
	for _, line := range lines {
		got = append(got, string(line.Severity)+" "+line.Title)
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Fatalf("lines (-want +got):\n%s", diff)
	}
}

func TestAWrongClockIsOneLineThatNamesItsHost(t *testing.T) {
	for name, c := range map[string]struct {
		wrong  string
		by     time.Duration
		others []string
		silent string
		want   string
	}{
		"the router's, by minutes":    {"a1", 10 * time.Minute, []string{"b1", "b2"}, "", "warning Wrong clock: a1 and a/a1"},
		"the router's, by months":     {"a1", 100 * day, []string{"b1", "b2", "b3"}, "lb", "critical Wrong clock: a1 and a/a1"},
		"it rejects all others":       {"a1", 100 * day, []string{"b1", "b2", "b3"}, "b1 b2 b3 lb", "critical Wrong clock: a1 and a/a1"},
		"one host against one":        {"a1", 100 * day, []string{"b1"}, "", "critical Wrong clock: a1 and a/a1"},
		"before the certificates":     {"a1", -100 * day, []string{"b1"}, "", "critical Wrong clock: a1 and a/a1"},
		"a worker's":                  {"b2", 100 * day, []string{"b1", "b2"}, "", "critical Wrong clock: b/b2"},
		"a renewal that seems late":   {"b2", 40 * day, []string{"b1", "b2"}, "", "warning Wrong clock: b/b2"},
		"an edge's, which is no vote": {"lb", 100 * day, nil, "", "critical Wrong clock: lb"},
	} {
		t.Run(name, func(t *testing.T) {
			fleet := withFirstHost(map[string]time.Duration{c.wrong: c.by}, c.silent).add(alarm.RoleRegion, "b", c.others...).add(alarm.RoleEdge, "", "lb")
			lines := fleet.lines()
			wantLines(t, lines, c.want)
			for _, effect := range lines[0].Effects {
				if effect.Kind == alarm.Certificate || effect.Kind == alarm.Renewal {
					t.Errorf("it blames a certificate: %s", effect.Title)
				}
			}
			if strings.Contains(lines[0].What, "half") {
				t.Errorf("it is in doubt: %s", lines[0].What)
			}
		})
	}
}

func TestATieOfClocksIsSaid(t *testing.T) {
	lines := withFirstHost(map[string]time.Duration{"a1": time.Minute}, "").add(alarm.RoleRegion, "b", "b1").lines()
	if len(lines) != 1 || !strings.Contains(lines[0].What, "Only half of the hosts") {
		t.Errorf("%+v", lines)
	}
}

func TestAWrongClockHidesNoTrueExpiry(t *testing.T) {
	c := withFirstHost(map[string]time.Duration{"a1": 100 * day}, "b3").add(alarm.RoleRegion, "b", "b1", "b2", "b3")
	c.fleet.Processes[5].CertificateEnds = now.Add(-day).UnixMilli()
	wantLines(t, c.lines(), "critical Wrong clock: a1 and a/a1", "critical Certificate expired: b/b3")
}

func TestTheFleetTellsWhichOfTwoNodesHasTheWrongClock(t *testing.T) {
	c := withFirstHost(map[string]time.Duration{"b2": time.Minute}, "").add(alarm.RoleRegion, "b", "b1", "b2")
	for i := range 2 {
		c.fleet.Processes[3+i].Report.Alarms.Raise(alarm.ClocksDiffer, alarm.Args{"offset": "1m0s behind", "peers": "1"})
	}
	wantLines(t, c.lines(), "warning Wrong clock: b/b2")
}
