package retention

import (
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/engine/checkpoint/chain"
)

// Thin returns the next step towards the budget's target, with room for `need` more bytes. `own` is
// the chain of the running node, and `earlier` has those of its earlier runs, the newest first.
// None of the earlier ones is empty.
//
// It takes the first of these steps that is possible:
//
//  1. Remove what is older than a day.
//  2. Remove files that only repeat others. That loses no checkpoint.
//  3. Merge the most recent of the large files, or remove a much larger earlier run.
//
// So a storm of writes loses its own checkpoints, from its end backwards. Thin never gives up the
// last checkpoint before the largest burst, or the longest earlier run, until they are a day old.
// If the remaining steps would hardly help, it returns none, and new checkpoints must pause.
func Thin(own []File, earlier [][]File, now time.Time, b Budget, need int64) Step {
	excess := b.Used + need - b.Target()
	if excess <= 0 {
		return Step{}
	}
	if step := Prune(own, earlier, now, b); !step.IsZero() {
		return step
	}
	runs := newRuns(own, earlier, now, b.Waited)
	for _, r := range runs {
		if len(r.duplicates) > 0 {
			return Step{Remove: r.duplicates}
		}
		if old := r.beforeToday(now); len(old) > 0 && b.CanMerge(old) {
			return replace(old)
		}
	}
	merge, best := recentLarge(runs, now, b, excess, false)
	if len(merge) == 0 && !b.Fits(need) {
		merge, best = recentLarge(runs, now, b, b.Used+need-b.Allowed(), true)
	}
	if len(earlier) < 2 {
		return replace(merge)
	}
	shortest, longest := byLength(runs, now)
	if Bytes(shortest.files) > 4*best {
		return Step{Drop: shortest.folder}
	}
	if previous := runs[1]; len(merge) == 0 && previous.folder != longest.folder {
		merge = previous.all() // it cannot be removed, but its newest checkpoint is enough
	}
	return replace(merge)
}

// leastShare makes a small run count as 1/leastShare of the limit, because it must be listed too.
const leastShare = 1000

// Prune returns the next step that removes an earlier run. A run goes once its last checkpoint is a
// day old. See Thin for the arguments.
//
// Each run begins with a copy of the whole database, so a crash loop writes thousands of them. If these
// copies alone exceed the budget's limit, the shortest run goes.
func Prune(own []File, earlier [][]File, now time.Time, b Budget) Step {
	runs := newRuns(own, earlier, now, b.Waited)
	if r := removable(runs); len(r) > 0 && r[len(r)-1].lengthToday(now) < 0 {
		return Step{Drop: r[len(r)-1].folder}
	}
	var copies int64
	for _, r := range runs[1:] {
		copies += max(Bytes(filter(r.files, File.whole)), b.Limit()/leastShare)
	}
	if copies <= b.Limit() {
		return Step{}
	}
	shortest, _ := byLength(runs, now)
	return Step{Drop: shortest.folder}
}

// removable returns the earlier runs, except one that has the node's newest checkpoint.
func removable(runs []run) []run {
	if len(runs[0].files) == 0 && len(runs) > 1 {
		return runs[2:]
	}
	return runs[1:]
}

// byLength returns the longest earlier run, and the shortest other one that may be removed; zero if
// there is none. Of equally long runs, the newest goes first, so a crash loop loses its own.
func byLength(runs []run, now time.Time) (shortest, longest run) {
	for _, r := range runs[1:] {
		if r.lengthToday(now) >= longest.lengthToday(now) {
			longest = r
		}
	}
	for _, r := range removable(runs) {
		shorter := shortest.folder == "" || r.lengthToday(now) < shortest.lengthToday(now)
		if shorter && r.folder != longest.folder {
			shortest = r
		}
	}
	return shortest, longest
}

// replace returns the step that replaces some files by one, which keeps only their last checkpoint.
func replace(files []File) Step { return Step{Merge: files, Level: chain.ThinnedLevel, Remove: files} }

// recentLarge returns the most recent files among those whose merge frees at least half as much as
// the best one. It also returns the gain of the best.
func recentLarge(runs []run, now time.Time, b Budget, excess int64, urgent bool) (_ []File, best int64) {
	pairs := make([][]pair, len(runs))
	var total int64
	for i, r := range runs {
		kept := r.kept(now, b.Limit()/8, urgent)
		pairs[i] = slices.DeleteFunc(r.pairs(kept), func(p pair) bool { return !b.CanMerge(r.files[p.first : p.last+1]) })
		for _, p := range pairs[i] {
			best = max(best, p.gain)
			total += p.gain
		}
	}
	if total < excess/8 {
		return nil, 0 // pausing is better than losing the history for nothing
	}
	for i, r := range runs {
		large := slices.DeleteFunc(pairs[i], func(p pair) bool { return 2*p.gain < best })
		if len(large) > 0 {
			p := r.joinLast(large, b, excess)
			return r.files[p.first : p.last+1], best
		}
	}
	return nil, 0
}

// joinLast extends the last pair by those that lead up to it, until it frees enough.
func (r run) joinLast(pairs []pair, b Budget, excess int64) pair {
	joined := pairs[len(pairs)-1]
	for _, p := range slices.Backward(pairs[:len(pairs)-1]) {
		if joined.gain >= excess || joined.last-p.first >= maxMerge {
			break
		}
		if p.last == joined.first && b.CanMerge(r.files[p.first:joined.last+1]) {
			joined.first = p.first
			joined.gain += p.gain
		}
	}
	return joined
}
