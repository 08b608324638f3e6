package endpoint_test

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/fleet/endpoint"
	"github.com/firebreak-dev/firebreak/internal/fleet/endpoint/poolwire"
)

// withShares returns the candidates of groups. Those of the group "REGION new" have a share.
func withShares(place endpoint.Place, groups string, share float32) []endpoint.Endpoint {
	list := arranged(place, groups)
	for i := range list {
		if e := &list[i]; e.Machine == e.Region+" new" {
			e.MaxShare = share
		}
	}
	return list
}

func TestAShareLimitsAMachineOnlyIfOthersCanTakeTheRest(t *testing.T) {
	for _, c := range []struct {
		place          endpoint.Place
		machines, want string
	}{
		{homeB, "b 1 new, b 1 old", "b new 5, b old 95"},
		{homeB, "b 2 new, b 1 old, b 1 old *2", "b new 10, b old 30, b old *2 60"},
		{homeB, "b 1 new, b 49 old", "b new 2, b old 98"},
		{homeB, "b 1 new, n 5", "b new 100"},
		{homeB, "b 1 new, b 1 old failing, n 5", "b new 100"},
		{homeB, "b 1 new, b 1 old suspect", "b new 100 | b old suspect"},
		{homeB, "b 1, b 9 failing, n 1 new, n 1 old", "b 20, n new 4, n old 76"},
		{homeB, "b 1 new, b 9 failing, n 2", "b new 20, n 80"},
		{endpoint.Place{}, "a 1 new, a 1 old, z 3", "a new 2, a old 38, z 60"},
		{endpoint.Place{}, "a 1 new, z 3", "a new 25, z 75"},
	} {
		pool := endpoint.Select(withShares(c.place, c.machines, 5), endpoint.HTTP, "")
		if got := shares(endpoint.Scale(pool, 1, 256)); got != c.want {
			t.Errorf("%s: got %s, want %s", c.machines, got, c.want)
		}
	}
}

func TestFivePercentSurviveTheWeightsOfTemplates(t *testing.T) {
	for old := 1; old <= 50; old++ {
		for fresh := 1; fresh <= 20; fresh++ {
			list := withShares(homeB, fmt.Sprintf("b %d new, b %d old", fresh, old), 5/float32(fresh))
			var got, all float64
			for _, target := range endpoint.Scale(endpoint.Select(list, endpoint.HTTP, ""), 1, 256) {
				all += float64(target.Share)
				if target.MaxShare > 0 {
					got += float64(target.Share)
				}
			}
			want := min(0.05, float64(fresh)/float64(fresh+old))
			want = max(want, float64(fresh)/float64(fresh+256*old)) // no weight is below 1
			if math.Abs(got/all-want) > 0.025*want {
				t.Errorf("%d new beside %d old get %.2f %%, want %.2f %%", fresh, old, 100*got/all, 100*want)
			}
		}
	}
}

// randomFleet returns the candidates of three regions, in any condition and with any shares.
func randomFleet(random *rand.Rand, place endpoint.Place, shares []float32) []endpoint.Endpoint {
	list := make([]endpoint.Endpoint, 1+random.IntN(12))
	for i := range list {
		e := machine(fmt.Sprint("m", i), 80, fmt.Sprint("10.0.0.", i+1))
		e.Region = []string{"a", "b", "b", "n"}[random.IntN(4)]
		e.Weight = uint16(1 + random.IntN(3))
		e.Failing = random.IntN(3) == 0
		e.Suspect = random.IntN(10) == 0
		e.Warning = random.IntN(10) == 0
		if random.IntN(3) == 0 {
			e.MaxShare = shares[random.IntN(len(shares))]
		}
		list[i] = e
	}
	return place.Arrange(list)
}

func withoutShares(list []endpoint.Endpoint) []endpoint.Endpoint {
	list = slices.Clone(list)
	for i := range list {
		list[i].MaxShare = 0
	}
	return list
}

