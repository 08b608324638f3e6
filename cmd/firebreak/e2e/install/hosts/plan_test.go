//go:build integration

package hosts

import (
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet"
)

// roundEvery is the time between the starts of two rounds, unless a round takes longer.
const roundEvery = 150 * time.Second

var weekRegions = []fleet.Region{"iad", "fra", "nrt"}

// A round has incidents in up to two regions, and may have one at the routers. They all overlap.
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

// newPlan returns rounds that fill the length, and have each incident whose name matches at least once.
// It returns none if no name matches.
func newPlan(seed uint64, length time.Duration, names *regexp.Regexp) []round {
	random := rand.New(rand.NewPCG(seed, 0))
	plan := deal(random, names)
	if len(plan) == 0 {
		return nil
	}
	want := max(len(plan), int(length/roundEvery))
	for len(plan) < want {
		plan = append(plan, deal(random, names)...)
	}
	return plan[:want]
}

// deal returns rounds that have each incident whose name matches exactly once. Each incident goes to
// the first round that has a free place for it, and no conflict with it.
func deal(random *rand.Rand, names *regexp.Regexp) (rounds []round) {
	seconds := func(n int) time.Duration { return time.Duration(random.IntN(n)) * time.Second }
	all := slices.Concat(regionIncidents, routerIncidents)
	var free [][]fleet.Region // the places that each round has left
	for _, n := range random.Perm(len(all)) {
		if !names.MatchString(all[n].name) {
			continue
		}
		s := step{incident: all[n], victim: random.IntN(workersPerRegion), after: seconds(10), lasts: seconds(15)}
		suits := func(place fleet.Region) bool { return (place == "") == (n >= len(regionIncidents)) }
		i := 0
		for i < len(rounds) && (!slices.ContainsFunc(free[i], suits) || rounds[i].with(s).hasConflict()) {
			i++
		}
		if i == len(rounds) {
			order := random.Perm(len(weekRegions))
			rounds = append(rounds, round{spared: weekRegions[order[0]]})
			free = append(free, []fleet.Region{weekRegions[order[1]], weekRegions[order[2]], ""})
		}
		place := slices.IndexFunc(free[i], suits)
		s.place = free[i][place]
		free[i] = slices.Delete(free[i], place, place+1)
		rounds[i] = rounds[i].with(s)
	}
	return rounds
}

func (r round) with(s step) round {
	r.steps = append(slices.Clip(r.steps), s)
	return r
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
	all := regexp.MustCompile("")
	for seed := range uint64(20) {
		plan := fmt.Sprint(newPlan(seed, 0, all))
		if plan != fmt.Sprint(newPlan(seed, 0, all)) || plan == fmt.Sprint(newPlan(seed+1, 0, all)) {
			t.Errorf("seed %d does not decide the plan", seed)
		}
		for _, i := range slices.Concat(regionIncidents, routerIncidents) {
			if !strings.Contains(plan, i.name) {
				t.Errorf("seed %d lacks %q", seed, i.name)
			}
		}
	}
}

// This test needs no host.
func TestEachRoundSparesARegionAndHasNoConflict(t *testing.T) {
	for seed := range uint64(20) {
		for _, r := range newPlan(seed, time.Hour, regexp.MustCompile("")) {
			taken := map[fleet.Region]bool{r.spared: true}
			for _, s := range r.steps {
				if taken[s.place] || r.hasConflict() {
					t.Fatalf("seed %d has the round: %v", seed, r)
				}
				taken[s.place] = true
			}
		}
	}
}
