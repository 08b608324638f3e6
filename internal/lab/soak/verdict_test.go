package soak

import (
	"testing"

	"github.com/google/go-cmp/cmp"
)

// halfHour returns a series with a value for every five seconds.
func halfHour(q Quantity, at func(minute float64, i int) float64) Series {
	s := Series{Process: "region a", Quantity: q}
	for i := range 360 {
		s.Values = append(s.Values, at(float64(i)/12, i))
	}
	return s
}

func TestALeakIsToldFromNoise(t *testing.T) {
	for name, c := range map[string]struct {
		of   Quantity
		at   func(minute float64, i int) float64
		want string
	}{
		"constant":              {Memory, func(float64, int) float64 { return 58 }, ""},
		"a cache that fills":    {Memory, func(m float64, _ int) float64 { return 20 + 5*min(m, 10) }, ""},
		"garbage":               {Heap, func(_ float64, i int) float64 { return 10 + float64(i%10) }, ""},
		"a burst at the end":    {Memory, func(m float64, _ int) float64 { return 30 + 100*max(0, m-27) }, ""},
		"shrinks":               {Disk, func(m float64, _ int) float64 { return 100 - m }, ""},
		"little of much":        {Disk, func(m float64, _ int) float64 { return 1000 + m }, ""},
		"a slow leak":           {Memory, func(m float64, _ int) float64 { return 30 + m/4 }, "grows"},
		"a leak under garbage":  {Heap, func(m float64, i int) float64 { return 10 + m/10 + float64(i%10) }, "grows"},
		"a goroutine a minute":  {Goroutines, func(m float64, _ int) float64 { return 500 + m }, "grows"},
		"a file a second":       {Files, func(m float64, _ int) float64 { return 60 * m }, "grows"},
		"a leak that is late":   {OpenFiles, func(m float64, _ int) float64 { return 30 + 4*max(0, m-20) }, "grows"},
		"a leak with one pause": {Files, func(m float64, i int) float64 { return 60 * m * float64(min(1, i%100)) }, "grows"},
	} {
		if got := Judge(halfHour(c.of, c.at)); got.Problem != c.want {
			t.Errorf("%s: %q with %v and then %v, want %q", name, got.Problem, got.Before, got.After, c.want)
		}
	}
}

func TestASoakThatShowsNothingFails(t *testing.T) {
	flat := []Series{halfHour(Memory, func(float64, int) float64 { return 58 })}
	for _, c := range []struct {
		result Result
		want   []string
	}{
		{Result{flat, []Work{{"writes", 100, 25}}}, nil},
		{Result{}, []string{"nothing was measured"}},
		{Result{flat, []Work{{"renewals", 0, 0}, {"writes", 100, 26}}}, []string{"renewals: never done", "writes: fails too often"}},
		{Result{Series: []Series{{"edge e", Files, []float64{1, 1}}}}, []string{"edge e: files on disk: only 2 measurements (0, then 0)"}},
	} {
		_, _, got := c.result.Tables()
		if diff := cmp.Diff(c.want, got); diff != "" {
			t.Errorf("problems (-want +got):\n%s", diff)
		}
	}
}
