package directory_test

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/appreport"
	"github.com/firebreak-dev/firebreak/internal/fleet/coverage"
	"github.com/firebreak-dev/firebreak/internal/fleet/instant"
	"github.com/firebreak-dev/firebreak/internal/testkit/seeded"
	"github.com/firebreak-dev/firebreak/router/directory"
)

var gen = appreport.Generation{Number: 1, Bits: 7}

func at(d time.Duration) instant.Instant {
	return instant.Instant{UnixNano: int64(1_700_000_000*time.Second) + int64(d), Mono: time.Hour + d}
}

func entry(app string, class appreport.Class, rank int) directory.Entry {
	return directory.Entry{
		Region: "iad", Rank: fmt.Sprintf("%08d", rank),
		Presence: &appreport.Record{Region: "iad", App: fleet.App(app), Class: class},
	}
}

// digest returns the digest that the region's reporter computes for the given apps.
func digest(apps ...string) appreport.Digest {
	h := appreport.NewHasher("test", "iad")
	var d appreport.Digest
	for _, a := range apps {
		d = d.Add(h.App(fleet.App(a)))
	}
	return d
}

func confirm(d appreport.Digest, when instant.Instant) directory.Confirmation {
	return directory.Confirmation{Region: "iad", Generation: gen, Reporter: "w1", Digest: d, Algorithm: appreport.DigestAlgorithm, At: when}
}

func newRegion() *directory.Region { return directory.NewRegion("test", "iad", at(0)) }

func TestOnlyAFreshConfirmationOfExactlyTheseRowsPrunes(t *testing.T) {
	type step = func(*directory.Region)
	merge := func(app string, class appreport.Class, rank int, when time.Duration) step {
		return func(r *directory.Region) { r.Merge(entry(app, class, rank), at(when)) }
	}
	said := func(when time.Duration, apps ...string) step {
		return func(r *directory.Region) { r.Confirm(confirm(digest(apps...), at(when)), at(when)) }
	}
	for _, tc := range []struct {
		name  string
		steps []step
		app   string
		now   time.Duration
		want  coverage.State
	}{
		{"never confirmed", nil, "web", 1 * time.Second, coverage.PrunedStale},
		{"confirmed empty", []step{said(time.Second)}, "web", 2 * time.Second, coverage.Pruned},
		{"just fresh", []step{said(time.Second)}, "web", 16*time.Second - 1, coverage.Pruned},
		{"too old", []step{said(time.Second)}, "web", 16 * time.Second, coverage.PrunedStale},
		{"region has more than the copy", []step{said(time.Second, "web")}, "web", 2 * time.Second, coverage.PrunedStale},
		{"copy has more than the region", []step{merge("db", 1, 1, 0), said(time.Second)}, "web", 2 * time.Second, coverage.PrunedStale},
		{"present and confirmed", []step{merge("web", 1, 1, 0), said(time.Second, "web")}, "web", 2 * time.Second, coverage.Live},
		{"present and not confirmed", []step{merge("web", 1, 1, 0)}, "web", 2 * time.Second, coverage.Stale},
		{"another app beside it", []step{merge("db", 1, 1, 0), said(time.Second, "db")}, "web", 2 * time.Second, coverage.Pruned},
		{"the copy moved on a moment ago", []step{merge("db", 1, 1, 0), said(time.Second, "db"), merge("new", 1, 2, 2*time.Second)}, "web", 3 * time.Second, coverage.Pruned},
		{"the copy moved on too long ago", []step{merge("db", 1, 1, 0), merge("new", 1, 2, time.Second), said(10*time.Second, "db")}, "web", 16*time.Second + 1, coverage.PrunedStale},
		{"absent now, but there when the rows were so", []step{merge("web", 1, 1, 0), said(time.Second, "web"), merge("web", 0, 2, 2*time.Second)}, "web", 3 * time.Second, coverage.PrunedStale},
		{"absent now, and confirmed since", []step{merge("web", 1, 1, 0), merge("web", 0, 2, 2*time.Second), said(3 * time.Second)}, "web", 4 * time.Second, coverage.Pruned},
	} {
		t.Run(tc.name, func(t *testing.T) {
			r := newRegion()
			for _, s := range tc.steps {
				s(r)
			}
			if got := r.AppStatus(fleet.App(tc.app), at(tc.now)).Part.State; got != tc.want {
				t.Errorf("got %v, want %v", got, tc.want)
			}
		})
	}
}

