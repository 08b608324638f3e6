package writer

import (
	"maps"
	"math"
	"slices"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/engine/checkpoint/retention"
)

func TestAgedCheckpointsRestore(t *testing.T) {
	c := start(t)
	for n := 1; n <= 4; n++ {
		c.rewrite(t, n)
		c.copy(t)
	}
	later := time.Now().Add(3 * time.Hour)
	for {
		step := retention.Age(c.archive.ownFiles(), later, math.MaxInt64)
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
	chain := c.openChain(t)
	if n := restored(t, chain, time.Time{}); n != 4 || len(chain.Thinned()) > 0 {
		t.Errorf("restored write %d, thinned %v", n, chain.Thinned())
	}
}
