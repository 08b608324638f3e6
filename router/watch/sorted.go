package watch

import (
	"iter"
	"slices"
	"sort"
)

// sorted is a sorted list. A router has one for each app in each region, and most have a few
// elements, for which a map would take ten times the memory. A long list is split into chunks,
// so that an insertion moves few elements. The zero value is empty.
//
// A method finds its place with a function that compares an element with that place. Pointers
// to elements are valid until the next insert or delete.
type sorted[T any] struct {
	chunks [][]T // none is empty
}

const maxChunk = 256

// search returns the place of the first element that is not less than the place. If there is
// none, it returns the end of the last chunk.
func (s *sorted[T]) search(compare func(*T) int) (chunk, i int) {
	if len(s.chunks) == 0 {
		return 0, 0
	}
	// A region sends an app's list in order, and it then passes in order. So most places are at an end.
	if compare(&s.chunks[0][0]) >= 0 {
		return 0, 0
	}
	chunk = len(s.chunks) - 1
	if last := s.chunks[chunk]; compare(&last[len(last)-1]) < 0 {
		return chunk, len(last)
	}
	chunk = sort.Search(len(s.chunks)-1, func(c int) bool { return compare(&s.chunks[c][len(s.chunks[c])-1]) >= 0 })
	in := s.chunks[chunk]
	return chunk, sort.Search(len(in), func(i int) bool { return compare(&in[i]) >= 0 })
}

func (s *sorted[T]) isAt(chunk, i int, compare func(*T) int) bool {
	return chunk < len(s.chunks) && i < len(s.chunks[chunk]) && compare(&s.chunks[chunk][i]) == 0
}

// find returns the first element at a place, or nil.
func (s *sorted[T]) find(compare func(*T) int) *T {
	if chunk, i := s.search(compare); s.isAt(chunk, i, compare) {
		return &s.chunks[chunk][i]
	}
	return nil
}

// insert returns the element at a place. If there is none, it adds a zero one, which the caller
// must fill.
func (s *sorted[T]) insert(compare func(*T) int) *T {
	chunk, i := s.search(compare)
	if s.isAt(chunk, i, compare) {
		return &s.chunks[chunk][i]
	}
	if len(s.chunks) == 0 {
		s.chunks = slices.Grow(s.chunks, 1)[:1] // see reserve
	}
	if full := s.chunks[chunk]; len(full) == maxChunk {
		const half = maxChunk / 2
		s.chunks = slices.Replace(s.chunks, chunk, chunk+1, slices.Clone(full[:half]), slices.Clone(full[half:]))
		if i > half {
			chunk, i = chunk+1, i-half
		}
	}
	var zero T
	s.chunks[chunk] = slices.Insert(s.chunks[chunk], i, zero)
	return &s.chunks[chunk][i]
}

// reserve gives an empty list room for n elements, or for a whole chunk.
func (s *sorted[T]) reserve(n int) {
	if s.chunks == nil {
		s.chunks = [][]T{make([]T, 0, min(n, maxChunk))}[:0]
	}
}

// delete removes the element at a place, if there is one.
func (s *sorted[T]) delete(compare func(*T) int) {
	chunk, i := s.search(compare)
	if !s.isAt(chunk, i, compare) {
		return
	}
	switch rest := slices.Delete(s.chunks[chunk], i, i+1); {
	case len(rest) == 0 && len(s.chunks) == 1:
		s.chunks = nil
	case len(rest) == 0:
		s.chunks = slices.Delete(s.chunks, chunk, chunk+1)
	case 4*len(rest) < cap(rest):
		s.chunks[chunk] = slices.Clone(rest)
	default:
		s.chunks[chunk] = rest
	}
}

// appendAll appends all elements at a place.
func (s *sorted[T]) appendAll(out []*T, compare func(*T) int) []*T {
	for chunk, i := s.search(compare); s.isAt(chunk, i, compare); {
		out = append(out, &s.chunks[chunk][i])
		if i++; i == len(s.chunks[chunk]) {
			chunk, i = chunk+1, 0
		}
	}
	return out
}

// all returns the elements in their order.
func (s *sorted[T]) all() iter.Seq[*T] {
	return func(yield func(*T) bool) {
		for _, chunk := range s.chunks {
			for i := range chunk {
				if !yield(&chunk[i]) {
					return
				}
			}
		}
	}
}

func (s *sorted[T]) isEmpty() bool { return len(s.chunks) == 0 }

func (s *sorted[T]) len() (n int) {
	for _, chunk := range s.chunks {
		n += len(chunk)
	}
	return n
}
