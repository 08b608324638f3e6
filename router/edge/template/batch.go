package template

import (
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet/patience"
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
	wait := min(patience.Quiet, b.first.Add(patience.Batch).Sub(now))
	b.due = now.Add(wait)
	return wait
}
