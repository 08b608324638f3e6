//go:build integration

package proof

import (
	"testing"
	"time"
)

func TestSimulatedLoopsUseTheLimitAndNoMore(t *testing.T) {
	for _, s := range []storm{
		{method: byPut, size: 60_000, looping: 1, nodes: 30}, // a lap takes about half a minute
		{method: byDelete, size: 16_000, looping: 1, nodes: 10},
		{method: byPutOneRow, size: 60_000, looping: 4, nodes: 4},
	} {
		r, err := s.simulate(t.Context(), 5*time.Second)
		if sent := r.steady.Busiest; err != nil || sent < 40 || sent > maxNodeMbit {
			t.Errorf("%v: a node sent %.1f Mbit/s, with the error %v", s, sent, err)
		}
	}
}
