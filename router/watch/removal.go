package watch

import (
	"slices"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/coverage"
)

// Empty forgets the machines of a region that an operator has removed. It ends all subscriptions, and
// sends no event: see Session.DropRegion. Apps stay watched while a ready gateway answers, because its
// lists replace their machines.
func (r *Region) Empty() {
	if !r.Live() {
		for _, it := range r.selectApps(everyApp) {
			for _, sub := range slices.Clone(it.subscribers) {
				r.Remove(sub, it.app)
			}
		}
	}
	r.lastKnown = lastKnownCache{}
}

// IsSubscribed reports whether sub is subscribed to an app.
func (r *Region) IsSubscribed(sub Subscriber, app fleet.App) bool {
	it := r.interests[app]
	return it != nil && slices.Contains(it.subscribers, sub)
}

// DropRegion tells the client that an app has no machine in a region that was emptied. pruned is the
// region's new coverage. Call UpdateStatus afterwards.
func (s *Session) DropRegion(app fleet.App, pruned coverage.Part) {
	j := s.apps[app]
	if sh := j.share(pruned.Region); sh != nil {
		s.dropRegion(j, sh, pruned)
	}
}
