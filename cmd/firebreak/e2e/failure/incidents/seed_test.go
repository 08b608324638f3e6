//go:build integration

package incidents

import (
	"cmp"
	"errors"
	"flag"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/testkit/harness"
)

// The default seeds fit into one fleet.
var seedList = flag.String("seeds", "2365,533,121,627", "the combinations to run: seeds and ranges FIRST-LAST, separated by commas")

func seedsToRun(t *testing.T) (seeds []uint64) {
	for part := range strings.SplitSeq(*seedList, ",") {
		from, to, _ := strings.Cut(part, "-")
		first, err := strconv.ParseUint(from, 10, 32)
		harness.Check(t, err)
		last, err := strconv.ParseUint(cmp.Or(to, from), 10, 32)
		harness.Check(t, err)
		for seed := first; seed <= last; seed++ {
			seeds = append(seeds, seed)
		}
	}
	return seeds
}

// A fleet serves one seed after the other, until it fails or is worn.
func TestStatusTellsCombinationsOfFaults(t *testing.T) {
	t.Parallel()
	for seeds := seedsToRun(t); len(seeds) > 0; {
		left := len(seeds)
		t.Run(fmt.Sprint("from seed ", seeds[0]), func(t *testing.T) {
			f, worn := newFleet(t, wholeFleet...).start(), wear{}
			for len(seeds) > 0 {
				c := draw(f, seeds[0])
				if !worn.admits(c) {
					return
				}
				t.Logf("seed %d, seen from %v: %v", seeds[0], f.router, c)
				seeds = seeds[1:]
				f.suffer(c)
			}
		})
		if len(seeds) == left {
			return // the fleet did not start
		}
	}
}

// wear counts the deaths in each cluster of a fleet. Too many of them are an alarm of their own.
type wear map[string]int

// admits adds a combination, and reports whether the fleet can take it.
func (w wear) admits(c combination) bool {
	isNew, isSpoilt := len(w) == 0, w["lasting"] > 0
	w["lasting"] += len(c.lasting())
	for _, x := range c {
		if x.dies {
			w[x.p.cluster()]++
		}
	}
	return isNew || !isSpoilt && slices.Max(slices.Collect(maps.Values(w))) < min(alarm.MaxDeaths, alarm.MaxCrashes)
}

// suffer begins the faults, restarts the router, and ends them.
func (f *fleet) suffer(c combination) {
	var ends []func()
	for i, x := range c {
		ends = append(ends, x.begin(x.p))
		if !x.silences { // the process has to tell it before a later fault silences it
			f.await(x.String()+" is named", f.router, c[:i+1].isNamed)
		}
	}
	s := f.await("the faults are told, and nothing else", f.router, func(s status) error { return errors.Join(c.isTold(s), f.interfacesAgree(s)) })
	f.t.Log(s)
	f.checkRestart(c)
	for _, end := range ends {
		end()
	}
	for _, router := range f.in(alarm.RoleRouter) {
		f.await("all is well again at "+router.String(), router, func(s status) error {
			return errors.Join(c.lasting().isExplained(s), s.hasAnswersOf(f.processes))
		})
	}
	f.await("the other interfaces agree", f.router, f.interfacesAgree)
	f.scraper = nil
}

// checkRestart restarts the router that the operator asks. Each of its answers has to name the faults.
func (f *fleet) checkRestart(c combination) {
	if len(c) > 1 && slices.ContainsFunc(c, func(x fault) bool { return x.name == "full disk" && x.p == f.router }) {
		return // it cannot store what the silent processes said last
	}
	f.restartRouter()
	f.await("it tells the same", f.router, func(s status) error {
		if err := c.isKept(s); err != nil && has(f.router.String(), alarm.NoRoster)(s) != nil { // else the router was too slow to answer
			f.t.Fatalf("after the restart of %v: %v; status says:%v", f.router, err, s)
		}
		return c.isTold(s)
	})
}
