//go:build integration

package hosts

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet"
)

// roundEvery is the time between the starts of two rounds, unless a round takes longer.
const roundEvery = 150 * time.Second

var weekRegions = []fleet.Region{"iad", "fra", "nrt"}

// A round has incidents in two regions, and may have one at the routers. They all overlap.
type round struct {
	spared fleet.Region // nothing happens here
	steps  []step
}

// A step is an incident with its place and times.
type step struct {
	incident
	place  fleet.Region  // empty at the routers
	victim int           // index of a worker
	after  time.Duration // from the round's start
	lasts  time.Duration // from when all incidents of the round have had their effect
}

func (r round) String() string {
	text := fmt.Sprint("nothing happens in ", r.spared)
	for _, s := range r.steps {
		text += fmt.Sprintf("\n  after %3v, for %3v: %s", s.after, s.lasts, s.name)
		if s.place != "" {
			text += fmt.Sprintf(" (%s-%d)", s.place, s.victim+1)
		}
	}
	return text
}

// newPlan returns rounds that fill the length, and have each incident at least once.
func newPlan(seed uint64, length time.Duration) []round {
	random := rand.New(rand.NewPCG(seed, 0))
	plan := deal(random)
	want := max(len(plan), int(length/roundEvery))
	for len(plan) < want {
		plan = append(plan, deal(random)...)
	}
	return plan[:want]
}

// deal returns rounds that have each incident exactly once.
func deal(random *rand.Rand) []round {
	seconds := func(n int) time.Duration { return time.Duration(random.IntN(n)) * time.Second }
	newStep := func(i incident, place fleet.Region) step {
		return step{incident: i, place: place, victim: random.IntN(workersPerRegion), after: seconds(10), lasts: seconds(15)}
	}
	for {
		var rounds []round
		for pair := range slices.Chunk(random.Perm(len(regionIncidents)), 2) {
			places := random.Perm(len(weekRegions))
			r := round{spared: weekRegions[places[2]]}
			for i, n := range pair {
				r.steps = append(r.steps, newStep(regionIncidents[n], weekRegions[places[i]]))
			}
			rounds = append(rounds, r)
		}
		for i, n := range random.Perm(len(rounds))[:len(routerIncidents)] {
			rounds[n].steps = append(rounds[n].steps, newStep(routerIncidents[i], ""))
		}
		if !slices.ContainsFunc(rounds, round.hasConflict) {
			return rounds
		}
	}
}

// hasConflict reports whether one incident removes what another needs.
func (r round) hasConflict() bool {
	var needs, removes services
	for _, s := range r.steps {
		needs |= s.needs
		removes |= s.removes
	}
	return needs&removes != 0
}

// This test needs no host.
func TestASeedGivesOnePlanWithEveryIncident(t *testing.T) {
	for seed := range uint64(20) {
		plan := fmt.Sprint(newPlan(seed, 0))
		if plan != fmt.Sprint(newPlan(seed, 0)) || plan == fmt.Sprint(newPlan(seed+1, 0)) {
			t.Errorf("seed %d does not decide the plan", seed)
		}
		for _, i := range slices.Concat(regionIncidents, routerIncidents) {
			if !strings.Contains(plan, i.name) {
				t.Errorf("seed %d lacks %q", seed, i.name)
			}
		}
	}
}
