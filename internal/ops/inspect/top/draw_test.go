package top

import (
	"fmt"
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/router/monitor/history"
	"github.com/firebreak-dev/firebreak/router/monitor/overview"
)

// crowded returns a fleet of many regions with problems.
func crowded(regions int) *Top {
	t := &Top{fleet: overview.Fleet{Name: "acme", AtMS: time.Now().UnixMilli(), Router: overview.Router{Name: "r1"}}}
	for i := range regions {
		t.fleet.Regions = append(t.fleet.Regions, overview.Region{Name: fmt.Sprintf("region-%02d", i), Covered: true, Machines: 1000, NodesUp: 5, Updates: 12.34, P99MS: 42})
	}
	t.fleet.Regions[1].Covered = false
	t.fleet.Regions[2].NodesDown, t.fleet.Regions[2].NodesUp = 1, 4
	t.fleet.Nodes = []overview.Node{{Region: "region-02", Name: "w5", State: "dead", StateAgeMS: 61_000}}
	t.fleet.Alarms = []alarm.Alarm{
		alarm.New(alarm.WithdrawalsHeld, []string{"region region-01"}, alarm.Args{"region": "region-01", "count": "30"}),
		{Where: []string{"region-02/w5"}, Title: "Twin: region-02/w5", Text: "machine \x1b]0;evil\x07\u202e runs twice: firebreak machine takeover"},
	}
	t.fleet.Alarms[0].AgeMS = 125_000
	t.fleet.Alarms[0].Effects = []alarm.Alarm{alarm.New(alarm.LogTooLong, []string{"region-01/w1"}, nil)}
	for i := range 40 {
		t.changes = append(t.changes, history.Change{What: "app", Region: "region-00", Name: fmt.Sprintf("app-%d", i), Text: "came to", Good: true})
	}
	return t
}

func shownText(lines []line) string {
	var out []string
	for _, l := range lines {
		out = append(out, l.text)
	}
	return strings.Join(out, "\n")
}

func TestTopFitsItsTerminal(t *testing.T) {
	for _, size := range [][2]int{{80, 24}, {80, 50}, {40, 10}, {20, 3}, {200, 60}} {
		lines := crowded(60).picture(size[0], size[1])
		if len(lines) > size[1] {
			t.Errorf("%v: %d lines", size, len(lines))
		}
		for _, l := range lines {
			if n := utf8.RuneCountInString(l.text); n > size[0] {
				t.Errorf("%v: %d columns: %s", size, n, l.text)
			}
		}
	}
}

func TestTopShowsAlarmFirstAndWholeCommands(t *testing.T) {
	got := shownText(crowded(60).picture(80, 28))
	for _, want := range []string{
		"acme: Withdrawals held: region region-01; Twin: region-02/w5", "60000 machines, 299 of 300 nodes up",
		"\nWithdrawals held: region region-01, for 2m5s\n  Region region-01 withdrew", "\n  - If the apps are really gone:\n      firebreak region release region-01\n",
		"\n    also: Replication paused: region-01/w1\n", "\nTwin: region-02/w5\n  machine", `\x1b]0;evil\a\u202e runs twice`, "region-01  does not answer", "w5 dead 1m1s", "… ", "more regions", "app app-39 came to region-00",
	} {
		if !strings.Contains(got, want) {
			t.Errorf("no %q in\n%s", want, got)
		}
	}
	if strings.ContainsAny(got, "\x1b\x07\u202e") {
		t.Errorf("users' text is obeyed: %q", got)
	}
	if got := shownText(crowded(60).picture(0, 0)); !strings.Contains(got, "firebreak region release region-01\n") || strings.Count(got, "  answers") != 59 || strings.Count(got, "came to") != 20 {
		t.Errorf("without a terminal it is not whole:\n%s", got)
	}
}

func TestTopNamesAWarningInItsHeadline(t *testing.T) {
	top := crowded(3)
	top.fleet.Warnings = []alarm.Alarm{alarm.New(alarm.ChainMissing, []string{"e1"}, alarm.Args{"file": "shop.crt"})}
	if got := shownText(top.picture(0, 0)); !strings.Contains(got, "; Certificate lacks its chain: e1; ") || !strings.Contains(got, "Certificate lacks its chain: e1") {
		t.Error(got)
	}
}

func TestTopColoursAnAlarmByItsSeverity(t *testing.T) {
	for cause, want := range map[alarm.Cause]string{alarm.LogTooLong: badStyle, alarm.SwitchesOn: oddStyle, alarm.BufferSmall: headStyle} {
		if got := linesOfAlarm(alarm.New(cause, []string{"iad/w1"}, nil), 80)[0]; got.style != want {
			t.Errorf("%s: %+v, want style %q", cause, got, want)
		}
	}
}

func TestNoColorIsObeyed(t *testing.T) {
	t.Setenv("NO_COLOR", "")
	t.Setenv("TERM", "dumb")
	l := line{badStyle, "x"}
	if l.styled(true) != "x" {
		t.Errorf("at a dumb terminal %q", l.styled(true))
	}
	t.Setenv("TERM", "xterm")
	if l.styled(true) != "\x1b[31mx\x1b[m" || l.styled(false) != "x" {
		t.Errorf("%q, %q", l.styled(true), l.styled(false))
	}
	t.Setenv("NO_COLOR", "1")
	if l.styled(true) != "x" {
		t.Errorf("with NO_COLOR %q", l.styled(true))
	}
}
