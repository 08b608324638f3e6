package watch

import (
	"slices"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/coverage"
	"github.com/firebreak-dev/firebreak/router/directory"
)

// The directory learns of a new app late, so its word alone never says that an app has no machine
// anywhere. A session subscribes to such an app in every region, until that region has sent a live and
// empty list, or the directory has the app. It does not stay subscribed: unknown names would fill the
// gateways, and the first machine of an app would not wait for the canaries that subscribe later.

// AskRegions makes the session ask regions about a new app that the directory has nowhere. Call it
// between AddApp and UpdateStatus.
func (s *Session) AskRegions(app fleet.App, regions []fleet.Region) {
	s.apps[app].asked = slices.Clone(regions)
	s.apps[app].unlisted = true
}

// IsUnlisted reports whether the directory has had an app nowhere since AskRegions.
func (s *Session) IsUnlisted(app fleet.App) bool { return s.apps[app].unlisted }

// Asks reports whether the session still waits for a region's own word about an app.
func (s *Session) Asks(app fleet.App) bool {
	j := s.apps[app]
	return j != nil && len(j.asked) > 0
}

// StopAsking returns an app to the directory's word. Call UpdateStatus for each region afterwards.
func (s *Session) StopAsking(app fleet.App) {
	s.apps[app].asked = nil
	s.apps[app].unlisted = false
}

func (j *watchedApp) asks(region fleet.Region) bool { return slices.Contains(j.asked, region) }

// noteAnswer stops asking a region that has said that it has no machine of the app.
func (j *watchedApp) noteAnswer(sh *regionShare) {
	if sh != nil && sh.synced && sh.part.State == coverage.Live && sh.machines == 0 && sh.missing == 0 {
		j.asked = slices.DeleteFunc(j.asked, func(r fleet.Region) bool { return r == sh.region })
	}
}

// doubt takes the directory's proof out of the status of a region that is asked.
func (j *watchedApp) doubt(st directory.AppStatus) directory.AppStatus {
	if j.asks(st.Region) {
		return st.Unasked()
	}
	return st
}

// sendUnanswered tells the client which of the asked regions have sent no machine yet. It would otherwise
// apply a region's state for all apps. The directory's proof comes first, and ends the machines that the
// client has from an earlier watch.
func (s *Session) sendUnanswered(j *watchedApp, status func(fleet.Region, fleet.App) directory.AppStatus) {
	for _, region := range j.asked {
		st := status(region, j.name)
		sh := j.share(region)
		if st.Unreported || sh != nil && sh.machines > 0 {
			continue
		}
		if st.MayPrune() {
			s.sendStatus(j.name, st.Part)
		}
		if sh != nil {
			s.sendShareStatus(j.name, sh)
		} else {
			s.sendStatus(j.name, st.Unasked().Part)
		}
	}
}
