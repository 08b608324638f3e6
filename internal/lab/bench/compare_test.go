package bench

import (
	"math/rand/v2"
	"testing"
)

// Of many samples of a known distribution, the interval holds its median about
// as often as it promises.
func TestIntervalCoversTheMedianAsOftenAsPromised(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	covered, rounds := 0, 200
	for range rounds {
		x := make([]float64, 16)
		for i := range x {
			x[i] = 1.3 + 0.1*r.NormFloat64()
		}
		if low, high := medianInterval(x); low <= 1.3 && 1.3 <= high {
			covered++
		}
	}
	if share := float64(covered) / float64(rounds); share < 0.93 {
		t.Errorf("%.0f %% of the intervals hold the median, want about 95", 100*share)
	}
}

func TestOneValueIsItsOwnInterval(t *testing.T) {
	if low, high := medianInterval([]float64{4}); low != 4 || high != 4 {
		t.Errorf("%v–%v", low, high)
	}
}
