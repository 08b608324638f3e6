package corrosion

import "sync"

// maxMarks limits a backlog. Beyond it, a sweep finds the changes.
const maxMarks = 1_000_000

// backlog is the work that the stream of a table leaves for its mirror. A key is in
// it once, however often its row changes. Safe for concurrent use.
type backlog struct {
	wake chan struct{} // has an element while there may be work

	mu    sync.Mutex
	marks map[key]bool // true if the source has announced that the row was deleted
	sweep bool         // a sweep is due
	heard uint64       // counts events of the stream
}

func newBacklog() *backlog { return &backlog{wake: make(chan struct{}, 1), marks: map[key]bool{}} }

func (b *backlog) update(fn func()) {
	b.mu.Lock()
	fn()
	b.mu.Unlock()
	select {
	case b.wake <- struct{}{}:
	default:
	}
}

// mark notes that the source has changed or deleted a row.
func (b *backlog) mark(k key, gone bool) {
	b.update(func() {
		b.heard++
		b.add(k, gone)
	})
}

func (b *backlog) add(k key, gone bool) {
	if len(b.marks) < maxMarks {
		b.marks[k] = b.marks[k] || gone
	} else {
		b.sweep = true
	}
}

// putBack returns marks whose rows could not be mended.
func (b *backlog) putBack(marks map[key]bool) {
	b.update(func() {
		for k, gone := range marks {
			b.add(k, gone)
		}
	})
}

// connected notes that the stream announces every change from now on.
func (b *backlog) connected() {
	b.update(func() {
		b.heard++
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
	return b.heard
}
