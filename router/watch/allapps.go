package watch

import (
	"slices"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/instant"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
)

// allApps is the state of the list of all apps, for a client that watches them.
type allApps struct {
	known    bool            // UpdateAllApps was called
	complete bool            // no app can be missing
	since    instant.Instant // when complete got its value
	due      bool            // the client has not been told that value
}

// BeginAllApps sends the first message of a watch of all apps.
func (s *Session) BeginAllApps() {
	s.send(fleet.AllApps, "", &routerv1.WatchResponse{Event: &routerv1.WatchResponse_Bookmark{Bookmark: &routerv1.Bookmark{}}})
}

// UpdateAllApps sets whether the watched apps include all apps of the fleet.
func (s *Session) UpdateAllApps(complete bool, now instant.Instant) {
	if !s.all.known || s.all.complete != complete {
		s.all = allApps{known: true, complete: complete, since: now, due: true}
	}
}

// AnnounceAllApps sends AppSynced for fleet.AllApps if UpdateAllApps has changed its state,
// and the apps that were added until then are announced. Later apps do not delay it, so it
// is sent also while new apps come all the time.
func (s *Session) AnnounceAllApps() {
	earlier := func(j *watchedApp) bool { return j.waits && j.added <= s.all.since.Mono }
	if !s.all.due || slices.ContainsFunc(s.waiting, earlier) {
		return
	}
	s.all.due = false
	s.send(fleet.AllApps, "", &routerv1.WatchResponse{Event: &routerv1.WatchResponse_AppSynced{AppSynced: &routerv1.AppSynced{Complete: s.all.complete}}})
}

// HasSentAllApps reports whether the client was last told that its list of all apps is complete.
func (s *Session) HasSentAllApps() bool { return s.all.complete && !s.all.due }

// Watches reports whether an app is watched.
func (s *Session) Watches(app fleet.App) bool { return s.apps[app] != nil }

// IsEmpty reports whether the client has had its first answer about an app, and has no machine
// of it now.
func (s *Session) IsEmpty(app fleet.App) bool {
	j := s.apps[app]
	return j != nil && j.announced && j.claims.isEmpty()
}

// SendLeft tells the client that an app is not watched any more.
func (s *Session) SendLeft(app fleet.App) {
	s.send(app, "", &routerv1.WatchResponse{Event: &routerv1.WatchResponse_Left{Left: &routerv1.AppLeft{}}})
}
