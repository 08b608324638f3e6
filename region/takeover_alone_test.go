//go:build alone

package region_test

import (
	"slices"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/fleet"
)

func TestAReplacementStepsDownWhenTheGatewayReturns(t *testing.T) {
	s := newStandbys(t)
	spot := fleet.ShortLivedName("w3", "key")
	first := s.add("w1", "w2", spot)
	s.waitListed(first...)
	w4 := s.add("w4")[0]
	s.together()
	w4.publish(mach("m1", "web"))
	first[2].stop()
	s.waitListed(w4)
	s.waitListed(s.add(spot)...)
	eventually(t, "w4 steps down", func() bool {
		if s.machines() != 1 {
			t.Error("a query has failed")
		}
		return !slices.Contains(s.listed(), w4.addr.GRPC)
	})
	eventually(t, "w4 does not report", func() bool { return !w4.status().GetGateway() && !w4.status().GetReporter() })

	s.nodes[spot].stop()
	s.waitListed(w4)
}
