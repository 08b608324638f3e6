package directory_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/global/directory"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/appreport"
	"github.com/firebreak-dev/firebreak/internal/fleet/instant"
	"github.com/firebreak-dev/firebreak/internal/testkit/seeded"
)

var generation = appreport.Generation{Number: 1, Bits: 5}

const wall = 1_700_000_000_000

func at(d time.Duration) instant.Instant {
	return instant.Of(time.UnixMilli(wall).Add(d), d)
}

func newCore(observe bool) *directory.Core {
	c := directory.New(directory.Config{Fleet: "test", Region: "iad", Observe: observe})
	c.PutGeneration(generation, "1")
	return c
}

func rec(app string, class appreport.Class, timestamp int64) appreport.Record {
	r := appreport.Record{
		Region: "iad", App: fleet.App(app), Class: class,
		Rank: appreport.Rank{Generation: generation, Timestamp: uint64(timestamp), Reporter: "iad-1"},
	}
	if class == 0 {
		r.WithdrawnSince = timestamp
	}
	return r
}

// rankText returns a rank that is ordered like the ranks of the store, for a single
// reporter.
func rankText(r appreport.Record) string {
	return fmt.Sprintf("%020d/%020d", r.Rank.Generation.Number, r.Rank.Timestamp)
}

// store stores the records of a verdict and applies them, as the node does.
func store(c *directory.Core, v directory.Verdict) {
	for _, r := range slices.Concat(v.Write, v.MarkBraked) {
		c.Put(r, rankText(r))
	}
}

func fill(c *directory.Core, n int) {
	for i := range n {
		r := rec(fmt.Sprintf("app-%d", i), 1, wall-1)
		c.Put(r, rankText(r))
	}
}

func withdrawals(n int, since int64, timestamp int64) (out []appreport.Record) {
	for i := range n {
		r := rec(fmt.Sprintf("app-%d", i), 0, timestamp)
		r.WithdrawnSince = since
		out = append(out, r)
	}
	return out
}

func TestTheHighestRankStaysWhateverTheOrder(t *testing.T) {
	for seed := range seeded.Range(t, 200) {
		rnd := rand.New(rand.NewPCG(seed, 1))
		var rows []appreport.Record
		for i := range 30 {
			r := rec(fmt.Sprintf("app-%d", rnd.IntN(5)), appreport.Class(rnd.IntN(4)), int64(1+i))
			rows = append(rows, r)
		}
		a, b := newCore(false), newCore(false)
		for _, i := range rnd.Perm(len(rows)) {
			a.Put(rows[i], rankText(rows[i]))
		}
		for _, i := range rnd.Perm(len(rows)) {
			b.Put(rows[i], rankText(rows[i]))
			b.Put(rows[i], rankText(rows[i]))
		}
		present := 0
		for i := range 5 {
			app := fleet.App(fmt.Sprintf("app-%d", i))
			if a.Class(app) != b.Class(app) {
				t.Fatalf("seed %d: %s is of class %d or %d", seed, app, a.Class(app), b.Class(app))
			}
			if a.Class(app) > 0 {
				present++
			}
		}
		if a.Present() != present || b.Present() != present {
			t.Fatalf("seed %d: %d and %d present, want %d", seed, a.Present(), b.Present(), present)
		}
	}
}

