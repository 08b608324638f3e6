package history

import (
	"slices"
	"sync"

	"github.com/firebreak-dev/firebreak/router/overview"
)

const (
	historyStep = 30_000    // milliseconds between two points
	historyFor  = 3_600_000 // milliseconds that are kept
)

// Point has the fleet's figures at one time, summed over the regions that answered.
type Point struct {
	AtMS     int64   `json:"at_unix_ms"`
	Machines uint64  `json:"machines"`
	Updates  float64 `json:"updates_per_second"` // negative if unknown
	P99MS    int64   `json:"propagation_p99_ms"` // of the slowest region; negative if unknown
}

// curve keeps the figures of the last hour: at most 120 points, about 4 KB. Safe for
// concurrent use.
type curve struct {
	mu   sync.Mutex
	list []Point
}

// Add adds a point for f if the last one is at least historyStep old.
func (h *curve) Add(f *overview.Fleet) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if n := len(h.list); n > 0 && f.AtMS-h.list[n-1].AtMS < historyStep {
		return
	}
	if !slices.ContainsFunc(f.Regions, func(r overview.Region) bool { return r.ByGateway != "" }) {
		return // the router has just started and knows no region yet
	}
	h.list = slices.DeleteFunc(h.list, func(p Point) bool { return f.AtMS-p.AtMS > historyFor })
	h.list = append(h.list, pointOf(f))
}

// List returns the points, the oldest first.
func (h *curve) List() []Point {
	h.mu.Lock()
	defer h.mu.Unlock()
	return append([]Point{}, h.list...)
}

func pointOf(f *overview.Fleet) Point {
	p := Point{AtMS: f.AtMS, Updates: -1, P99MS: -1}
	for _, r := range f.Regions {
		if !r.Covered {
			continue
		}
		p.Machines += r.Machines
		p.P99MS = max(p.P99MS, r.P99MS)
		if r.Updates >= 0 {
			p.Updates = max(p.Updates, 0) + r.Updates
		}
	}
	return p
}
