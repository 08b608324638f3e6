package statefile

import "sync"

// Writer writes content in the background. Of the contents that are offered during a write,
// it writes only the last. Safe for concurrent use.
//
// It has a goroutine only while it writes. The caller decides how long to wait for that, since
// the disk may hang.
type Writer struct {
	Write func(data []byte) bool // usually [File.Write]; one call runs at a time

	mu   sync.Mutex    // guards the fields below
	next []byte        // offered and not yet taken; nil if there is none
	idle chan struct{} // closed when the goroutine ends; nil while there is none
}

// Offer has data written, and returns at once. It ignores nil. It reports whether it started a
// write; otherwise data waits for the one that runs.
func (w *Writer) Offer(data []byte) (started bool) {
	if data == nil {
		return false
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.next = data
	if w.idle != nil {
		return false
	}
	w.idle = make(chan struct{})
	go func() {
		for data := w.take(); data != nil; data = w.take() {
			w.Write(data)
		}
	}()
	return true
}

// take returns the content that waits. If there is none, the writer becomes idle.
func (w *Writer) take() []byte {
	w.mu.Lock()
	defer w.mu.Unlock()
	data := w.next
	w.next = nil
	if data == nil {
		close(w.idle)
		w.idle = nil
	}
	return data
}

// Idle returns a channel that is closed once nothing is left to write.
func (w *Writer) Idle() <-chan struct{} {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.idle != nil {
		return w.idle
	}
	closed := make(chan struct{})
	close(closed)
	return closed
}
