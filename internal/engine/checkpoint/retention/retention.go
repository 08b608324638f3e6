// Package retention decides which files of a node's checkpoints are merged, and
// which are removed. Its functions are pure: they take a list of files, and return
// the next [Step].
//
// [Age] keeps every checkpoint for an hour, and one per half minute for a day.
// [Prune] removes the chains of earlier runs. [Thin] frees space when the checkpoints
// exceed their [Budget]. All ages count the time in which the node has run, so neither a
// stop nor a jump of the clock makes a file old.
//
// Every step keeps these invariants:
//
//   - The newest checkpoint of the running node can be restored.
//   - No range of transactions is missing, so a reader finds no damage.
//   - The newest file of level 0 stays, because Litestream continues from it.
package retention

import (
	"cmp"
	"slices"

	"github.com/superfly/ltx"

	"github.com/firebreak-dev/firebreak/internal/engine/checkpoint/chain"
)

// File is a file of a chain.
type File struct {
	chain.Name
	Folder string // of its chain
	Path   string // in the storage
	Stuck  bool   // a step with this file failed a moment ago, so it is neither merged nor expired
}

// whole reports whether f contains the whole database.
func (f File) whole() bool { return f.From == 1 }

// Step is a change to one chain. The zero value means that nothing is to be done.
type Step struct {
	Merge  []File // consecutive files to merge into a new one
	Level  int    // of the new file
	Remove []File // files to remove after the merge
	Drop   string // folder of a chain to remove completely
}

// IsZero reports whether the step does nothing.
func (s Step) IsZero() bool { return len(s.Merge) == 0 && len(s.Remove) == 0 && s.Drop == "" }

// maxMerge limits the files of one merge, which are all open at once.
const maxMerge = 512

// Bytes returns the size of some files.
func Bytes(files []File) (sum int64) {
	for _, f := range files {
		sum += f.Size
	}
	return sum
}

// Head returns the last transaction of the newest file of level 0; zero if there is none.
func Head(files []File) (last ltx.TXID) {
	for _, f := range files {
		if f.Level == 0 {
			last = max(last, f.To)
		}
	}
	return last
}

// Newest returns the last transaction of any file; zero if there is no file.
func Newest(files []File) (last ltx.TXID) {
	for _, f := range files {
		last = max(last, f.To)
	}
	return last
}

// Restorable returns the last transaction that can be restored from the files; zero if there is none.
func Restorable(files []File) ltx.TXID {
	needed, _ := split(files)
	return Newest(needed)
}

// split returns one file for each checkpoint that can be restored, oldest first, and the other
// files. Of the files that end with the same transaction, it takes the shortest.
func split(files []File) (needed, duplicates []File) {
	sorted := slices.SortedFunc(slices.Values(files), func(a, b File) int {
		return cmp.Or(cmp.Compare(a.To, b.To), cmp.Compare(b.From, a.From), cmp.Compare(a.Level, b.Level))
	})
	var reached ltx.TXID
	for _, f := range sorted {
		if f.To > reached && f.From <= reached+1 {
			needed = append(needed, f)
			reached = f.To
		} else {
			duplicates = append(duplicates, f)
		}
	}
	return needed, duplicates
}

// filter returns the files for which want is true.
func filter(files []File, want func(File) bool) (out []File) {
	for _, f := range files {
		if want(f) {
			out = append(out, f)
		}
	}
	return out
}