// A reader that continues from any sequence gets each changed key once and with its
// current content, however long it paused.
func TestReadersContinueFromAnySequence(t *testing.T) {
	c := newCore(false)
	fast, slow := map[fleet.App]appreport.Class{}, map[fleet.App]appreport.Class{}
	var fastAt, slowAt uint64
	read := func(into map[fleet.App]appreport.Class, from *uint64, limit int) {
		seen := map[fleet.App]bool{}
		for {
			entries := c.ChangesSince(*from, limit)
			for _, e := range entries {
				*from = e.Seq
				if e.Presence != nil {
					if seen[e.Presence.App] {
						t.Fatalf("%s came twice in one pass", e.Presence.App)
					}
					seen[e.Presence.App] = true
					into[e.Presence.App] = e.Presence.Class
				}
			}
			if len(entries) < limit {
				return
			}
		}
	}
	rnd := rand.New(rand.NewPCG(1, 1))
	for i := range 5000 {
		r := rec(fmt.Sprintf("app-%d", rnd.IntN(40)), appreport.Class(rnd.IntN(5)), int64(1+i))
		c.Put(r, rankText(r))
		read(fast, &fastAt, 3)
		if i%1500 == 0 {
			read(slow, &slowAt, 7)
		}
	}
	read(slow, &slowAt, 7)
	for i := range 40 {
		app := fleet.App(fmt.Sprintf("app-%d", i))
		if fast[app] != c.Class(app) || slow[app] != c.Class(app) {
			t.Errorf("%s: followers have %d and %d, want %d", app, fast[app], slow[app], c.Class(app))
		}
	}
}

func TestHeldWithdrawalsDoNotErodeOverDaysAndNodes(t *testing.T) {
	c := newCore(false)
	fill(c, 200)
	first := int64(wall + 1000)
	for day := range 5 {
		now := at(time.Duration(day)*24*time.Hour + time.Second)
		v := c.Judge(now, "iad-1", withdrawals(200, first, now.UnixMilli()))
		store(c, v)
		if c.Present() != 100 || len(c.BrakedApps()) != 100 {
			t.Fatalf("day %d: %d present and %d held, want 100 and 100", day, c.Present(), len(c.BrakedApps()))
		}
	}
}

// A new reporter does not know the timestamp of the first withdrawal report, but the global
// node does.
func TestAFirstOfferOutlivesItsReporter(t *testing.T) {
	c := newCore(false)
	fill(c, 60)
	store(c, c.Judge(at(0), "iad-1", withdrawals(60, wall, wall)))
	for d := time.Duration(0); d < 26*time.Hour; d += 55 * time.Second { // the withdrawal is reported again and again
		c.Tick(at(d))
		now := at(d)
		store(c, c.Judge(now, "iad-1", withdrawals(60, now.UnixMilli(), now.UnixMilli()))) // each time with a new timestamp as the first one
	}
	if c.Present() != 30 {
		t.Errorf("%d present a day later, want the 30 that were held", c.Present())
	}
}

func TestAHoldEndsWhenTheAppIsReportedAgain(t *testing.T) {
	c := newCore(false)
	fill(c, 100)
	store(c, c.Judge(at(0), "iad-1", withdrawals(100, wall, wall)))
	braked := c.BrakedApps()
	if len(braked) != 50 {
		t.Fatalf("%d held, want 50", len(braked))
	}
	c.Tick(at(24 * time.Hour))
	store(c, c.Judge(at(time.Minute), "iad-1", []appreport.Record{rec(string(braked[0]), 1, wall+1000)}))
	if got := c.BrakedApps(); len(got) != 49 || c.Braked(braked[0]) {
		t.Errorf("%d held after one of them was reported again, want 49", len(got))
	}
}

// The verdict depends only on stored rows, so a node that has restarted holds the same
// withdrawals back.
func TestAHoldOutlivesTheNodeThatJudged(t *testing.T) {
	c, again := newCore(false), newCore(false)
	fill(c, 100)
	store(c, c.Judge(at(0), "iad-1", withdrawals(100, wall, wall)))
	for _, e := range c.ChangesSince(0, 1000) {
		if e.Presence != nil {
			again.Put(*e.Presence, rankText(*e.Presence))
		}
	}
	later := at(26 * time.Hour)
	store(again, again.Judge(later, "iad-2", func() (out []appreport.Record) {
		for _, r := range withdrawals(100, later.UnixMilli(), later.UnixMilli()) {
			r.Rank.Reporter = "iad-2"
			out = append(out, r)
		}
		return out
	}()))
	if again.Present() != 50 || len(again.BrakedApps()) != 50 {
		t.Errorf("%d present and %d held, want 50 and 50", again.Present(), len(again.BrakedApps()))
	}
}

