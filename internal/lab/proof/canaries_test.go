package proof

import (
	"strings"
	"testing"
	"time"
)

func TestABadRowMayCostOneMoreProxyAfterEachPause(t *testing.T) {
	for seconds, want := range map[int]int{0: 2, 9: 2, 10: 3, 29: 3, 30: 4, 69: 4, 70: 5} {
		if got := allowedLosses(time.Duration(seconds) * time.Second); got != want {
			t.Errorf("after %d s: %d, want %d", seconds, got, want)
		}
	}
}

func TestADayFailsForEachBrokenPromise(t *testing.T) {
	const s = time.Second
	bad, two := day{badRow: true}, map[string]bool{"a": true, "b": true}
	for _, c := range []struct {
		day  day
		got  outcome
		want string // empty if the day holds
	}{
		{day{}, outcome{oldest: 11 * s, other: 3 * s}, ""},
		{day{}, outcome{oldest: 13 * s}, "an app was 13s old"},
		{day{}, outcome{oldest: 4 * s, other: 4 * s}, "a second app"},
		{day{starved: true}, outcome{oldest: 20 * s, other: 20 * s}, ""},
		{day{starved: true}, outcome{alarms: map[string]string{"held": dayApps[0]}}, "unexpected alarm held"},
		{bad, outcome{lost: two, oldest: 40 * s, lasted: 40 * s, shownAge: 39 * s, alarms: map[string]string{"held": dayApps[0]}}, ""},
		{bad, outcome{lost: two, alarms: map[string]string{"held": dayApps[1]}}, "unexpected alarm held"},
		{bad, outcome{lost: two, lasted: 4 * s}, "an Age of 0s"},
		{bad, outcome{}, "reached no proxy"},
	} {
		c.got.lookups = 1
		if err := c.got.check(c.day); (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%+v: got %v, want %q", c.got, err, c.want)
		}
	}
}