// traffic returns the part of the traffic of each machine and each region, for some loads.
func traffic(best []endpoint.Target, load func(endpoint.Target) float64) map[string]float64 {
	all := 0.0
	for _, target := range best {
		all += load(target)
	}
	parts := map[string]float64{}
	for _, target := range best {
		parts[target.Machine] = load(target) / all
		parts[target.Region] += load(target) / all
	}
	return parts
}

func loadOf(target endpoint.Target) float64 { return target.Load }

func TestAShareMovesTrafficOnlyWithinItsRegionAndRank(t *testing.T) {
	for seed := range uint64(3000) {
		place := []endpoint.Place{homeB, {}}[seed%2]
		list := randomFleet(rand.New(rand.NewPCG(seed, 0)), place, []float32{0.001, 0.5, 5, 30, 99.9})
		pool := endpoint.Select(list, endpoint.HTTP, "")
		plain := endpoint.Select(withoutShares(list), endpoint.HTTP, "")
		if !slices.EqualFunc(pool, plain, func(a, b endpoint.Target) bool { return a.Machine == b.Machine && a.Rank == b.Rank && a.Load > 0 }) {
			t.Fatalf("seed %d: the pool is %s, and without shares %s", seed, text(pool), text(plain))
		}
		best := endpoint.Best(pool)
		got := traffic(best, loadOf)
		before := traffic(endpoint.Best(plain), loadOf)
		gain := map[string]float64{} // of the unlimited machines of each region
		for _, target := range best {
			if target.MaxShare == 0 {
				gain[target.Region] = got[target.Machine] / before[target.Machine]
			}
		}
		for _, target := range best {
			want := before[target.Machine]
			switch factor, hasOthers := gain[target.Region]; {
			case target.MaxShare == 0:
				want *= factor
			case hasOthers:
				want = min(want, before[target.Region]*float64(target.MaxShare)/100)
			}
			if !near(got[target.Machine], want, 0.002) || !near(got[target.Region], before[target.Region], 0.002) {
				t.Fatalf("seed %d: %s should get %v: got %v, and without shares %v", seed, target.Machine, want, got, before)
			}
		}
	}
}

func near(got, want, tolerance float64) bool { return math.Abs(got-want) <= tolerance*want }

func TestWholeWeightsFollowAShare(t *testing.T) {
	for seed := range uint64(3000) {
		place := []endpoint.Place{homeB, {}}[seed%2]
		list := randomFleet(rand.New(rand.NewPCG(seed, 0)), place, []float32{2, 5, 30})
		given := slices.Clone(list)
		pool := endpoint.Select(list, endpoint.HTTP, "")
		best := endpoint.Best(pool)
		want := traffic(best, loadOf)

		offered, _ := endpoint.Offered(list)
		drawn := traffic(best, func(target endpoint.Target) float64 {
			i := slices.IndexFunc(offered, func(e endpoint.Endpoint) bool { return e.Machine == target.Machine })
			return float64(offered[i].Weight)
		})
		entries := slices.Collect(poolwire.Endpoints(best))
		inRegion := traffic(best, func(target endpoint.Target) float64 {
			i := slices.IndexFunc(entries, func(e poolwire.Entry) bool { return e.Machine == target.Machine })
			return float64(entries[i].Proto().GetWeight())
		})
		for _, target := range best {
			name := target.Machine
			streamed := want[target.Region] * inRegion[name] / inRegion[target.Region]
			if !near(drawn[name], want[name], 0.045) || !near(streamed, want[name], 0.045) {
				t.Fatalf("seed %d: %s should get %v, but gets %v by Endpoint.Weight and %v in a stream", seed, name, want[name], drawn[name], streamed)
			}
		}
		if !endpoint.Equal(list, given) {
			t.Fatalf("seed %d: the candidates were changed", seed)
		}
	}
}
