package watch

import (
	"context"
	"sync"
)

// readCache shares rows between sessions, so that a change is read once for all of
// them. The zero value with mu set is ready to use.
type readCache[K comparable, V any] struct {
	mu            *sync.Mutex // guards the other fields; the hub holds it while it applies changes
	recent, older map[K]*cachedRead[V]
}

// cachedRead is a read that is finished or in progress.
type cachedRead[V any] struct {
	done  chan struct{} // closed once value and err are set
	value V             // read-only after done is closed
	err   error
}

// maxRecentReads limits the entries in `recent` and in `older`. A row may have 64 KiB.
const maxRecentReads = 512

// invalidateLocked removes an entry that has changed. The hub calls it with mu held,
// before it notifies sessions.
func (s *readCache[K, V]) invalidateLocked(k K) {
	delete(s.recent, k)
	delete(s.older, k)
}

// invalidate removes entries without a change of their rows.
func (s *readCache[K, V]) invalidate(keys []K) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, k := range keys {
		s.invalidateLocked(k)
	}
}

// clearLocked removes all entries. mu must be held.
func (s *readCache[K, V]) clearLocked() { s.recent, s.older = nil, nil }

// get returns a value for each key, as it was after the last applied change or later.
// It calls `read` for the keys that are neither cached nor being read.
func (s *readCache[K, V]) get(ctx context.Context, keys []K, read func(context.Context, []K) ([]V, error)) ([]V, error) {
	all := make([]*cachedRead[V], len(keys))
	var mine []*cachedRead[V]
	var missing []K
	var done chan struct{}
	s.mu.Lock()
	for i, k := range keys {
		if all[i] = s.find(k); all[i] == nil {
			if done == nil {
				done = make(chan struct{})
			}
			all[i] = &cachedRead[V]{done: done}
			s.store(k, all[i])
			mine, missing = append(mine, all[i]), append(missing, k)
		}
	}
	s.mu.Unlock()
	if len(missing) > 0 {
		values, err := read(context.WithoutCancel(ctx), missing) // other sessions may wait for the result
		for i, r := range mine {
			if r.err = err; err == nil {
				r.value = values[i]
			}
		}
		close(done)
		if err != nil {
			s.invalidate(missing)
		}
	}
	out := make([]V, len(keys))
	for i, r := range all {
		if r.done != done { // another call reads it
			select {
			case <-r.done:
			case <-ctx.Done():
				return nil, ctx.Err()
			}
		}
		if r.err != nil {
			return nil, r.err
		}
		out[i] = r.value
	}
	return out, nil
}

func (s *readCache[K, V]) find(k K) *cachedRead[V] {
	if r := s.recent[k]; r != nil {
		return r
	}
	return s.older[k]
}

func (s *readCache[K, V]) store(k K, r *cachedRead[V]) {
	if len(s.recent) >= maxRecentReads {
		clear(s.older)
		s.older, s.recent = s.recent, s.older
	}
	if s.recent == nil {
		s.recent = map[K]*cachedRead[V]{}
	}
	s.recent[k] = r
}
