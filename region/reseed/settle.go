package reseed

import "time"

const (
	// LateWorkers is how long a region waits for its other workers once most have sent their
	// lists. A daemon needs a few seconds to notice that its node is back, and some nodes have none.
	LateWorkers = 10 * time.Second
	// SettleWithin is how long it waits for most of them.
	SettleWithin = 10 * time.Minute
)

// Settling decides when a reseeded region may report its machines again. Until a worker has sent
// its full list, the region lacks the machines that this worker has started since the checkpoint.
type Settling struct {
	mostListed time.Time // since when more than half of the workers have; zero before
}

// Done reports whether the wait is over, if listed of all workers have sent their lists.
func (s *Settling) Done(listed, all int, began, now time.Time) bool {
	if 2*listed <= all {
		s.mostListed = time.Time{}
	} else if s.mostListed.IsZero() {
		s.mostListed = now
	}
	return listed >= all || !s.mostListed.IsZero() && now.Sub(s.mostListed) >= LateWorkers || now.Sub(began) >= SettleWithin
}
