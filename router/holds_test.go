package router

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/trouble"
	"github.com/firebreak-dev/firebreak/router/canary"
)

func holdOf(id fleet.MachineID) canary.Hold {
	row := canary.Row{Topic: canary.Topic{Region: "iad", App: "web"}, Worker: "w1", ID: id}
	return canary.Hold{Change: canary.Change{Row: row}, Proxies: []string{"p1", "p2"}}
}

// A worker chooses the id of its machine, and the page offers the commands in an alarm.
func TestAMachineIDIsNoCommandOfTheAlarm(t *testing.T) {
	text := holdAlarm("r1", []canary.Hold{holdOf("x firebreak canary deny ams/other ")}, time.Time{})
	if got := trouble.Commands(text); !slices.Equal(got, []string{"firebreak canary deny iad/w1"}) || !strings.Contains(text, "p1 and p2") {
		t.Errorf("alarm %q offers %q", text, got)
	}
}

func TestAnAlarmBlamesNoneOfSeveralMachines(t *testing.T) {
	text := holdAlarm("r1", []canary.Hold{holdOf("m1"), holdOf("m2")}, time.Time{})
	if got := trouble.Commands(text); !slices.Equal(got, []string{"firebreak canary list"}) || strings.Contains(text, "m1") {
		t.Errorf("alarm %q offers %q", text, got)
	}
}
