package retention

import (
	"slices"
	"time"

	"github.com/superfly/ltx"

	"github.com/firebreak-dev/firebreak/internal/host/timing/timescale"
)

// run is the chain of one run of a node, as Thin sees it.
type run struct {
	folder     string
	files      []File // one for each checkpoint, oldest first
	duplicates []File
	mergeable  int // number of files, from the first, that may be merged
}

// newRuns returns the running node's run and then its earlier ones, in running time.
func newRuns(own []File, earlier [][]File, now time.Time, waited time.Duration) []run {
	chains := inRunningTime(now, waited, append([][]File{own}, earlier...)...)
	runs := []run{newRun(chains[0], Head(own))}
	for _, files := range chains[1:] {
		runs = append(runs, newRun(files, 0))
	}
	return runs
}

// newRun sorts the files of a chain. Litestream continues from transaction `head`; zero means that
// the run is over.
func newRun(files []File, head ltx.TXID) run {
	var r run
	if len(files) > 0 {
		r.folder = files[0].Folder
	}
	r.files, r.duplicates = split(files)
	r.duplicates = slices.DeleteFunc(r.duplicates, func(f File) bool { return f.Level == 0 && f.To == head })
	r.mergeable = len(filter(r.files, func(f File) bool { return head == 0 || f.To < head }))
	return r
}

// lengthToday returns how much of the last day the checkpoints cover. It is negative if they end
// before that day.
func (r run) lengthToday(now time.Time) time.Duration {
	if len(r.files) == 0 {
		return 0
	}
	last := r.files[len(r.files)-1].At
	dayAgo := now.Add(-timescale.Of(keepSome))
	return min(max(last.Sub(r.files[0].At), 0), last.Sub(dayAgo))
}

// beforeToday returns the files that are a day old, once it pays to write the whole database again
// to merge them.
func (r run) beforeToday(now time.Time) []File {
	n := 0
	for n < min(r.mergeable, maxMerge) && r.files[n].olderThan(keepSome, now) && !r.files[n].Stuck {
		n++
	}
	if n < 2 || Bytes(r.files[1:n]) < r.files[0].Size/8 {
		return nil
	}
	return r.files[:n]
}

// all returns as many files from the first on as one merge can take; nil if no merge is possible.
func (r run) all() []File {
	files := r.files[:min(r.mergeable, maxMerge)]
	if len(files) < 2 || slices.ContainsFunc(files, func(f File) bool { return f.Stuck }) {
		return nil
	}
	return files
}

// maxOpening limits the checkpoints that are kept from the start of a burst.
const maxOpening = 64

// kept returns the indexes of the checkpoints that thinning must not give up. If `urgent` is set,
// that is only the last one before the largest burst.
//
// Otherwise it includes the first checkpoints of that burst, up to `opening` bytes. They
// may be good too, such as an import just before a storm.
func (r run) kept(now time.Time, opening int64, urgent bool) (out []int) {
	lastGood := r.lastGood(now)
	if len(lastGood) == 0 {
		return nil
	}
	// The checkpoint before a good one stays too. Otherwise the file of the good one would grow,
	// and look like a part of the burst.
	first := lastGood[0]
	if urgent {
		return []int{first - 1, first}
	}
	for _, good := range lastGood {
		out = append(out, good-1, good)
	}
	for i := first + 1; i < len(r.files) && i <= first+maxOpening; i++ {
		opening -= r.files[i].Size
		if opening < 0 {
			break
		}
		out = append(out, i)
	}
	return out
}

// lastGood returns the indexes of the last checkpoints before up to three bursts of the last day:
// those with the largest file, with the latest of the large files, and with the largest file of
// level 0. In a storm they are usually the same. They differ if earlier merges have made large files.
func (r run) lastGood(now time.Time) (out []int) {
	var largest, latest, largestNew int
	for i, f := range r.files {
		if i == 0 || f.olderThan(keepSome, now) {
			continue
		}
		if largest == 0 || f.Size > r.files[largest].Size {
			largest = i
		}
		if f.Size >= r.files[largest].Size/4 {
			latest = i
		}
		if f.Level == 0 && (largestNew == 0 || f.Size >= r.files[largestNew].Size) {
			largestNew = i
		}
	}
	if largest > 0 {
		size := r.files[largest].Size
		out = append(out, r.burstStart(largest, size/16, longPause)-1, r.burstStart(latest, size/8, shortPause)-1)
	}
	if largestNew > 0 {
		out = append(out, r.burstStart(largestNew, r.files[largestNew].Size/4, shortPause)-1)
	}
	return out
}

// A pause, in which all files are small, separates two bursts.
const (
	shortPause = time.Second // Litestream itself adds small files right after a large one
	longPause  = time.Minute // a storm may come in waves
)

// burstStart returns the index of the first of the large files that lead up to a given one.
func (r run) burstStart(start int, large int64, pause time.Duration) int {
	for i := start - 1; i > 0 && r.files[start-1].At.Sub(r.files[i].At) < pause; i-- {
		if r.files[i].Size >= large {
			start = i
		}
	}
	return start
}

// pair is two files of a run. Their merge includes the small files between them.
type pair struct {
	first, last int   // indexes into run.files
	gain        int64 // bytes that the merge frees if both files change the same pages
}

// pairReach is how far apart the files of a pair may be, unless they are neighbours.
const pairReach = 10 * time.Minute

// pairs returns the best pair that begins with each file, oldest first. No pair gives up one of
// the `kept` checkpoints.
func (r run) pairs(kept []int) (out []pair) {
	end := r.mergeable
	for i := r.mergeable - 1; i >= 0; i-- {
		if slices.Contains(kept, i) {
			end = i + 1
			continue
		}
		if p := r.pairFrom(i, min(end, i+maxMerge)); p.gain > 0 {
			out = append(out, p)
		}
	}
	slices.Reverse(out)
	return out
}

// pairFrom returns the best pair of one file and a later one, whose index is less than `end`.
func (r run) pairFrom(first, end int) pair {
	p := pair{first: first}
	from := r.files[first]
	for i := first + 1; i < end && 2*p.gain < from.Size; i++ {
		f := r.files[i]
		if from.Stuck || f.Stuck || i > first+1 && f.At.Sub(from.At) > pairReach {
			break
		}
		if gain := min(from.Size, f.Size); gain > 2*p.gain {
			p.last = i
			p.gain = gain
		}
	}
	return p
}
