package writer

import (
	"maps"
	"math"
	"slices"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/engine/checkpoint/chain"
	"github.com/firebreak-dev/firebreak/internal/engine/checkpoint/retention"
)

func TestAgedCheckpointsRestore(t *testing.T) {
	c := start(t)
	for n := 1; n <= 4; n++ {
		c.rewrite(t, n)
		c.copy(t)
	}
	later := time.Now().Add(3 * time.Hour)
	// Files get older only while the node makes checkpoints.
	since := chain.Name{Level: chain.ThinnedLevel, From: c.archive.newest + 1, To: c.archive.newest + 180, At: later}
	for {
		step := retention.Age(append(c.archive.ownFiles(), retention.File{Name: since}), later, math.MaxInt64)
		if step.IsZero() {
			break
		}
		if err := c.archive.apply(t.Context(), step, c.db.LTXPath); err != nil {
			t.Fatal(err)
		}
	}
	files := map[int]int{} // by level
	for _, f := range c.archive.ownFiles() {
		files[f.Level]++
	}
	if levels := slices.Sorted(maps.Keys(files)); !slices.Equal(levels, []int{0, 1, 2, 3}) || files[0] != 2 {
		t.Errorf("files by level: %v; level 0 needs only the first and the last", files)
	}
	left := c.openChain(t)
	if n := restored(t, left, time.Time{}); n != 4 || len(left.Thinned()) > 0 {
		t.Errorf("restored write %d, thinned %v", n, left.Thinned())
	}
}
