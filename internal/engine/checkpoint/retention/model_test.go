package retention

import (
	"fmt"
	"slices"
	"time"

	"github.com/superfly/ltx"

	"github.com/firebreak-dev/firebreak/internal/engine/checkpoint/chain"
)

type fataler interface {
	Helper()
	Fatalf(string, ...any)
}

// node is a model of a node that writes checkpoints, and applies the steps as package writer does.
type node struct {
	t       fataler
	now     time.Time
	budget  Budget // Used is calculated
	overlap bool   // all writes change the same pages; otherwise each changes other pages
	own     []File
	earlier [][]File
	last    ltx.TXID
	runs    int
}

func newNode(t fataler, database, limit int64) *node {
	const disk = 1 << 50
	n := &node{t: t, now: time.Date(2027, 1, 4, 12, 0, 0, 0, time.UTC), budget: Budget{Max: limit, Disk: disk, Free: disk, Database: database}}
	n.write(database)
	return n
}

func (n *node) room() Budget {
	b := n.budget
	b.Used = Bytes(n.own) + Bytes(slices.Concat(n.earlier...))
	return b
}

func (n *node) file(level int, from, to ltx.TXID, at time.Time, size int64) File {
	name := chain.Name{Level: level, From: from, To: to, At: at, Size: size}
	folder := fmt.Sprint("run", n.runs)
	return File{Name: name, Folder: folder, Path: fmt.Sprint(folder, "/", level, "/", from, "-", to)}
}

// write stores a checkpoint, unless there is no room for it.
func (n *node) write(size int64) bool {
	if n.last == 0 {
		size = n.budget.Database
	}
	if !n.room().Fits(size) {
		n.thin(size)
	}
	if !n.room().Fits(size) {
		return false
	}
	n.last++
	n.own = append(n.own, n.file(0, n.last, n.last, n.now, size))
	return true
}

func (n *node) thin(need int64) {
	for {
		b := n.room()
		step := Thin(n.own, n.earlier, n.now, b, need)
		if step.IsZero() {
			return
		}
		n.apply(step)
		if n.room().Used > b.Used {
			n.t.Fatalf("thinning has used more space: %+v", step)
		}
	}
}

// wait lets time pass, and ages the files.
func (n *node) wait(d time.Duration) {
	before := n.now
	n.now = n.now.Add(d)
	if !n.now.Truncate(10 * time.Second).Equal(before.Truncate(10 * time.Second)) {
		n.tidy()
	}
}

func (n *node) tidy() {
	for len(n.earlier) > 0 {
		step := Prune(n.own, n.earlier, n.now, n.room())
		if step.IsZero() {
			break
		}
		n.apply(step)
	}
	for step := Age(n.own, n.now, n.room().Spare()); !step.IsZero(); step = Age(n.own, n.now, n.room().Spare()) {
		n.apply(step)
	}
	if SnapshotDue(n.own, n.now) && n.budget.Database <= n.room().Spare() {
		n.own = append(n.own, n.file(chain.SnapshotLevel, 1, n.last, n.now, n.budget.Database))
	}
}

func (n *node) restart() {
	if len(n.own) > 0 {
		n.earlier = slices.Insert(n.earlier, 0, n.own)
	}
	n.own = nil
	n.last = 0
	n.runs++
}

func (n *node) apply(s Step) {
	change := func(files []File) []File {
		if len(files) == 0 || files[0].Folder == s.Drop {
			return nil
		}
		if len(s.Merge) > 0 && s.Merge[0].Folder == files[0].Folder {
			files = append(files, n.merge(s))
		}
		gone := map[string]bool{}
		for _, f := range s.Remove {
			gone[f.Path] = true
		}
		return slices.DeleteFunc(files, func(f File) bool { return gone[f.Path] })
	}
	n.own = change(n.own)
	for i := range n.earlier {
		n.earlier[i] = change(n.earlier[i])
	}
	n.earlier = slices.DeleteFunc(n.earlier, func(files []File) bool { return len(files) == 0 })
}

func (n *node) merge(s Step) File {
	var largest int64
	for i, f := range s.Merge {
		if i > 0 && !ltx.IsContiguous(s.Merge[i-1].To, f.From, f.To) {
			n.t.Fatalf("cannot merge %s and %s", s.Merge[i-1].Path, f.Path)
		}
		largest = max(largest, f.Size)
	}
	size := min(Bytes(s.Merge), n.budget.Database)
	if n.overlap {
		size = largest
	}
	first, last := s.Merge[0], s.Merge[len(s.Merge)-1]
	f := n.file(s.Level, first.From, last.To, last.At, size)
	f.Folder = first.Folder
	f.Path = first.Folder + f.Path
	return f
}

// restorable returns the transactions that can be restored. It shares no code with the rules.
func restorable(files []File) map[ltx.TXID]bool {
	out := map[ltx.TXID]bool{}
	var reached ltx.TXID
	for _, f := range slices.SortedFunc(slices.Values(files), func(a, b File) int { return int(a.To) - int(b.To) }) {
		if f.From <= reached+1 {
			out[f.To] = true
			reached = f.To
		}
	}
	return out
}

// check checks the invariants of the package.
func (n *node) check() {
	n.t.Helper()
	if n.last > 0 && (Head(n.own) != n.last || !restorable(n.own)[n.last]) {
		n.t.Fatalf("the newest checkpoint %d is lost: %v", n.last, n.own)
	}
	if n.last == 0 && n.runs > 0 && len(n.earlier) == 0 {
		n.t.Fatalf("no checkpoint is left")
	}
	for _, files := range n.earlier {
		last := slices.MaxFunc(files, func(a, b File) int { return int(a.To) - int(b.To) })
		if !restorable(files)[last.To] {
			n.t.Fatalf("an earlier run has a gap: %v", files)
		}
	}
}
