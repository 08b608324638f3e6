package proof

import (
	"strings"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet"
)

func TestADayFailsForEachBrokenPromise(t *testing.T) {
	const s = time.Second
	type ages = map[fleet.Region]time.Duration
	bad := day{badRow: true}
	atHome := map[fleet.Region]int{near: 4}
	for _, c := range []struct {
		day  day
		got  outcome
		want string // empty if the day holds
	}{
		{day{}, outcome{oldest: ages{near: 3 * s, far: 3 * s}}, ""},
		{day{}, outcome{oldest: ages{near: 4 * s}}, "4s old at home"},
		{day{withholds: true}, outcome{oldest: ages{near: 13 * s}}, ""},
		{day{withholds: true}, outcome{oldest: ages{far: 4 * s}}, "4s old abroad"},
		{day{starved: true}, outcome{oldest: ages{far: 20 * s}}, ""},
		{day{starved: true}, outcome{alarms: map[string]string{"held": dayApps[0]}}, "unexpected alarm held"},
		{bad, outcome{deaths: atHome, mostDied: 2, alarms: map[string]string{"held": dayApps[0]}}, ""},
		{bad, outcome{deaths: atHome, mostDied: 3}, "died 3 times"},
		{bad, outcome{deaths: map[fleet.Region]int{near: 4, far: 1}}, "left its region"},
		{bad, outcome{}, "reached no proxy"},
	} {
		c.got.lookups = 1
		if err := c.got.check(c.day); (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%+v: got %v, want %q", c.got, err, c.want)
		}
	}
}
