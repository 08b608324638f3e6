//go:build integration

package hosts

import (
	"errors"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/dev/verify/judge"
	"github.com/firebreak-dev/firebreak/internal/fleet"
)

// localApp returns the app that runs only in one region.
func localApp(r fleet.Region) fleet.App { return fleet.App("only-" + r) }

// servedBy returns the region that should answer on a route.
func servedBy(route *judge.Route) fleet.Region {
	for _, r := range weekRegions {
		if route.App == localApp(r) {
			return r
		}
	}
	return route.Region
}

// outages knows in which regions requests may fail. Safe for concurrent use.
type outages struct {
	mu   sync.Mutex
	ends map[fleet.Region]time.Time // of each region's last outage; zero while it lasts
}

func newOutages() *outages { return &outages{ends: map[fleet.Region]time.Time{}} }

func (o *outages) begin(r fleet.Region) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.ends[r] = time.Time{}
}

func (o *outages) endAll(now time.Time) {
	o.mu.Lock()
	defer o.mu.Unlock()
	for r, end := range o.ends {
		if end.IsZero() {
			o.ends[r] = now
		}
	}
}

// excuse reports whether a request that has just ended met an outage, in its proxy's or its app's region.
func (o *outages) excuse(r judge.Result) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	for _, region := range []fleet.Region{r.Route.Region, servedBy(r.Route)} {
		if end, ok := o.ends[region]; ok && (end.IsZero() || r.Sent.Before(end)) {
			return true
		}
	}
	return false
}

// verdict returns an error if a request breaks a promise. Nothing excuses a wrong app.
func verdict(r judge.Result, excused bool) error {
	if excused && !r.WrongApp() {
		return nil
	}
	if err := r.Check(); err != nil {
		return err
	}
	if r.Machine.Region != servedBy(r.Route) {
		return fmt.Errorf("a request for %s through %s has left its healthy home for %v", r.Route.App, r.Route.Proxy, r.Machine)
	}
	return nil
}

// This test needs no host.
func TestAnOutageExcusesOnlyFailuresInItsOwnPlaceAndTime(t *testing.T) {
	o := newOutages()
	o.begin("fra")
	o.endAll(time.Unix(10, 0))
	o.begin("iad")
	for name, c := range map[string]struct {
		proxy  fleet.Region
		app    fleet.App
		sent   int64
		answer judge.Machine // zero means that the request fails
		passes bool
	}{
		"a failure in the outage":      {proxy: "iad", app: "web", sent: 11, passes: true},
		"a failure of its local app":   {proxy: "nrt", app: "only-iad", passes: true},
		"a failure from before an end": {proxy: "fra", app: "web", sent: 9, passes: true},
		"a failure after an end":       {proxy: "fra", app: "web", sent: 11},
		"a failure elsewhere":          {proxy: "nrt", app: "web"},
		"a wrong app in the outage":    {proxy: "iad", app: "web", answer: judge.Machine{App: "api", Region: "iad"}},
		"a spill elsewhere":            {proxy: "nrt", app: "web", answer: judge.Machine{App: "web", Region: "fra"}},
	} {
		r := judge.Result{Route: &judge.Route{Region: c.proxy, App: c.app}, Sent: time.Unix(c.sent, 0), Machine: c.answer}
		if c.answer.App == "" {
			r.Err = errors.New("status 502")
		}
		if err := verdict(r, o.excuse(r)); (err == nil) != c.passes {
			t.Errorf("%s: the verdict is %v", name, err)
		}
	}
}
