package health

import (
	"errors"
	"flag"
	"fmt"
	"maps"
	"slices"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/fleet/trouble"
)

var seedRange = flag.String("seeds", "", "run the combinations of the seeds FIRST-LAST")

// usualSeeds fit into one fleet.
var usualSeeds = []uint64{3, 4}

func seedsToRun(t *testing.T) (seeds []uint64) {
	if *seedRange == "" {
		return usualSeeds
	}
	var first, last uint64
	_, err := fmt.Sscanf(*seedRange, "%d-%d", &first, &last)
	check(t, err)
	for seed := first; seed <= last; seed++ {
		seeds = append(seeds, seed)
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

// wear counts the deaths in each cluster of a fleet. Too many of them are a trouble of their own.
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
	return isNew || !isSpoilt && slices.Max(slices.Collect(maps.Values(w))) < min(trouble.MaxDeaths, trouble.MaxCrashes)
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
	s := f.await("the faults are told, and nothing else", f.router, func(s status) error { return errors.Join(c.isTold(s), f.doorsAgree(s)) })
	f.t.Log(s)
	f.checkRestart(c)
	for _, end := range ends {
		end()
	}
	f.await("all is well again", f.router, func(s status) error {
		return errors.Join(c.lasting().isExplained(s), s.hasAnswersOf(f.processes), f.doorsAgree(s))
	})
	f.scraper = nil
}

// checkRestart restarts the router that the operator asks. Each of its answers has to name the faults.
func (f *fleet) checkRestart(c combination) {
	if len(c) > 1 && slices.ContainsFunc(c, func(x fault) bool { return x.name == "full disk" && x.p == f.router }) {
		return // it cannot store what the silent processes said last
	}
	f.restartRouter()
	f.await("it tells the same", f.router, func(s status) error {
		if err := c.isNamed(s); err != nil {
			f.t.Fatalf("after the restart of %v: %v; status says:%v", f.router, err, s)
		}
		return c.isExplained(s)
	})
}
