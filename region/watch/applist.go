package watch

import (
	"errors"
	"maps"
	"slices"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

// appsChunk limits the names in one message.
const appsChunk = 1000

// appList is a session's interest in the names of the apps that have machines.
type appList struct {
	id   uint64
	wake chan struct{}

	// Guarded by the hub's mu. Each name in changed is of an app that has machines, or that is in sent.
	sent    map[fleet.App]bool
	changed map[fleet.App]bool // apps that have come (true) or gone since sent
}

// note records whether an app has machines now.
func (l *appList) note(app fleet.App, exists bool, wake wakeups) {
	if exists == l.sent[app] {
		delete(l.changed, app)
		return
	}
	l.changed[app] = exists
	wake[l.wake] = struct{}{}
}

// noteApp tells the lists that the machines of an app have changed. h.mu must be held.
func (h *Hub) noteApp(app fleet.App, wake wakeups) {
	for _, l := range h.appLists {
		l.note(app, h.machineIndex.HasClaims(app), wake)
	}
}

// compareApps compares a list with the whole index. h.mu must be held.
func (h *Hub) compareApps(l *appList, wake wakeups) {
	clear(l.changed)
	for _, app := range slices.AppendSeq(h.machineIndex.Apps(), maps.Keys(l.sent)) {
		l.note(app, h.machineIndex.HasClaims(app), wake)
	}
}

func (h *Hub) addAppList(l *appList) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.appLists = append(h.appLists, l)
	h.compareApps(l, wakeups{})
}

// takeApps returns the changes of a list, which then count as sent.
func (h *Hub) takeApps(l *appList) (added, removed []string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if len(l.changed) == 0 {
		return nil, nil
	}
	for app, exists := range l.changed {
		if exists {
			l.sent[app] = true
			added = append(added, string(app))
		} else {
			delete(l.sent, app)
			removed = append(removed, string(app))
		}
	}
	l.changed = map[fleet.App]bool{} // a cleared map would keep its size
	return added, removed
}

// addApps sends the whole list. The caller has checked the id.
func (s *session) addApps(req *regionv1.WatchInterest) error {
	if s.apps != nil {
		return s.refuse(req, errors.New("this stream already has an interest in the names of apps: remove that first"))
	}
	s.apps = &appList{id: req.GetId(), wake: s.inbox.wake, sent: map[fleet.App]bool{}, changed: map[fleet.App]bool{}}
	s.Hub.addAppList(s.apps)
	if err := s.sendApps(); err != nil {
		return err
	}
	return s.send(&regionv1.WatchResponse{Interest: s.apps.id, Event: &regionv1.WatchResponse_Synced{Synced: &regionv1.WatchSynced{}}})
}

// isAppList reports whether an id is that of the session's list of apps.
func (s *session) isAppList(id uint64) bool { return s.apps != nil && s.apps.id == id }

func (s *session) removeApps() {
	s.Hub.mu.Lock()
	defer s.Hub.mu.Unlock()
	s.Hub.appLists = slices.DeleteFunc(s.Hub.appLists, func(l *appList) bool { return l == s.apps })
	s.apps = nil
}

// sendApps sends the changes of the list, if the session has one.
func (s *session) sendApps() error {
	if s.apps == nil {
		return nil
	}
	added, removed := s.Hub.takeApps(s.apps)
	slices.Sort(added)
	slices.Sort(removed)
	var changes []*regionv1.AppNames
	for names := range slices.Chunk(added, appsChunk) {
		changes = append(changes, &regionv1.AppNames{Added: names})
	}
	for names := range slices.Chunk(removed, appsChunk) {
		changes = append(changes, &regionv1.AppNames{Removed: names})
	}
	for _, change := range changes {
		if err := s.send(&regionv1.WatchResponse{Interest: s.apps.id, Event: &regionv1.WatchResponse_AppNames{AppNames: change}}); err != nil {
			return err
		}
	}
	return nil
}
