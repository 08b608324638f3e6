package watch

import (
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/coverage"
	"github.com/firebreak-dev/firebreak/internal/fleet/instant"
	"github.com/firebreak-dev/firebreak/internal/fleet/patience"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
	"github.com/firebreak-dev/firebreak/router/directory"
)

// timeoutsEvery is the time between two searches for apps that have had their time.
const timeoutsEvery = 100 * time.Millisecond

// await makes AppSynced due for an app.
func (s *Session) await(j *watchedApp) {
	if !j.waits {
		j.waits, s.waiting = true, append(s.waiting, j)
	}
	s.check(j)
}

// check makes the next Announce look at an app.
func (s *Session) check(j *watchedApp) {
	if j.waits && !j.isToCheck {
		j.isToCheck, s.toCheck = true, append(s.toCheck, j)
	}
}

// Announce sends AppSynced, with the coverage of all known regions, for new apps whose
// regions have all answered or have had their time. status returns the status of regions in
// which the app is not subscribed. It returns the announced apps.
func (s *Session) Announce(known []fleet.Region, listAge time.Duration, status func(fleet.Region, fleet.App) directory.AppStatus, now instant.Instant) (announced []fleet.App) {
	if len(known) > 0 {
		for _, j := range s.toCheck {
			s.noteNews(j, now)
		}
	}
	if now.Mono >= s.timeoutsAt {
		s.timeoutsAt = now.Mono + timeoutsEvery
		s.waiting = slices.DeleteFunc(s.waiting, func(j *watchedApp) bool { return !j.waits })
		s.toCheck = slices.DeleteFunc(s.toCheck, func(j *watchedApp) bool { return !j.waits })
		for _, j := range s.waiting {
			if s.hasHadItsTime(j, now) {
				s.check(j)
			}
		}
	}
	if len(known) == 0 {
		return nil // without the list of regions nothing can be said
	}
	toCheck := s.toCheck
	s.toCheck = nil
	for _, j := range toCheck {
		app := j.name
		j.isToCheck = false
		if !j.waits || !j.ready() && !s.hasHadItsTime(j, now) {
			continue
		}
		if !j.announced {
			s.sendUnanswered(j, status)
		}
		parts := make([]coverage.Part, 0, len(known))
		for _, region := range known {
			if sh := j.share(region); sh != nil {
				parts = append(parts, sh.reportedPart())
				continue
			}
			st := j.doubt(status(region, app))
			if !st.MayPrune() {
				s.unproven.add(app, region).told = true
			}
			parts = append(parts, st.Part)
		}
		s.send(app, "", &routerv1.WatchResponse{Event: &routerv1.WatchResponse_AppSynced{AppSynced: &routerv1.AppSynced{
			Complete: coverage.Complete(parts, listAge), Coverage: coverage.Protos(parts),
		}}})
		j.waits, j.announced = false, true
		announced = append(announced, app)
	}
	for len(s.waiting) > 0 && !s.waiting[0].waits { // AnnounceAllApps then mostly looks at one app only
		s.waiting[0], s.waiting = nil, s.waiting[1:]
	}
	if !coverage.Complete(nil, listAge) {
		s.reannounce = append(s.reannounce, announced...)
	}
	return announced
}

// HasWaitingApps reports whether Announce may have something to do.
func (s *Session) HasWaitingApps() bool { return len(s.waiting) > 0 }

// noteNews gives the events that an app got since the last Announce their time.
func (s *Session) noteNews(j *watchedApp, now instant.Instant) {
	if j.hasNews {
		j.lastNews = now.Mono
	}
	if now.Mono-j.added >= patience.BusyRegion {
		for _, region := range j.listedIn {
			s.busy[region] = now.Mono
		}
	}
	j.hasNews, j.listedIn = false, nil
}

func (sh *regionShare) isAwaited() bool { return sh.pending && !sh.synced }

func (j *watchedApp) ready() bool { return !slices.ContainsFunc(j.regions, (*regionShare).isAwaited) }

func (s *Session) hasHadItsTime(j *watchedApp, now instant.Instant) bool {
	busy := func(sh *regionShare) bool {
		if !sh.isAwaited() {
			return false
		}
		at, ok := s.busy[sh.region]
		return ok && now.Mono-at < patience.QuietRegion
	}
	return now.Mono-j.added >= patience.AnyRegion || now.Mono-j.lastNews >= patience.QuietRegion && !slices.ContainsFunc(j.regions, busy)
}
