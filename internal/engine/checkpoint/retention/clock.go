package retention

import (
	"cmp"
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/engine/checkpoint/chain"
)

// maxStep is the longest time that counts between two checkpoints. Even an idle node makes one every
// minute. So if their names show more, the host's clock has jumped, or the node did not run.
const maxStep = 2 * time.Minute

// inRunningTime returns copies of a node's chains, which must be given newest first. It replaces the
// time of each file, so that `now` minus that time is how long the node has run since. The node is
// known to have run for `waited` since its newest checkpoint.
//
// It adds up the steps from each checkpoint to the next. A step back counts as zero, and a long one
// as maxStep. So ages need no state of their own, and continue across restarts.
func inRunningTime(now time.Time, waited time.Duration, chains ...[]File) (out [][]File) {
	running := now
	later := now              // the next checkpoint's time by the host's clock
	limit := maxStep + waited // of the step to that checkpoint
	for _, files := range chains {
		files = slices.Clone(files)
		slices.SortFunc(files, func(a, b File) int { return cmp.Or(cmp.Compare(b.To, a.To), cmp.Compare(a.Level, b.Level)) })
		for i, f := range files {
			if i == 0 || f.To < files[i-1].To { // otherwise f repeats a checkpoint
				running = running.Add(-min(max(later.Sub(f.At), 0), limit))
				later = f.At
				limit = maxStep
				if f.Level == chain.ThinnedLevel && !f.whole() {
					limit *= time.Duration(f.To - f.From + 1) // it replaces so many steps
				}
			}
			files[i].At = running
		}
		slices.Reverse(files)
		out = append(out, files)
	}
	return out
}
