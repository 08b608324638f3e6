//go:build idle

package hosts

import (
	"flag"
	"fmt"
	"regexp"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/dev/verify/judge"
)

var (
	weekSeed   = flag.Uint64("seed", 1, "seed of the bad week's plan")
	weekLength = flag.Duration("for", 0, "length of the bad week; 0 plays each incident once, without pauses")
	weekOnly   = flag.String("incidents", "", "play only the incidents whose names match this regular expression")
)

// To replay some rounds of a plan, add their numbers to the test's name: -run 'BadWeek/0[34]'. To try
// some incidents, name them: -incidents 'Docker|disk'.
func TestABadWeekReachesNoWrongAppAndSparesOtherRegions(t *testing.T) {
	names, err := regexp.Compile(*weekOnly)
	must(t, err)
	plan := newPlan(*weekSeed, *weekLength, names)
	if len(plan) == 0 {
		t.Fatalf("no incident's name matches %q", names)
	}
	t.Logf("make test-week SEED=%d FOR=%v", *weekSeed, *weekLength)
	for i, r := range plan {
		t.Logf("round %02d: %v", i+1, r)
	}
	k := newWeek(t)
	stop := judge.Start(k.record, k.traffic...)
	defer stop()
	begun := time.Now()
	for i, r := range plan {
		next := begun.Add(*weekLength / time.Duration(len(plan)) * time.Duration(i+1))
		serves := true
		t.Run(fmt.Sprintf("%02d", i+1), func(t *testing.T) { serves = k.play(t, r, next) })
		if !serves {
			t.Error("the week ends early, because some containers get no requests")
			break
		}
	}
	stop()
	t.Logf("in %v: %v", time.Since(begun).Round(time.Second), k.all.Results().Count())
	t.Logf("outside of outages: %v", k.unexcused.Results().Count())
}