// If one of two hosts is down, the other one confirms the apps it knows. It cannot know
// which machines the first one started last.
func TestAnAppOfARegionThatIsHalfSilentIsStaleAndOthersArePruned(t *testing.T) {
	r := newRegion()
	r.Merge(entry("web", 1, 1), at(0))
	c := confirm(digest("web"), at(time.Second))
	c.Isolated = true
	r.Confirm(c, at(time.Second))
	for app, want := range map[fleet.App]coverage.State{"web": coverage.Stale, "api": coverage.Pruned} {
		if got := r.AppStatus(app, at(3*time.Second)).Part; got.State != want || (got.Age == 2*time.Second) != (app == "web") {
			t.Errorf("%s: %+v, want %v", app, got, want)
		}
	}
}

func TestEitherClockAgesAConfirmation(t *testing.T) {
	r := newRegion()
	r.Confirm(confirm(digest(), at(time.Second)), at(time.Second))
	slept, stepped := at(2*time.Second), at(2*time.Second)
	slept.UnixNano += int64(time.Minute) // the monotonic clock stood still
	stepped.UnixNano -= int64(time.Hour) // the wall clock was set back
	stepped.Mono += time.Minute
	for name, now := range map[string]instant.Instant{"slept": slept, "wall set back": stepped} {
		if r.AppStatus("web", now).MayPrune() {
			t.Errorf("%s: an old confirmation counts as fresh", name)
		}
	}
}

func TestAnotherGenerationIsFenced(t *testing.T) {
	r := newRegion()
	g := appreport.Generation{Number: 2, Bits: 1}
	r.Merge(directory.Entry{Region: "iad", Rank: "1", Generation: &g}, at(0))
	r.Confirm(confirm(digest(), at(time.Second)), at(time.Second))
	if got := r.AppStatus("web", at(2*time.Second)).Part.State; got != coverage.Fenced {
		t.Errorf("got %v", got)
	}
}

// Rows of an old last-good file are replaced by newer entries.
func TestMergeIsByRankInAnyOrder(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	for range 200 {
		var entries []directory.Entry
		for rank := range 12 {
			entries = append(entries, entry(fmt.Sprintf("a%d", rng.IntN(4)), appreport.Class(rng.IntN(3)), rank+1))
		}
		var want []byte
		for i := range 5 {
			r := newRegion()
			for _, j := range rng.Perm(len(entries)) {
				r.Merge(entries[j], at(0))
				r.Merge(entries[rng.IntN(len(entries))], at(0))
			}
			for _, e := range entries { // each entry is delivered at least once
				r.Merge(e, at(0))
			}
			got := r.AppendSection(nil)
			if i == 0 {
				want = got
			} else if diff := cmp.Diff(want, got); diff != "" {
				t.Fatal(diff)
			}
		}
	}
}

func snapshot(r *directory.Region, source string, now time.Duration, entries ...directory.Entry) {
	r.BeginSnapshot(source, false)
	for _, e := range entries {
		r.Merge(e, at(now))
	}
	r.EndSnapshot(at(now))
}

func TestAbsenceInASnapshotEmptiesNothing(t *testing.T) {
	for _, tc := range []struct {
		name  string
		after func(*directory.Region)
		want  []fleet.App
	}{
		{"a global node lacks it", func(r *directory.Region) { snapshot(r, "g2", time.Second) }, []fleet.App{"web"}},
		{"all of them lack it", func(r *directory.Region) {
			for i := range 5 {
				snapshot(r, fmt.Sprint("g", i), time.Second)
			}
		}, []fleet.App{"web"}},
		{"the region lacks it too", func(r *directory.Region) {
			snapshot(r, "g2", time.Second)
			r.Confirm(confirm(digest(), at(2*time.Second)), at(2*time.Second))
		}, []fleet.App{}},
		{"the region has it", func(r *directory.Region) {
			snapshot(r, "g2", time.Second)
			r.Confirm(confirm(digest("web"), at(2*time.Second)), at(2*time.Second))
		}, []fleet.App{"web"}},
		{"an explicit withdrawal", func(r *directory.Region) { r.Merge(entry("web", 0, 2), at(time.Second)) }, []fleet.App{}},
	} {
		t.Run(tc.name, func(t *testing.T) {
			r := newRegion()
			snapshot(r, "g1", 0, entry("web", 1, 1))
			tc.after(r)
			if diff := cmp.Diff(tc.want, r.Apps()); diff != "" {
				t.Error(diff)
			}
		})
	}
}

