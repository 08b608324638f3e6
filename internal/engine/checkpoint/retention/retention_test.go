package retention

import (
	"slices"
	"testing"
	"time"

	"github.com/superfly/ltx"
	"pgregory.net/rapid"

	"github.com/firebreak-dev/firebreak/internal/testkit/seeded"
)

const (
	kB = 1000
	mB = 1000 * kB
)

func TestAnyHistoryStaysRestorableAndWithinItsLimit(t *testing.T) {
	seeded.Check(t, func(t *rapid.T) {
		n := newNode(t, 20*mB, rapid.Int64Range(25*mB, 400*mB).Draw(t, "limit"))
		n.overlap = rapid.Bool().Draw(t, "overlap")
		for range rapid.IntRange(1, 12).Draw(t, "phases") {
			size := rapid.SampledFrom([]int64{4 * kB, 100 * kB, 4 * mB, 20 * mB}).Draw(t, "size")
			every := rapid.SampledFrom([]time.Duration{time.Second, 20 * time.Second, 10 * time.Minute, 3 * time.Hour}).Draw(t, "every")
			if rapid.IntRange(0, 3).Draw(t, "restart") == 3 {
				n.restart()
			}
			for range rapid.IntRange(1, 40).Draw(t, "writes") {
				n.wait(every)
				if n.write(size) && n.room().Used > n.budget.Max {
					t.Fatalf("%d bytes are over the limit", n.room().Used)
				}
				n.check()
			}
		}
	})
}

// A storm has at least ten times the usual size of a checkpoint. The quiet history fills up to 60% of
// the limit, and small writes may come between the large ones.
func TestAStormKeepsTheLastCheckpointBeforeIt(t *testing.T) {
	seeded.Check(t, func(t *rapid.T) {
		n := newNode(t, 20*mB, rapid.Int64Range(100*mB, 300*mB).Draw(t, "limit"))
		n.overlap = rapid.Bool().Draw(t, "overlap")
		quiet := rapid.Int64Range(4*kB, 200*kB).Draw(t, "quiet")
		for range rapid.IntRange(0, 200).Draw(t, "quiet writes") {
			n.wait(2 * time.Second)
			n.write(quiet)
		}
		good := n.last
		for range rapid.IntRange(1, 200).Draw(t, "storm writes") {
			n.wait(time.Second)
			if !n.write(rapid.Int64Range(2*mB, 8*mB).Draw(t, "size")) {
				t.Fatalf("checkpoints pause: %v", n.own)
			}
			if rapid.Bool().Draw(t, "heartbeat") {
				n.write(4 * kB)
			}
		}
		n.check()
		if !restorable(n.own)[good] {
			t.Fatalf("checkpoint %d is lost: %v", good, n.own[max(0, len(n.own)-20):])
		}
	})
}

func TestAStormCostsNoQuietCheckpointIfTheyFit(t *testing.T) {
	n := newNode(t, 20*mB, 100*mB)
	for range 100 {
		n.wait(time.Second)
		n.write(20 * kB)
	}
	good := n.last
	for range 1800 {
		n.wait(time.Second)
		n.write(4 * mB)
	}
	left := restorable(n.own)
	for tx := ltx.TXID(1); tx <= good; tx++ {
		if !left[tx] {
			t.Fatalf("checkpoint %d is lost", tx)
		}
	}
}

// The import is as large as the storm's checkpoints, and nothing lies between them.
func TestAStormKeepsAnImportJustBeforeIt(t *testing.T) {
	seeded.Check(t, func(t *rapid.T) {
		n := newNode(t, 20*mB, 100*mB)
		n.wait(time.Minute)
		n.write(10 * kB)
		n.wait(time.Second)
		n.write(4 * mB)
		imported := n.last
		for _, small := range rapid.SliceOfN(rapid.Bool(), 300, 300).Draw(t, "small") {
			n.wait(time.Second)
			size := int64(4 * mB)
			if small {
				size = 4 * kB
			}
			if !n.write(size) {
				t.Fatalf("checkpoints pause: %v", n.own)
			}
		}
		if !restorable(n.own)[imported] {
			t.Fatalf("the import is lost: %v", n.own)
		}
	})
}