func TestAnAppIsForgottenThirtyDaysAfterItsWithdrawal(t *testing.T) {
	c := newCore(false)
	fill(c, 2)
	store(c, c.Judge(at(0), "iad-1", withdrawals(1, wall, wall)))
	c.Tick(at(29 * 24 * time.Hour))
	if c.Rows() != 2 {
		t.Errorf("%d rows after 29 days, want 2", c.Rows())
	}
	c.Tick(at(31 * 24 * time.Hour))
	if c.Rows() != 1 || c.Present() != 1 || len(c.ChangesSince(0, 10)) != 2 {
		t.Errorf("%d rows after 31 days, want the one that is there", c.Rows())
	}
}

func TestGrowthTenfoldAlarms(t *testing.T) {
	c := newCore(false)
	fill(c, 60)
	grow := func(from, to int) {
		var offers []appreport.Record
		for i := from; i < to; i++ {
			offers = append(offers, rec(fmt.Sprintf("new-%d", i), 1, wall+60*60*1000))
		}
		store(c, c.Judge(at(time.Hour), "iad-1", offers))
	}
	grow(0, 500)
	if got := c.Alarms(at(time.Hour)); len(got) != 0 {
		t.Errorf("560 apps after 60 alarm: %q", got)
	}
	grow(500, 540)
	if got := c.Alarms(at(time.Hour)); len(got) != 1 || !strings.Contains(got[0].Text, "grew from 60 to 600") {
		t.Errorf("600 apps after 60: %q, want one alarm", got)
	}
	if got := c.Alarms(at(2 * time.Hour)); len(got) != 0 {
		t.Errorf("an hour later: %q", got)
	}
}

func TestARemovedRegionIsTakenFromReadersAndComesBackWhole(t *testing.T) {
	c := newCore(false)
	fill(c, 3)
	seq := c.Seq()
	c.PutOverride(directory.Removal, directory.Override{Number: 1, Until: 1})
	removed := c.ChangesSince(seq, 100)
	if len(removed) != 1 || !removed[0].Removed || removed[0].Rank <= "1" || len(c.ChangesSince(0, 100)) != 1 {
		t.Fatalf("readers find %+v, want the removal alone", removed)
	}
	c.PutOverride(directory.Removal, directory.Override{Number: 2})
	back := c.ChangesSince(removed[0].Seq, 100)
	if len(back) != 4 || back[0].Removed || back[0].Rank <= removed[0].Rank {
		t.Errorf("readers find %+v, want the region and its 3 apps", back)
	}
}

func TestReleaseAndDrainLetWithdrawalsThroughUntilTheyEnd(t *testing.T) {
	for kind, name := range map[directory.OverrideKind]string{directory.Release: "release", directory.Drain: "drain"} {
		c := newCore(false)
		fill(c, 100)
		store(c, c.Judge(at(0), "iad-1", withdrawals(100, wall, wall)))
		c.PutOverride(kind, directory.Override{Number: 2, Until: wall + 1000})
		c.PutOverride(kind, directory.Override{Number: 1, Until: wall + 1<<40}) // has a lower number than the current order
		store(c, c.Judge(at(2*time.Second), "iad-1", withdrawals(100, wall, wall+2000)))
		if c.Present() != 50 {
			t.Errorf("%s that ended: %d present, want 50", name, c.Present())
		}
		c.PutOverride(kind, directory.Override{Number: 3, Until: wall + 10_000})
		store(c, c.Judge(at(3*time.Second), "iad-1", withdrawals(100, wall, wall+3000)))
		if c.Present() != 0 || len(c.BrakedApps()) != 0 {
			t.Errorf("%s: %d present and %d held, want none", name, c.Present(), len(c.BrakedApps()))
		}
	}
}

