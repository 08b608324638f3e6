package alarm_test

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
)

func TestCommandsAreThoseThatDestroyNothing(t *testing.T) {
	for text, want := range map[string]string{
		"3 records are withheld: firebreak withheld list says why":                                    "firebreak withheld list",
		"it is back: firebreak region add fra --generation 1-00ab; to close it: stop it":              "firebreak region add fra --generation 1-00ab",
		"run 'firebreak explain web', or 'firebreak status'.":                                         "firebreak explain web|firebreak status",
		"see firebreak machine get 'a b; c' (on w1)":                                                  "firebreak machine get 'a b; c'",
		"if it is closed: firebreak region remove fra; if its host is gone: firebreak worker evict x": "",
		"Firebreak is a program": "",
	} {
		if got := strings.Join(alarm.Commands(text), "|"); got != want {
			t.Errorf("%s\ngot  %q\nwant %q", text, got, want)
		}
	}
}

func TestAlarmsOfOlderNodesHaveNoKind(t *testing.T) {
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