func TestRepeatedStormsDoNotPauseTheCheckpoints(t *testing.T) {
	n := newNode(t, 20*mB, 70*mB)
	n.wait(time.Minute)
	n.write(20 * kB)
	for i := range 400 {
		n.wait(time.Second)
		size := int64(4 * mB)
		if i%10 > 6 {
			size = 4 * kB
		}
		if !n.write(size) {
			t.Fatalf("checkpoints pause: %v", n.own)
		}
	}
	if !restorable(n.own)[2] {
		t.Errorf("the checkpoint before the first storm is lost: %v", n.own)
	}
}

func TestRestartsInAStormKeepTheRunBeforeIt(t *testing.T) {
	n := newNode(t, 20*mB, 100*mB)
	n.wait(2 * time.Hour)
	n.write(20 * kB)
	for range 20 {
		for range 30 {
			n.wait(time.Second)
			if !n.write(4 * mB) {
				t.Fatalf("checkpoints pause: %v", n.earlier)
			}
		}
		n.restart()
	}
	if first := n.earlier[len(n.earlier)-1]; first[0].Folder != "run0" || !restorable(first)[2] {
		t.Errorf("the oldest run has %v", first)
	}
}

func TestWithRoomAllAreKeptForAnHourAndSomeForADay(t *testing.T) {
	const every = maxStep
	n := newNode(t, mB, 1<<40)
	var times []time.Time // of the transactions from 2 on
	for range 40 * time.Hour / every {
		n.wait(every - time.Second)
		for range 2 { // in one half minute
			n.now = n.now.Add(time.Second / 2)
			n.write(kB)
			times = append(times, n.now)
		}
	}
	left := restorable(n.own)
	for i, at := range times {
		age := n.now.Sub(at)
		endsPeriod := i == len(times)-1 || !times[i+1].Truncate(30*time.Second).Equal(at.Truncate(30*time.Second))
		kept := left[ltx.TXID(i+2)]
		if !kept && (age < time.Hour || age < 24*time.Hour && endsPeriod) || kept && age > 31*time.Hour {
			t.Fatalf("checkpoint of %v ago: kept is %v", age, kept)
		}
	}
	if slices.ContainsFunc(n.own, func(f File) bool { return f.Level == 0 && n.now.Sub(f.At) > time.Hour+every }) {
		t.Error("files of level 0 stay for more than an hour")
	}
}

func TestAFullDiskDoesNotCostTheHistoryForNothing(t *testing.T) {
	n := newNode(t, 20*mB, 100*mB)
	for range 50 {
		n.now = n.now.Add(time.Second)
		n.write(20 * kB)
	}
	n.budget.Free = 0
	if n.write(20*kB) || len(restorable(n.own)) != 51 {
		t.Errorf("left: %v", n.own)
	}
}

func TestAMergeFitsIntoTheFreeSpace(t *testing.T) {
	n := newNode(t, 30*mB, 500*mB)
	for range 20 {
		n.now = n.now.Add(time.Second)
		n.write(4 * mB)
	}
	b := Budget{Disk: 240 * mB, Free: 43 * mB, Database: 30 * mB, Used: Bytes(n.own)}
	if step := Thin(n.own, nil, n.now, b, 4*mB); len(step.Merge) != 3 {
		t.Errorf("with space for three files: %v", step.Merge)
	}
}

func TestBudget(t *testing.T) {
	for name, c := range map[string]struct {
		Budget
		allowed int64
	}{
		"a tenth of the disk":    {Budget{Disk: 20_000 * mB, Free: 15_000 * mB, Database: 50 * mB}, 2000 * mB},
		"five databases":         {Budget{Disk: 300 * mB, Free: 270 * mB, Database: 20 * mB}, 100 * mB},
		"configured":             {Budget{Max: 7 * mB, Disk: 300 * mB, Free: 270 * mB, Database: 20 * mB}, 7 * mB},
		"others fill the disk":   {Budget{Disk: 300 * mB, Free: 60 * mB, Database: 20 * mB, Used: 80 * mB}, 45 * mB},
		"more than the disk has": {Budget{Max: 900 * mB, Disk: 300 * mB, Free: 280 * mB, Database: 20 * mB}, 185 * mB},
	} {
		if got := c.Allowed(); got != c.allowed {
			t.Errorf("%s: %d bytes are allowed, want %d", name, got, c.allowed)
		}
	}
}
