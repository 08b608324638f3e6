package directory

import (
	"fmt"
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/appreport"
	"github.com/firebreak-dev/firebreak/internal/fleet/coverage"
	"github.com/firebreak-dev/firebreak/internal/fleet/endpoint/order"
	"github.com/firebreak-dev/firebreak/internal/fleet/instant"
)

// AppStatus says whether a region runs an app, according to this copy.
type AppStatus struct {
	Region     fleet.Region
	Class      appreport.Class // 0: the copy has no machine of the app there
	Braked     bool            // the brake holds the app's withdrawal
	Missing    bool            // the last snapshot lacked the app, and the region has not confirmed that it is gone
	Draining   bool            // the region is being drained
	HomeOnly   bool            // only proxies whose home is the region use its machines
	Unreported bool            // see Region.WatchStatus
	Locality   string
	Part       coverage.Part

	drainVersion, homeOnlyVersion int64
}

// Orders returns Draining and HomeOnly with their versions.
func (s AppStatus) Orders() order.Region {
	return order.Region{
		Drain:    order.Order{Version: s.drainVersion, On: s.Draining},
		HomeOnly: order.Order{Version: s.homeOnlyVersion, On: s.HomeOnly},
	}
}

// MayPrune reports whether the region provably does not run the app, so that it need not be
// asked.
func (s AppStatus) MayPrune() bool { return s.Part.State == coverage.Pruned || s.Unreported }

// Unasked returns the status for an app that the directory has in no region. The app may be newer than
// the region's last confirmation, so Pruned becomes PrunedStale until the region itself has answered.
func (s AppStatus) Unasked() AppStatus {
	if s.Part.State == coverage.Pruned {
		s.Part.State = coverage.PrunedStale
		s.Part.AsOf = time.Time{}
		s.Part.Detail = "not asked yet: the router has reached its limit for apps that the directory lacks"
	}
	return s
}

// Lists reports whether the directory has an app in any of the regions.
func Lists(statuses []AppStatus) bool {
	return slices.ContainsFunc(statuses, func(s AppStatus) bool { return s.Class > 0 })
}

// AppStatus returns the region's status for app at the time now. The coverage is Live if a
// fresh confirmation proves that the region runs the app, and Stale without one or if too
// many of the region's nodes do not answer. It is Pruned if a fresh confirmation proves
// that the region does not run the app, and PrunedStale without one. It is Fenced if the
// region reports in another generation than the directory's. No region runs the app "".
func (r *Region) AppStatus(app fleet.App, now instant.Instant) AppStatus {
	w := r.rows[app]
	s := AppStatus{Region: r.name, Class: w.class, Braked: w.braked, Missing: w.missing, Locality: r.record.Locality}
	orders := r.settings.orders(now)
	s.HomeOnly = orders.HomeOnly.On
	s.homeOnlyVersion = orders.HomeOnly.Version
	s.Draining = orders.Drain.On
	s.drainVersion = orders.Drain.Version
	s.Part = coverage.Part{Region: r.name, State: coverage.PrunedStale, Age: r.age(now)}
	if w.class > 0 {
		s.Part.State = coverage.Stale
	}
	best, fenced := r.proof(r.withdrawn[app], now)
	switch {
	case best != nil:
		s.Part.State = coverage.Pruned
		if w.class > 0 {
			s.Part.State = coverage.Live
		}
		s.Part.Age, s.Part.AsOf, s.Part.Withheld = 0, best.At.Time(), best.Withheld
		if w.class > 0 && best.Isolated {
			s.Part.State, s.Part.Age, s.Part.AsOf = coverage.Stale, now.Since(best.At), time.Time{}
			s.Part.Detail = "too many of its nodes do not answer, and they may run more machines of the app"
		}
	case fenced != nil:
		s.Part.State = coverage.Fenced
		s.Part.Detail = fmt.Sprintf("it reports generation %v, but the directory has generation %v (restoring a region changes its generation)", fenced.Generation, r.generation)
	}
	s.Part = s.Cover(s.Part)
	return s
}

// WatchStatus is AppStatus for watches. A region that has never reported is covered. Its state is Live,
// because Pruned would remove its machines at clients: after the loss of all global nodes, they may
// know more than the directory.
func (r *Region) WatchStatus(app fleet.App, now instant.Instant) AppStatus {
	s := r.AppStatus(app, now)
	if !r.HasReported() {
		s.Unreported = true
		s.Part = coverage.Part{Region: r.name, State: coverage.Live, AsOf: now.Time(), Detail: "it counts from its first report"}
	}
	return s
}

// Cover returns the region's part p of an answer about the app. If the brake holds the
// app's withdrawal, the state becomes Braked: the region says that the app is gone, but that
// may be a mistake.
func (s AppStatus) Cover(p coverage.Part) coverage.Part {
	if s.Braked && p.State <= coverage.Stale {
		p.State, p.Age = coverage.Braked, 0
		p.Detail = fmt.Sprintf("it withdrew this app and most others at once, so the guard against mass removals (the brake) keeps them listed; if they are really gone: firebreak region release %s", s.Region)
	}
	return p
}

// proof returns the newest confirmation that proves a row. It must be fresh, and its digest must
// match the copy's rows at some time in the last 15 s, but not before the withdrawal w, which is
// zero for a row that has none. fenced is a fresh confirmation of another generation, if there
// is one.
func (r *Region) proof(w withdrawal, now instant.Instant) (best, fenced *Confirmation) {
	for i := range r.confirmations {
		c := &r.confirmations[i]
		switch {
		case now.Since(c.At) >= coverage.MaxAge || c.Algorithm != appreport.DigestAlgorithm:
		case r.fenced(*c):
			fenced = c
		case (best == nil || c.At.Since(best.At) > 0) && r.hadDigest(c.Digest, w, now):
			best = c
		}
	}
	return best, fenced
}

// hadDigest reports whether the copy had the digest d at some time in the last 15 s, and
// not before the withdrawal w.
func (r *Region) hadDigest(d appreport.Digest, w withdrawal, now instant.Instant) bool {
	for i := len(r.history) - 1; i >= 0; i-- {
		if i+1 < len(r.history) && now.Since(r.history[i+1].from) > coverage.MaxAge {
			return false // this period, and all earlier ones, ended too long ago
		}
		if r.first+uint64(i) < w.sequence {
			return false // the app was present then
		}
		if r.history[i].digest == d {
			return true
		}
	}
	return false
}

// fenced reports whether c belongs to another generation than the directory's.
func (r *Region) fenced(c Confirmation) bool {
	return r.generationRank != "" && c.Generation != r.generation
}