// A region is removed only if an operator removed it.
func TestARegionIsForgottenOnceItIsRemoved(t *testing.T) {
	r := newRegion()
	g := appreport.Generation{Number: 1, Bits: 1}
	r.Merge(directory.Entry{Region: "iad", Rank: "1", Generation: &g}, at(0))
	snapshot(r, "g2", time.Second)
	if !r.Unlisted() || r.Removed() {
		t.Errorf("a snapshot without the region: unlisted %v, removed %v", r.Unlisted(), r.Removed())
	}
	r.Merge(directory.Entry{Region: "iad", Rank: "11", Generation: &g, Removed: true}, at(2*time.Second))
	if r.Unlisted() || !r.Removed() {
		t.Errorf("after its removal: unlisted %v, removed %v", r.Unlisted(), r.Removed())
	}
}

func TestAHeldAppIsNeverLive(t *testing.T) {
	r := newRegion()
	e := entry("web", 1, 1)
	e.Braked = true
	r.Merge(e, at(0))
	r.Confirm(confirm(digest("web"), at(time.Second)), at(time.Second))
	s := r.AppStatus("web", at(2*time.Second))
	if s.Part.State != coverage.Braked || !strings.Contains(s.Part.Detail, "firebreak region release iad") {
		t.Errorf("%v", s.Part)
	}
	if got := s.Cover(coverage.Part{State: coverage.Timeout}).State; got != coverage.Timeout {
		t.Errorf("a region that did not answer is %v", got)
	}
}

func TestCopyThatIsTooOldIsReplacedWhole(t *testing.T) {
	r := newRegion()
	r.Merge(entry("old", 1, 9), at(0))
	r.Merge(entry("both", 1, 9), at(0))
	r.BeginSnapshot("g1", true)
	r.Merge(entry("both", 2, 3), at(time.Second))
	r.Merge(entry("new", 1, 1), at(time.Second))
	r.EndSnapshot(at(time.Second))
	if diff := cmp.Diff([]fleet.App{"both", "new"}, r.Apps()); diff != "" {
		t.Error(diff)
	}
	if c := r.AppStatus("both", at(2*time.Second)).Class; c != 2 {
		t.Errorf("class %d: the old row was merged", c)
	}
}

// history simulates a region whose apps change, and whose reports reach two global nodes
// and the router with any delay.
type history struct {
	rng    *rand.Rand
	now    time.Duration
	truth  map[string]bool
	rank   int
	lag    [2][]directory.Entry // on the way to each global node
	rows   [2]map[string]directory.Entry
	old    [2]map[string]directory.Entry // an earlier state of each global node's disk
	wire   []directory.Entry             // on the way to the router
	follow int
	copy   *directory.Region
	was    map[instant.Instant]map[string]bool // confirmation → the region's apps when it was made
	latest directory.Confirmation
}

var apps = []string{"a", "b", "c"}

