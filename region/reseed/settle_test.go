package reseed_test

import (
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/region/reseed"
)

func TestARegionWaitsForAllWorkersButNotForEver(t *testing.T) {
	type look struct {
		at     time.Duration
		listed int // of four
		done   bool
	}
	for name, looks := range map[string][]look{
		"all have listed":    {{0, 3, false}, {time.Second, 4, true}},
		"one has no daemon":  {{0, 2, false}, {time.Minute, 3, false}, {time.Minute + reseed.LateWorkers - 1, 3, false}, {time.Minute + reseed.LateWorkers, 3, true}},
		"a node went again":  {{0, 3, false}, {time.Second, 2, false}, {reseed.LateWorkers, 3, false}, {2 * reseed.LateWorkers, 3, true}},
		"half is not enough": {{0, 2, false}, {reseed.SettleWithin - 1, 2, false}, {reseed.SettleWithin, 2, true}},
	} {
		var s reseed.Settling
		began := time.Unix(1, 0)
		for _, l := range looks {
			if got := s.Done(l.listed, 4, began, began.Add(l.at)); got != l.done {
				t.Errorf("%s: with %d lists after %v, done is %v", name, l.listed, l.at, got)
			}
		}
	}
}
