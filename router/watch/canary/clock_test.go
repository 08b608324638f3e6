package canary_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"
)

// randomCommand returns a command that is valid for a player.
func randomCommand(p *player, chance *rand.Rand, homes []string) string {
	pick := func(words string) string {
		all := strings.Fields(words)
		return all[chance.IntN(len(all))]
	}
	n := chance.IntN(len(homes))
	name := fmt.Sprint("p", n)
	switch kind := chance.IntN(10); {
	case kind < 5 && p.proxy(name) == nil:
		return fmt.Sprintf("join %s home=%s", name, homes[n])
	case kind < 4:
		return fmt.Sprint(pick("answer answer answer answer fail mute unmute leave goodbye"), " ", name)
	case kind < 5 && homes[n] == "iad":
		return fmt.Sprint(pick("hung progress progress"), " ", name, " app=web for=300ms")
	case kind < 7:
		return fmt.Sprint(pick("start start start stop end evict"), " ", pick("m1 m2 m3"), " app=", pick("web web api"))
	}
	return "wait " + pick("10ms 50ms 200ms 300ms 700ms 1100ms 3s 11s")
}

// decisions returns the batches, pings and orders in the log.
func (p *player) decisions() []line {
	return slices.DeleteFunc(slices.Clone(p.log), func(l line) bool { return l.kind != "batch" && l.kind != "ping" && l.kind != "order" })
}

// firstDifference returns the first decisions in which two players differ. One that lacks a decision
// would make it later than now.
func firstDifference(timed, eager *player) (a, b line) {
	none := line{at: timed.now + time.Hour, text: "nothing"}
	timedLog := append(timed.decisions(), none)
	eagerLog := append(eager.decisions(), none)
	for i := range min(len(timedLog), len(eagerLog)) {
		if timedLog[i] != eagerLog[i] {
			return timedLog[i], eagerLog[i]
		}
	}
	return none, none
}

// pollEvery is the longest time for which the core leaves a decision to its next regular review.
const pollEvery = 250 * time.Millisecond

// One core runs only when Next says so. The other reviews everything every 5 ms, and all times of the
// rules are multiples of that. They may differ in two ways, and each ends the comparison of a seed:
//
//   - A decision comes up to pollEvery later. The core polls a soak's canaries that often, and it keeps its
//     choice of a busy proxy for that long.
//   - After the first 10 s, a ping comes at another time. Any review may begin a round of pings while an
//     alarm is due, or while no proxy is connected.
func TestNextMissesNoTimer(t *testing.T) {
	fleets := [][]string{{"", "", "", ""}, {"iad", "iad", "fra", "fra"}, {"iad", "iad", "iad", "fra", ""}}
	for seed := range uint64(60) {
		timed := newPlayer()
		eager := newPlayer()
		eager.reviewEvery = 5 * time.Millisecond
		script := playUntilDifferent(timed, eager, seed, fleets[seed%uint64(len(fleets))])
		a, b := firstDifference(timed, eager)
		isPing := func(l line) bool { return l.kind == "ping" || strings.HasSuffix(l.text, "is pinged") }
		movesPing := min(a.at, b.at) >= 10*time.Second && (a.at <= b.at && isPing(a) || b.at <= a.at && isPing(b))
		if (a.at-b.at).Abs() > pollEvery && !movesPing {
			t.Errorf("seed %d: %s\nby Next:    %v\nby reviews: %v", seed, strings.Join(script, "; "), a, b)
		}
	}
}

// playUntilDifferent gives both players the same random commands, and returns them. After a difference, it
// gives the slower player time to catch up.
func playUntilDifferent(timed, eager *player, seed uint64, homes []string) (script []string) {
	chance := rand.New(rand.NewPCG(seed, 0))
	for range 60 {
		command := randomCommand(timed, chance, homes)
		script = append(script, command)
		timed.do(command)
		eager.do(command)
		if !slices.Equal(timed.decisions(), eager.decisions()) {
			timed.wait(pollEvery)
			eager.wait(pollEvery)
			break
		}
		timed.log = nil
		eager.log = nil
	}
	return script
}
