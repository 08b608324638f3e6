package template

import "time"

const (
	quietFor = 200 * time.Millisecond // without a change, before a template is rendered
	maxDelay = 2 * time.Second        // from the first change until then, however many follow
)

// batch collects the changes between two renderings. The zero batch is empty.
type batch struct {
	first, due time.Time
	hasOwn     bool // some change is not foreign
}

func (b *batch) empty() bool { return b.first.IsZero() }

// add notes a change, and returns how long to wait for further ones.
func (b *batch) add(now time.Time) time.Duration {
	b.hasOwn = true
	return b.extend(now)
}

// addForeign is add for a change outside the proxy's home. It postpones only other such changes.
func (b *batch) addForeign(now time.Time) time.Duration {
	if b.hasOwn {
		return b.due.Sub(now)
	}
	return b.extend(now)
}

func (b *batch) extend(now time.Time) time.Duration {
	if b.empty() {
		b.first = now
	}
	wait := min(quietFor, b.first.Add(maxDelay).Sub(now))
	b.due = now.Add(wait)
	return wait
}
