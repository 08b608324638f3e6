package openloop

import "testing"

func TestQuantileIsByNearestRank(t *testing.T) {
	for _, c := range []struct {
		x       []float64
		q, want float64
	}{
		{[]float64{3, 1, 2}, 0.5, 2},
		{[]float64{4, 1, 3, 2}, 0.5, 2},
		{[]float64{7}, 0.99, 7},
		{[]float64{0, 10}, 0.9, 10},
		{[]float64{1, 2, 3, 4, 5}, 1, 5},
		{[]float64{1, 2, 3, 4, 5}, 0, 1},
		{nil, 0.5, 0},
	} {
		if got := Quantile(c.x, c.q); got != c.want {
			t.Errorf("quantile %v of %v: %v, want %v", c.q, c.x, got, c.want)
		}
	}
}

func TestQuantileDoesNotChangeItsInput(t *testing.T) {
	x := []float64{3, 1, 2}
	Quantile(x, 0.5)
	if x[0] != 3 || x[1] != 1 || x[2] != 2 {
		t.Errorf("%v", x)
	}
}
