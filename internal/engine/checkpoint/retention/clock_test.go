package retention

import (
	"slices"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/engine/checkpoint/chain"
)

// idle lets the node run with few writes.
func (n *node) idle(d time.Duration) {
	for range d / maxStep {
		n.wait(maxStep)
		n.write(kB)
	}
}

// crash restarts the node, which then makes one checkpoint.
func (n *node) crash() {
	n.restart()
	n.now = n.now.Add(2 * time.Second)
	n.tidy()
	n.write(0)
}

// checkpoints counts the moments that can be restored.
func (n *node) checkpoints() int {
	count := len(restorable(n.own))
	for _, files := range n.earlier {
		count += len(restorable(files))
	}
	return count
}

func (n *node) hasRun(folder string) bool {
	return slices.ContainsFunc(n.earlier, func(files []File) bool { return files[0].Folder == folder })
}

func TestAWrongClockRemovesNothingAndStallsNothing(t *testing.T) {
	for _, jump := range []time.Duration{72 * time.Hour, 9000 * time.Hour, -72 * time.Hour} {
		for _, restart := range []bool{false, true} {
			n := newNode(t, mB, 1<<40)
			n.idle(10 * time.Minute)
			n.crash()
			n.idle(7 * time.Hour)
			want := n.checkpoints()
			n.wait(jump)
			if restart {
				n.crash()
			}
			for _, step := range []time.Duration{20 * time.Second, 20 * time.Second, -jump, 20 * time.Second} {
				n.wait(step)
				n.write(kB)
				want++
			}
			if got := n.checkpoints(); got < want || !n.hasRun("run0") {
				t.Errorf("jump of %v, restart %v: %d checkpoints are left of %d", jump, restart, got, want)
			}

			corrected := n.last
			n.idle(7 * time.Hour)
			for _, level := range []int{1, 2, 3, chain.SnapshotLevel} {
				if !slices.ContainsFunc(n.own, func(f File) bool { return f.Level == level && f.To > corrected }) {
					t.Errorf("jump of %v, restart %v: no new file of level %d", jump, restart, level)
				}
			}
		}
	}
}

func TestARunStaysForADayOfRunningTime(t *testing.T) {
	n := newNode(t, mB, 1<<40)
	n.idle(10 * time.Minute)
	n.now = n.now.Add(72 * time.Hour) // the host is off
	for range 23 {
		n.crash()
		n.idle(time.Hour)
	}
	if !n.hasRun("run0") {
		t.Error("the run is gone after 23 hours")
	}
	n.idle(time.Hour + 10*time.Minute)
	if n.hasRun("run0") || !n.hasRun("run1") {
		t.Errorf("after a day, %d runs are left of 23", len(n.earlier))
	}
}

func TestACrashLoopLosesItsOwnRunsAndOnlyForSpace(t *testing.T) {
	for name, c := range map[string]struct {
		database       int64
		crashes, stays int
	}{
		"with room":      {mB, 300, 300},
		"a large node":   {100 * mB, 300, 10},
		"thousands tiny": {kB, leastShare + 50, leastShare},
	} {
		n := newNode(t, c.database, 1<<50)
		n.wait(30 * time.Second)
		n.write(kB)
		for range c.crashes {
			n.restart()
			n.now = n.now.Add(2 * time.Second)
			n.write(0)
			n.apply(Prune(n.own, n.earlier, n.now, Budget{Max: 1000 * mB}))
		}
		if len(n.earlier) != c.stays || !n.hasRun("run0") || !n.hasRun("run1") {
			t.Errorf("%s: %d runs are left, want %d with the oldest two", name, len(n.earlier), c.stays)
		}
	}
}

// Paused checkpoints leave no trace of the time that passes.
func TestAPauseForSpaceEndsAfterADay(t *testing.T) {
	n := newNode(t, 20*mB, 45*mB)
	n.crash()
	n.now = n.now.Add(25 * time.Hour)
	if n.write(10 * mB) {
		t.Fatal("a jump of the clock has made room")
	}
	n.budget.Waited = 25 * time.Hour
	if !n.write(10 * mB) {
		t.Error("checkpoints still pause")
	}
}