func TestGrowthIsNeverHeld(t *testing.T) {
	c := newCore(false)
	fill(c, 10)
	var offers []appreport.Record
	for i := range 1000 {
		offers = append(offers, rec(fmt.Sprintf("new-%d", i), 1, wall))
	}
	if v := c.Judge(at(0), "iad-1", offers); len(v.Write) != 1000 {
		t.Errorf("%d of 1,000 new apps are taken", len(v.Write))
	}
}

func TestTimestampsMayBeHalfASecondAheadOrOneAboveTheHighest(t *testing.T) {
	c := newCore(false)
	for timestamp, want := range map[int64]bool{wall + 500: true, wall + 501: false} {
		if got := len(c.Judge(at(0), "iad-1", []appreport.Record{rec("web", 1, timestamp)}).Write) == 1; got != want {
			t.Errorf("timestamp %+d ms: taken %v, want %v", timestamp-wall, got, want)
		}
	}
	far := rec("far", 1, wall+1_000_000) // written when some wall clock was ahead
	c.Put(far, rankText(far))
	for timestamp, want := range map[int64]bool{wall + 1_000_001: true, wall + 1_000_002: false} {
		if got := len(c.Judge(at(0), "iad-1", []appreport.Record{rec("web", 1, timestamp)}).Write) == 1; got != want {
			t.Errorf("timestamp %d: taken %v, want %v", timestamp, got, want)
		}
	}
}

func TestConfirmationsAgeFromTheirToken(t *testing.T) {
	c := newCore(false)
	in := directory.Confirmation{Generation: generation, Reporter: "iad-1", Age: 3 * time.Second}
	if err := c.Confirm(at(time.Minute), in); err != nil {
		t.Fatal(err)
	}
	if got := c.Confirmed(at(time.Minute + 7*time.Second)); len(got) != 1 {
		t.Errorf("10 s after the token: confirmed %v, want one", got)
	}
	told := c.ConfirmedVersion()
	c.Tick(at(time.Minute + 8*time.Second))
	if got := c.Confirmed(at(time.Minute + 8*time.Second)); len(got) != 0 || c.ConfirmedVersion() == told {
		t.Errorf("11 s after the token: confirmed %v, want none, and told", got)
	}
	in.Generation.Bits++
	if c.Confirm(at(time.Minute), in) == nil {
		t.Error("a confirmation of another generation is taken")
	}
	for i := range 100 {
		_ = c.Confirm(at(2*time.Minute), directory.Confirmation{Generation: generation, Reporter: fleet.Worker(fmt.Sprintf("n%d", i))})
	}
	if got := len(c.Confirmations(at(2 * time.Minute))); got > 16 {
		t.Errorf("%d reporters' confirmations are kept", got)
	}
}

func TestANewGenerationConfirmsNothing(t *testing.T) {
	c := newCore(false)
	_ = c.Confirm(at(0), directory.Confirmation{Generation: generation, Reporter: "iad-1"})
	c.PutGeneration(appreport.Generation{Number: 2}, "2")
	if got := c.Confirmed(at(0)); len(got) != 0 {
		t.Errorf("confirmed after a new generation: %v", got)
	}
	if !c.EverConfirmed() || newCore(false).EverConfirmed() {
		t.Error("the node would raise the alarm that no region knows its address")
	}
	v := c.Judge(at(0), "iad-1", []appreport.Record{rec("web", 1, wall)})
	if len(v.Refused) != 1 || v.Refused[0].Code != directory.BadNode {
		t.Errorf("a report of the old generation: %+v, want refused", v)
	}
}

func TestAlarmsNameTheRegionAndTheCommand(t *testing.T) {
	c := newCore(false)
	fill(c, 100)
	store(c, c.Judge(at(0), "iad-1", withdrawals(100, wall, wall)))
	all := strings.Join(c.Alarms(at(0)).Texts(), "\n")
	for _, want := range []string{"firebreak region release iad", "holding back the withdrawal of 50"} {
		if !strings.Contains(all, want) {
			t.Errorf("alarms %q do not say %q", all, want)
		}
	}
}
