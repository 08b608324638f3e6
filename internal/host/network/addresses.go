package network

import (
	"context"
	"iter"
	"slices"
)

// Addresses returns a list of host:port that may change while a process runs, and a channel that is
// closed at its next change. The caller must not change the slice. Safe for concurrent use.
type Addresses func() (list []string, changed <-chan struct{})

// Or returns a, or a list that never changes if a is nil.
func (a Addresses) Or(fixed []string) Addresses {
	if a != nil {
		return a
	}
	return func() ([]string, <-chan struct{}) { return fixed, nil }
}

// Current returns the list as it is now.
func (a Addresses) Current() []string {
	list, _ := a()
	return list
}

// Cycle yields one address after the other until ctx ends, for a caller that uses one at a time. It
// waits while the list is empty. Each pass tries the addresses that the list had at its start and
// still has, so a list that keeps changing starves none of them. order returns the order of a pass
// over n addresses, as a permutation of their indexes.
func (a Addresses) Cycle(ctx context.Context, order func(n int) []int) iter.Seq[string] {
	return func(yield func(string) bool) {
		last := ""
		for ctx.Err() == nil {
			list, changed := a()
			if len(list) == 0 {
				select {
				case <-changed:
				case <-ctx.Done():
				}
				continue
			}
			pass := order(len(list))
			if list[pass[0]] == last { // it has just failed, and the list may have grown meanwhile
				pass = slices.Concat(pass[1:], pass[:1])
			}
			for _, i := range pass {
				if !slices.Contains(a.Current(), list[i]) {
					continue
				}
				last = list[i]
				if ctx.Err() != nil || !yield(last) {
					return
				}
			}
		}
	}
}
