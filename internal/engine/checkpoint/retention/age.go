package retention

import (
	"cmp"
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/engine/checkpoint/chain"
	"github.com/firebreak-dev/firebreak/internal/host/timing/timescale"
)

const (
	keepAll       = time.Hour      // how long every checkpoint is kept
	keepSome      = 24 * time.Hour // how long one checkpoint per file of level 1 is kept
	snapshotEvery = 6 * time.Hour
)

// periods has the time that a file of each level covers. Levels 2 and 3 only repeat level 1:
// they make a restore faster, and get it past a damaged file.
var periods = [...]time.Duration{1: 30 * time.Second, 2: 5 * time.Minute, 3: time.Hour}

// olderThan reports whether f has reached an age.
func (f File) olderThan(age time.Duration, now time.Time) bool {
	return now.Sub(f.At) >= timescale.Of(age)
}

// Age returns the next step for the chain of the running node. Files that only repeat others may
// use `spare` bytes.
func Age(files []File, now time.Time, spare int64) Step {
	files = inRunningTime(now, 0, files)[0]
	if old := expired(files, now); len(old) > 0 {
		return Step{Remove: old}
	}
	for level := 1; level < len(periods); level++ {
		period := firstPeriod(files, level, now)
		if len(period) == 0 {
			continue
		}
		replaces := level == 1 && period[0].olderThan(keepAll, now)
		if replaces || Bytes(period) <= spare {
			return Step{Merge: period, Level: level}
		}
	}
	return Step{}
}

// SnapshotDue reports whether it is time for another copy of the whole database. Older files can
// expire only after such a copy.
func SnapshotDue(files []File, now time.Time) bool {
	files = inRunningTime(now, 0, files)[0]
	last := Head(files)
	return last > 0 && !slices.ContainsFunc(files, func(f File) bool {
		return f.Level == chain.SnapshotLevel && (f.To >= last || !f.olderThan(snapshotEvery, now))
	})
}

// expired returns the files that no checkpoint of the last day needs.
func expired(files []File, now time.Time) []File {
	var base File // the newest whole database that is a day old
	for _, f := range files {
		if f.whole() && f.To > base.To && f.olderThan(keepSome, now) {
			base = f
		}
	}
	last := Head(files)
	merged := mergedInto(files, 1)
	return filter(files, func(f File) bool {
		switch {
		case f.Stuck:
			return false
		case f.Level > 0:
			return f.To < base.To
		}
		return f.To < last && (f.To < base.To || merged(f) && f.olderThan(keepAll, now))
	})
}

// firstPeriod returns the oldest files that are due to be merged into a file of a level.
func firstPeriod(files []File, level int, now time.Time) []File {
	merged := mergedInto(files, level)
	waiting := filter(files, func(f File) bool { return f.Level == level-1 && !f.whole() && !f.Stuck && !merged(f) })
	if len(waiting) == 0 {
		return nil
	}
	slices.SortFunc(waiting, byStart)
	length := timescale.Of(periods[level])
	end := waiting[0].At.Truncate(length).Add(length)
	if now.Before(end) {
		return nil
	}
	n := 1
	for n < min(len(waiting), maxMerge) && waiting[n].From == waiting[n-1].To+1 && waiting[n].At.Before(end) {
		n++
	}
	return waiting[:n]
}

// mergedInto returns a function that reports whether a file of at least this level contains the
// transactions of a given file. Snapshots do not count, because they would replace hours of checkpoints.
func mergedInto(files []File, level int) func(File) bool {
	merged := filter(files, func(f File) bool { return f.Level >= level && f.Level != chain.SnapshotLevel })
	slices.SortFunc(merged, byStart)
	for i := 1; i < len(merged); i++ {
		merged[i].To = max(merged[i].To, merged[i-1].To) // how far the files up to this one reach
	}
	return func(f File) bool {
		f.From++
		after, _ := slices.BinarySearchFunc(merged, f, byStart)
		return after > 0 && merged[after-1].To >= f.To
	}
}

func byStart(a, b File) int { return cmp.Compare(a.From, b.From) }
