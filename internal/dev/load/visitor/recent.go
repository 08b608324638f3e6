package visitor

import (
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/firebreak-dev/firebreak/router/catalog"
)

const (
	reportEvery    = time.Second // the length of one period
	windowPeriods  = 5           // periods in a report
	maxFailingApps = 100         // named in one period; failures of further apps count only in the sum
)

// recentRequests counts an edge's requests in a sliding window. The zero value is ready. Safe for
// concurrent use.
type recentRequests struct {
	mu      sync.Mutex
	periods [windowPeriods]period // the newest first
}

type period struct {
	sent, failed uint32
	failedByApp  map[string]uint32
}

// add counts one request.
func (r *recentRequests) add(app string, failed bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	p := &r.periods[0]
	p.sent++
	if !failed {
		return
	}
	p.failed++
	if p.failedByApp == nil {
		p.failedByApp = map[string]uint32{}
	}
	if p.failedByApp[app] > 0 || len(p.failedByApp) < maxFailingApps {
		p.failedByApp[app]++
	}
}

// advance returns the counts of the window, and begins a new period. Call it every reportEvery.
func (r *recentRequests) advance() catalog.Requests {
	r.mu.Lock()
	defer r.mu.Unlock()
	out := catalog.Requests{Window: windowPeriods * reportEvery}
	failedByApp := map[string]uint32{}
	for _, p := range r.periods {
		out.Sent += p.sent
		out.Failed += p.failed
		for app, n := range p.failedByApp {
			failedByApp[app] += n
		}
	}
	for _, app := range slices.Sorted(maps.Keys(failedByApp)) {
		if failedByApp[app] > failedByApp[out.WorstApp] {
			out.WorstApp = app
		}
	}
	copy(r.periods[1:], r.periods[:])
	r.periods[0] = period{}
	return out
}
