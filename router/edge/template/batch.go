package template

import "time"

const (
	quietFor = 200 * time.Millisecond // without a change, before a template is rendered
	maxDelay = 2 * time.Second        // from the first change until then, however many follow
)

// batch collects the changes between two renderings. The zero batch is empty.
type batch struct{ first time.Time }

func (b *batch) empty() bool { return b.first.IsZero() }

// add notes a change, and returns how long to wait for further ones.
func (b *batch) add(now time.Time) time.Duration {
	if b.empty() {
		b.first = now
	}
	return min(quietFor, b.first.Add(maxDelay).Sub(now))
}
