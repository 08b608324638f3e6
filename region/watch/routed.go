package watch

import (
	"errors"
	"slices"
	"time"

	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	"github.com/firebreak-dev/firebreak/region/internal/machines/machineindex"
)

const (
	routedEvery = 250 * time.Millisecond // between two comparisons of the list of routed apps
	routedChunk = 1000                   // names in one message
)

// routedInterest is a session's interest in the list of apps that have a route. It is zero if there is none.
type routedInterest struct {
	id   uint64
	sent *machineindex.AppSet
	due  <-chan time.Time
}

func (x *index) routedApps() *machineindex.AppSet {
	x.mu.Lock()
	defer x.mu.Unlock()
	return x.machineIndex.RoutedApps()
}

// addRouted sends the whole list. The caller has checked the id.
func (s *session) addRouted(req *regionv1.WatchInterest) error {
	if s.routed.id != 0 {
		return s.refuse(req, errors.New("this stream already has an interest in routed apps: remove that first"))
	}
	s.routed = routedInterest{id: req.GetId(), sent: &machineindex.AppSet{}}
	if err := s.sendRouted(); err != nil {
		return err
	}
	return s.send(&regionv1.WatchResponse{Interest: s.routed.id, Event: &regionv1.WatchResponse_Synced{Synced: &regionv1.WatchSynced{}}})
}

// sendRouted sends the changes of the list.
func (s *session) sendRouted() error {
	before := s.routed.sent
	after := s.Hub.routedApps()
	s.routed.sent = after
	s.routed.due = time.After(routedEvery)
	if before == after {
		return nil
	}
	var changes []*regionv1.RoutedApps
	for names := range slices.Chunk(without(before, after), routedChunk) {
		changes = append(changes, &regionv1.RoutedApps{Removed: names})
	}
	for names := range slices.Chunk(without(after, before), routedChunk) {
		changes = append(changes, &regionv1.RoutedApps{Added: names})
	}
	for _, change := range changes {
		if err := s.send(&regionv1.WatchResponse{Interest: s.routed.id, Event: &regionv1.WatchResponse_RoutedApps{RoutedApps: change}}); err != nil {
			return err
		}
	}
	return nil
}

// without returns the apps of a that b lacks, sorted.
func without(a, b *machineindex.AppSet) (names []string) {
	for app := range a.Has { // in any order
		if !b.Has[app] {
			names = append(names, string(app))
		}
	}
	slices.Sort(names)
	return names
}
