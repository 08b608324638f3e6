package watch

import (
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

const (
	appsChunk   = 1000                   // names in one message
	routedEvery = 250 * time.Millisecond // between two messages about routed apps, so that a route which flaps costs little
)

// listKind says which apps a list names. A session has at most one list of each kind.
type listKind uint8

const (
	runningApps listKind = iota // those that have machines
	routedApps                  // those that have a route
	listKinds
)

// appList is a session's interest in the names of some apps.
type appList struct {
	id   uint64
	kind listKind
	wake chan struct{}

	// Guarded by the hub's mu. Each name in changed is of an app that belongs to the list, or that is in sent.
	sent    map[fleet.App]bool
	changed map[fleet.App]bool // apps that have come (true) or gone since sent
}

// noteListed records whether an app belongs to a list now. h.mu must be held.
func (h *Hub) noteListed(l *appList, app fleet.App, wake wakeups) {
	belongs := h.machineIndex.HasRoute(app)
	if l.kind == runningApps {
		belongs = h.machineIndex.HasClaims(app)
	}
	if belongs == l.sent[app] {
		delete(l.changed, app)
		return
	}
	l.changed[app] = belongs
	wake[l.wake] = struct{}{}
}

// compareApps compares a list with the whole index. h.mu must be held.
func (h *Hub) compareApps(l *appList, wake wakeups) {
	clear(l.changed)
	for _, app := range slices.AppendSeq(h.machineIndex.Apps(), maps.Keys(l.sent)) {
		h.noteListed(l, app, wake)
	}
}

// takeApps returns the changes of a list, which then count as sent.
func (h *Hub) takeApps(l *appList) (added, removed []string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if len(l.changed) == 0 {
		return nil, nil
	}
	for app, belongs := range l.changed {
		if belongs {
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

// addList sends a whole list. The caller has checked the id.
func (s *session) addList(req *regionv1.WatchInterest, kind listKind) error {
	if s.lists[kind] != nil {
		return s.refuse(req, errors.New("this stream already has an interest in this list of apps: remove that first"))
	}
	l := &appList{id: req.GetId(), kind: kind, wake: s.inbox.wake, sent: map[fleet.App]bool{}, changed: map[fleet.App]bool{}}
	s.lists[kind] = l
	s.Hub.update(func(wake wakeups) {
		s.Hub.appLists = append(s.Hub.appLists, l)
		s.Hub.compareApps(l, wake)
	})
	if err := s.sendList(kind); err != nil {
		return err
	}
	return s.send(&regionv1.WatchResponse{Interest: l.id, Event: &regionv1.WatchResponse_Synced{Synced: &regionv1.WatchSynced{}}})
}

// findList returns the session's list with an id, or nil.
func (s *session) findList(id uint64) *appList {
	for _, l := range s.lists {
		if l != nil && l.id == id {
			return l
		}
	}
	return nil
}

// removeList does nothing if l is nil.
func (s *session) removeList(l *appList) {
	if l == nil {
		return
	}
	s.lists[l.kind] = nil
	s.Hub.mu.Lock()
	defer s.Hub.mu.Unlock()
	s.Hub.appLists = slices.DeleteFunc(s.Hub.appLists, func(other *appList) bool { return other == l })
}

// sendList sends the changes of a list, if the session has it. Removals come first, because a client
// may limit its list.
func (s *session) sendList(kind listKind) error {
	l := s.lists[kind]
	if l == nil {
		return nil
	}
	if kind == routedApps {
		s.routedDue = time.After(routedEvery)
	}
	added, removed := s.Hub.takeApps(l)
	slices.Sort(added)
	slices.Sort(removed)
	for names := range slices.Chunk(removed, appsChunk) {
		if err := s.send(l.message(nil, names)); err != nil {
			return err
		}
	}
	for names := range slices.Chunk(added, appsChunk) {
		if err := s.send(l.message(names, nil)); err != nil {
			return err
		}
	}
	return nil
}

func (l *appList) message(added, removed []string) *regionv1.WatchResponse {
	if l.kind == routedApps {
		return &regionv1.WatchResponse{Interest: l.id, Event: &regionv1.WatchResponse_RoutedApps{RoutedApps: &regionv1.RoutedApps{Added: added, Removed: removed}}}
	}
	return &regionv1.WatchResponse{Interest: l.id, Event: &regionv1.WatchResponse_AppNames{AppNames: &regionv1.AppNames{Added: added, Removed: removed}}}
}
