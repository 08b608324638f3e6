package proof

import (
	"errors"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/dev/verify/judge"
	"github.com/firebreak-dev/firebreak/internal/lab/uplink"
)

func TestAStormFailsForEachTargetThatItMisses(t *testing.T) {
	s := storms()[0]
	rates := uplink.Rates{Over: time.Minute, Busiest: 55, Watched: 5}
	good := stormResult{steady: rates, whole: rates}
	if err := s.verdict(good, false); err != nil {
		t.Fatal(err)
	}
	for name, miss := range map[string]func(*stormResult){
		"no count":  func(r *stormResult) { r.steady.Busiest = 0 },
		"node":      func(r *stormResult) { r.steady.Busiest = 61 },
		"router":    func(r *stormResult) { r.steady.Watched = 10 },
		"failure":   func(r *stormResult) { r.slowest = 1100 * time.Millisecond },
		"suspicion": func(r *stormResult) { r.suspicion = errors.New("suspected") },
		"request":   func(r *stormResult) { r.requests = judge.Results{{Route: &judge.Route{}, Err: errors.New("refused")}} },
	} {
		r := good
		miss(&r)
		if s.verdict(r, false) == nil {
			t.Errorf("%s: the claim held", name)
		}
	}
}
