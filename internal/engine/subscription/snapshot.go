package subscription

import (
	"context"
	"fmt"
	"slices"
	"sync"
)

// Limits of one page of a snapshot.
const (
	pageRows = 256
	pageSize = 256 << 10 // bytes; a larger row has a page of its own
)

// Snapshot reads a watch's result as of one change, in pages. A slow reader holds one page
// in memory, while all readers share the result. A result that is outdated stays available
// to its readers as long as there is room: see oldResults. Not safe for concurrent use.
type Snapshot struct {
	Change uint64 // id of the last change that is included

	oldResults *oldResults
	result     *result
	at         int
}

// result has the rows of a watch as of one change, sorted by id.
type result struct {
	change uint64
	bytes  int // size of the rows in memory

	// Guarded by oldResults.mu.
	rows     []Row // nil after the result was discarded
	readers  int
	outdated bool // the watch has a newer result
	tracked  bool // it is in oldResults.tracked
}

// oldResults limits the memory of outdated results that slow readers still need. Above the
// limit it discards the oldest, whose readers must start again.
type oldResults struct {
	limit int // bytes

	mu      sync.Mutex
	tracked []*result // with readers; the oldest first
	bytes   int
}

// Snapshot returns the watch's result, and waits for it if necessary. The caller must close
// it.
func (w *Watch) Snapshot(ctx context.Context) (*Snapshot, error) {
	if err := w.wait(ctx, func() bool { return w.content.ready }); err != nil {
		return nil, err
	}
	w.mu.Lock()
	r := w.content.result()
	w.mu.Unlock()
	w.e.oldResults.acquire(r)
	return &Snapshot{Change: r.change, oldResults: w.e.oldResults, result: r}, nil
}

// Next returns the next rows, and none at the end. They must not be modified. It returns
// ErrBehind if the result is outdated and was discarded because this reader was too slow.
func (s *Snapshot) Next() ([]Row, error) {
	page, err := s.oldResults.page(s.result, s.at)
	s.at += len(page)
	return page, err
}

// Close releases the result.
func (s *Snapshot) Close() { s.oldResults.release(s.result) }

func (s *oldResults) acquire(r *result) {
	s.mu.Lock()
	defer s.mu.Unlock()
	r.readers++
	s.track(r)
}

// retire marks a result as outdated. r may be nil.
func (s *oldResults) retire(r *result) {
	if r == nil {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	r.outdated = true
	s.track(r)
}

// track counts a result that only its readers need, and discards older ones above the
// limit. The newest is never discarded, however large it is. Called with s.mu held.
func (s *oldResults) track(r *result) {
	if !r.outdated || r.readers == 0 || r.tracked {
		return
	}
	r.tracked = true
	s.tracked = append(s.tracked, r)
	for s.bytes += r.bytes; s.bytes > s.limit && len(s.tracked) > 1; {
		gone := s.tracked[0]
		gone.rows = nil
		s.untrack(0)
	}
}

// untrack stops counting a result. Called with s.mu held.
func (s *oldResults) untrack(i int) {
	s.bytes -= s.tracked[i].bytes
	s.tracked = slices.Delete(s.tracked, i, i+1)
}

func (s *oldResults) release(r *result) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if r.readers--; r.readers > 0 {
		return
	}
	if i := slices.Index(s.tracked, r); i >= 0 {
		s.untrack(i)
		r.tracked = false
	}
}

func (s *oldResults) page(r *result, at int) ([]Row, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if r.rows == nil {
		return nil, fmt.Errorf("%w: the rows changed before the client finished reading the snapshot", ErrBehind)
	}
	end, size := at, 0
	for ; end < len(r.rows) && end-at < pageRows && size < pageSize; end++ {
		size += sizeOf(r.rows[end].Cells)
	}
	return slices.Clone(r.rows[at:end]), nil
}
