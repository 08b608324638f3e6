package contain

import (
	"errors"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/lab/sim"
)

func kindOf(t *testing.T, name string) kind {
	t.Helper()
	i := slices.Index(Kinds(), name)
	if i < 0 {
		t.Fatalf("there is no kind %q", name)
	}
	return kinds()[i]
}

// make sim plays five seeds of each kind, and make sim-long 200.
func TestAKindThatStaysInItsRegionHasARow(t *testing.T) {
	t.Parallel()
	table, err := Execute(Plan{Kind: "poison-row", Seed: 1000, Seeds: 1})
	if err != nil || !strings.Contains(table.String(), "\n| poison-row | 1 | ") {
		t.Errorf("got %v and\n%v", err, table)
	}
}

// caughtBy names a kind that catches each mutant, and the stream in which it shows first.
var caughtBy = map[Mutant]struct {
	kind string
	at   stream
}{
	sharedGlobalQueue: {"mass-delete", atGlobal},
	sharedRouterQueue: {"storm", atRouters},
	sharedChance:      {"old-reseed", ""},
	sharedSequence:    {"full-disk", atWatches},
	sharedBudget:      {"region-dies", atQueries},
	waitsForAll:       {"region-dies", atQueries},
	asksConfirmed:     {"clock-ahead", ""},
	pushesDetails:     {"storm", atNodes},
	trustsNamedRegion: {"forged-claims", atGlobal},
	foreignClaimHides: {"forged-claims", atWatches},
	watchesEverything: {"deadlock", ""},
	reconnectsAll:     {"region-dies", ""},
	hangHoldsAll:      {"deadlock", ""},
	losesHome:         {"poison-row", atHomes},
	ignoresHomes:      {"deadlock", ""},
}

func TestLeaksAreCaught(t *testing.T) {
	for _, m := range Mutants() {
		t.Run(string(m), func(t *testing.T) {
			t.Parallel()
			by := caughtBy[m]
			for seed := range uint64(5) {
				_, err := playPair(kindOf(t, by.kind), seed+1, m)
				if !errors.Is(err, ErrLeak) {
					continue
				}
				if t.Logf("seed %d: %.500v", seed+1, err); !strings.Contains(err.Error(), "["+string(by.at)) {
					t.Errorf("it shows first in another stream than %q", by.at)
				}
				return
			}
			t.Errorf("five seeds of %s do not notice", by.kind)
		})
	}
}

// A harmless write changes the course of the region, but it is none of the events.
func TestRunsWithoutTheirEventAreNoEvidence(t *testing.T) {
	t.Parallel()
	harmless := func(k kind) (with, without *log) {
		k.event = func(w *world, _ *rand.Rand) { w.Nodes(faulted)[0].WriteShared("harmless", 1) }
		with, without, err := play(k, 1, "")
		if err != nil {
			t.Fatal(err)
		}
		return with, without
	}
	plainWith, plainWithout := harmless(kindOf(t, "poison-row")) // for all kinds that prepare nothing
	for _, k := range kinds() {
		with, without := plainWith, plainWithout
		if k.prepare != nil {
			with, without = harmless(k)
		}
		if _, err := compare(k, with, without); !errors.Is(err, ErrNoEvidence) {
			t.Errorf("%s: got %v", k.name, err)
		}
	}
}

func TestEmptyStreamsAreNoEvidence(t *testing.T) {
	with, without := newLog(func() time.Duration { return latestEvent }), newLog(nil)
	with.inside = 1
	with.homes.keptOutAt = latestEvent
	for _, s := range streams {
		if err := checkEvidence(kind{}, Row{}, with, without); err == nil {
			t.Errorf("the stream %q is empty, and the runs count", s)
		}
		with.note(s, observed, "somebody", "does", "something")
	}
	if err := checkEvidence(kind{}, Row{}, with, without); err != nil {
		t.Error(err)
	}
	with.homes.keptOutAt = 0
	if err := checkEvidence(kind{}, Row{}, with, without); err == nil {
		t.Error("no pool has left out a foreign machine, and the runs count")
	}
}

// The check of forged claims leaves out the mark "contested". Without that it must see the mark.
func TestForgedClaimsMarkCopiesOfTheOtherRegion(t *testing.T) {
	t.Parallel()
	k := kindOf(t, "forged-claims")
	k.marks = false
	if _, err := playPair(k, 1, ""); !errors.Is(err, ErrLeak) || !strings.Contains(err.Error(), "contested:true") {
		t.Errorf("got %v", err)
	}
}

// This is a known limit, which the package comment names: a catalog without a home lists each
// address of an app once, whichever regions publish it.
func TestForeignRowWithTheSameAddressReplacesAnEndpoint(t *testing.T) {
	t.Parallel()
	if _, err := playPair(sameAddress(), 1, ""); !errors.Is(err, ErrLeak) || !strings.Contains(err.Error(), "["+string(atCatalogs)) {
		t.Errorf("got %v; if catalogs keep both rows now, make this a part of forged-claims", err)
	}
}

func TestForeignRowWithTheSameAddressChangesNoPoolAtHome(t *testing.T) {
	t.Parallel()
	run := func(event bool) *log { // play would stop at the first difference without a home
		w, err := newWorld(sameAddress(), 1, "", event)
		if err != nil {
			t.Fatal(err)
		}
		if err := w.Run(w.end() + quietFor); err != nil {
			t.Fatal(err)
		}
		return w.log
	}
	with, without := run(true), run(false)
	if len(differing(with.outside, without.outside)) == 0 {
		t.Error("no endpoint was replaced at a proxy without a home")
	}
	elsewhere := func(r record) bool { return r.stream != atHomes }
	a := slices.DeleteFunc(with.outside, elsewhere)
	b := slices.DeleteFunc(without.outside, elsewhere)
	if len(differing(a, b)) > 0 {
		t.Error(firstDifference(a, b))
	}
	if err := firstBreach(with, without); err != nil || with.homes.pools == 0 {
		t.Errorf("compared %d pools: %v", with.homes.pools, err)
	}
}

func sameAddress() kind {
	return kind{name: "same address", event: func(w *world, _ *rand.Rand) {
		w.every(time.Second, func() { copyAddresses(w, w.Nodes(observed)[0]) })
	}}
}

func copyAddresses(w *world, from *sim.Node) {
	for _, m := range w.gateways[fleet.Worker(from.Name)].rows() {
		m.ID = "copy-of-" + m.ID
		w.Nodes(faulted)[0].Put(m)
	}
}

func TestFailureSaysHowToPlayItAgain(t *testing.T) {
	t.Parallel()
	_, err := Execute(Plan{Kind: "region-dies", Seed: 7, Seeds: 2, Mutant: waitsForAll})
	for _, want := range []string{
		"kind region-dies, seed 7", "with the event: ", "without the event: ",
		`go run ./cmd/lab sim -contain region-dies -seed 7 -seeds 1 -mutant "a fan-out waits for all regions"`,
	} {
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("want %q in: %v", want, err)
		}
	}
}

func TestBadPlansAreRefused(t *testing.T) {
	for _, p := range []Plan{{Kind: "flood", Seeds: 1}, {Kind: "all"}, {Kind: "all", Seeds: 1, Mutant: "none such"}} {
		if _, err := Execute(p); err == nil {
			t.Errorf("%+v was played", p)
		}
	}
}
