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
		{list{{Where: []string{"old"}}}, nil, "Needs attention: old."},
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