func (h *history) step() {
	h.now += time.Duration(h.rng.IntN(1500)) * time.Millisecond
	switch h.rng.IntN(10) {
	case 0: // the region's apps change, and the change is reported
		app := apps[h.rng.IntN(len(apps))]
		h.truth[app] = !h.truth[app]
		h.rank++
		class := appreport.Class(0)
		if h.truth[app] {
			class = 1
		}
		for g := range h.lag {
			h.lag[g] = append(h.lag[g], entry(app, class, h.rank))
		}
	case 1, 2, 3: // a report reaches a global node
		if g := h.rng.IntN(2); len(h.lag[g]) > 0 {
			e := h.lag[g][0]
			h.lag[g] = h.lag[g][1:]
			h.rows[g][string(e.Presence.App)] = e
			if g == h.follow {
				h.wire = append(h.wire, e)
			}
		}
	case 4, 5: // an entry reaches the router
		if len(h.wire) > 0 {
			h.copy.Merge(h.wire[0], at(h.now))
			h.wire = h.wire[1:]
		}
	case 6, 7: // a delayed confirmation reaches the router
		sent := at(h.now - time.Duration(h.rng.IntN(20_000))*time.Millisecond)
		if _, taken := h.was[sent]; taken {
			return
		}
		var have []string
		for _, a := range apps {
			if h.truth[a] {
				have = append(have, a)
			}
		}
		h.was[sent] = maps.Clone(h.truth)
		h.latest = confirm(digest(have...), sent)
		h.copy.Confirm(h.latest, at(h.now))
	case 9: // a global node restarts with an earlier state of its disk, or an earlier state is saved
		g := h.rng.IntN(2)
		if h.rng.IntN(2) == 0 {
			h.old[g] = maps.Clone(h.rows[g])
			return
		}
		h.rows[g] = maps.Clone(h.old[g])
		if g != h.follow {
			return
		}
		h.follow = 1 - g // and the router reconnects to it
		fallthrough
	case 8: // the router changes to the other global node
		h.follow = 1 - h.follow
		h.wire = nil
		h.copy.BeginSnapshot(fmt.Sprint("g", h.follow), false)
		for _, a := range apps {
			if e, ok := h.rows[h.follow][a]; ok && h.rng.IntN(10) > 0 { // one in ten is missing in the snapshot
				h.copy.Merge(e, at(h.now))
			}
		}
		h.copy.EndSnapshot(at(h.now))
	}
}

// wrong counts, in one simulated history, how often prune ruled out an app that the region
// had when it sent the confirmation, and how often it ruled out any app.
func wrong(seed uint64, steps int, prune func(h *history, app string) (bool, instant.Instant)) (bad, all int) {
	h := &history{
		rng: rand.New(rand.NewPCG(seed, 1)), truth: map[string]bool{}, copy: newRegion(),
		was: map[instant.Instant]map[string]bool{}, rows: [2]map[string]directory.Entry{{}, {}}, old: [2]map[string]directory.Entry{{}, {}},
	}
	for range steps {
		h.step()
		for _, app := range apps {
			if ok, asOf := prune(h, app); ok {
				all++
				if h.was[asOf][app] {
					bad++
				}
			}
		}
	}
	return bad, all
}

func byRule(h *history, app string) (bool, instant.Instant) {
	part := h.copy.AppStatus(fleet.App(app), at(h.now)).Part
	for when := range h.was {
		if part.State == coverage.Pruned && when.Time().Equal(part.AsOf) {
			return true, when
		}
	}
	return false, instant.Instant{}
}

// withoutDigest is a broken rule that checks only the confirmation's age.
func withoutDigest(h *history, app string) (bool, instant.Instant) {
	_, there := slices.BinarySearch(h.copy.Apps(), fleet.App(app))
	return !there && h.latest.Algorithm != 0 && at(h.now).Since(h.latest.At) < coverage.MaxAge, h.latest.At
}

func TestPruningIsSoundInRandomHistories(t *testing.T) {
	total := 0
	for seed := range seeded.Range(t, 400) {
		bad, all := wrong(seed, 300, byRule)
		if bad > 0 {
			t.Fatalf("seed %d: %d of %d prunes left out an app that the region had", seed, bad, all)
		}
		total += all
	}
	if total < 1000 {
		t.Errorf("only %d prunes: the histories prove nothing", total)
	}
}

func TestHistoriesCatchPruningWithoutADigest(t *testing.T) {
	for seed := range uint64(400) {
		if bad, _ := wrong(seed, 300, withoutDigest); bad > 0 {
			return
		}
	}
	t.Error("the histories do not catch it")
}

func TestTrimForgetsNothingThatStillCounts(t *testing.T) {
	r := newRegion()
	r.Merge(entry("web", 1, 1), at(0))
	r.Confirm(confirm(digest("web"), at(time.Second)), at(time.Second))
	r.Merge(entry("web", 0, 2), at(2*time.Second)) // since is long ago
	r.Trim(at(3 * time.Second))
	if r.AppStatus("web", at(3*time.Second)).MayPrune() {
		t.Error("forgotten too soon: it was there when the region confirmed")
	}
	r.Trim(at(time.Minute))
	r.Merge(entry("db", 1, 3), at(time.Minute))
	if diff := cmp.Diff([]fleet.App{"db"}, r.Apps()); diff != "" {
		t.Error(diff)
	}
}
