package corrosion

import (
	"sync"

	"github.com/firebreak-dev/firebreak/internal/host/timing/wakeup"
)

// maxMarks limits a backlog. Beyond it, a sweep finds the changes.
const maxMarks = 1_000_000

// backlog is the work that the stream of a table leaves for its mirror. A key is in
// it once, however often its row changes. Safe for concurrent use.
type backlog struct {
	wake chan struct{} // has an element while there may be work

	mu         sync.Mutex
	marks      map[key]bool // true if the source has announced that the row was deleted
	sweep      bool         // a sweep is due
	eventCount uint64       // of the stream; only grows
}

func newBacklog() *backlog { return &backlog{wake: make(chan struct{}, 1), marks: map[key]bool{}} }

func (b *backlog) update(fn func()) {
	b.mu.Lock()
	fn()
	b.mu.Unlock()
	wakeup.Send(b.wake)
}

// mark notes that the source has changed or deleted a row.
func (b *backlog) mark(k key, deleted bool) {
	b.update(func() {
		b.eventCount++
		b.add(k, deleted)
	})
}

func (b *backlog) add(k key, deleted bool) {
	if len(b.marks) < maxMarks {
		b.marks[k] = b.marks[k] || deleted
	} else {
		b.sweep = true
	}
}

// putBack restores marks whose rows could not be repaired.
func (b *backlog) putBack(marks map[key]bool) {
	b.update(func() {
		for k, deleted := range marks {
			b.add(k, deleted)
		}
	})
}

// connected notes that the stream announces every change from now on.
func (b *backlog) connected() {
	b.update(func() {
		b.eventCount++
		b.sweep = true
	})
}

func (b *backlog) askSweep() { b.update(func() { b.sweep = true }) }

func (b *backlog) takeSweep() (due bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	due, b.sweep = b.sweep, false
	return due
}

func (b *backlog) takeMarks() (marks map[key]bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	marks, b.marks = b.marks, map[key]bool{}
	return marks
}

func (b *backlog) events() uint64 {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.eventCount
}
