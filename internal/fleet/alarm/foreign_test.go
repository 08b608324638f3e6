package alarm_test

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
)

func TestFindingsWithoutAKnownKindAreOther(t *testing.T) {
	var a alarm.Findings
	a.Add(alarm.Disk, "full", "")
	a.Add(alarm.Clock, "late")
	if diff := cmp.Diff(a, alarm.ParseFindings(a.Texts(), a.Kinds())); diff != "" {
		t.Error(diff)
	}
	if got := alarm.ParseFindings([]string{"x"}, []string{"invented"}); got[0].Kind != alarm.Other {
		t.Errorf("%v", got)
	}
	if got := alarm.ParseFindings(a.Texts(), nil); len(got) != 2 || got[0].Kind != alarm.Other {
		t.Errorf("%v", got)
	}
}
