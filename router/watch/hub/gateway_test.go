package hub_test

import (
	"maps"
	"slices"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	clusterv1 "github.com/firebreak-dev/firebreak/proto/firebreak/cluster/v1"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

// writeLog has the writes of a region. Each is a new version of a machine.
type writeLog struct {
	writes []*regionv1.Machine
	ofApp  map[string][]int // indexes of writes
}

func (l *writeLog) write(m *regionv1.Machine) {
	l.ofApp[m.GetApp()] = append(l.ofApp[m.GetApp()], len(l.writes))
	l.writes = append(l.writes, m)
}

// changed returns the machines of an app that some writes have changed, as of the last of these. They
// are sorted by id.
func (l *writeLog) changed(app string, from, to int) (machines []*regionv1.Machine) {
	byID := map[string]*regionv1.Machine{}
	for _, i := range l.ofApp[app] {
		if from <= i && i < to {
			byID[l.writes[i].GetId()] = l.writes[i]
		}
	}
	for _, id := range slices.Sorted(maps.Keys(byID)) {
		machines = append(machines, byID[id])
	}
	return machines
}

// gatewayStream is a gateway's end of a router's watch.
type gatewayStream struct {
	gateway   fleet.Worker
	log       *writeLog
	applied   int // writes that the gateway has
	requests  []*regionv1.WatchRequest
	interests map[uint64]*servedApp
	responses []*regionv1.WatchResponse // on their way to the router
}

type servedApp struct {
	name string
	sent int // writes that the router has
}

func (s *gatewayStream) sendStatus() {
	live := &regionv1.WatchStatus{Coverage: &clusterv1.Coverage{State: clusterv1.CoverageState_COVERAGE_STATE_LIVE}}
	s.responses = append(s.responses, &regionv1.WatchResponse{Event: &regionv1.WatchResponse_Status{Status: live}})
}

// apply makes the gateway receive the region's writes, and send them.
func (s *gatewayStream) apply() {
	if s.applied == len(s.log.writes) {
		return
	}
	s.applied = len(s.log.writes)
	for _, id := range slices.Sorted(maps.Keys(s.interests)) {
		s.sendChanges(id)
	}
}

// serve answers up to n requests.
func (s *gatewayStream) serve(n int) {
	for _, req := range takeFirst(&s.requests, n) {
		if add := req.GetAdd(); add != nil {
			s.begin(add)
		} else {
			delete(s.interests, req.GetRemove())
		}
	}
}

// begin sends a snapshot.
func (s *gatewayStream) begin(add *regionv1.WatchInterest) {
	id := add.GetId()
	s.interests[id] = &servedApp{name: add.GetApp()}
	s.responses = append(s.responses, &regionv1.WatchResponse{Interest: id, Event: &regionv1.WatchResponse_Snapshot{Snapshot: &regionv1.WatchSnapshot{}}})
	s.sendChanges(id, &regionv1.WatchResponse{Interest: id, Event: &regionv1.WatchResponse_Synced{Synced: &regionv1.WatchSynced{}}})
}

// sendChanges sends the changes of an interest, and then further events.
func (s *gatewayStream) sendChanges(id uint64, further ...*regionv1.WatchResponse) {
	app := s.interests[id]
	var events []*regionv1.WatchResponse
	for _, m := range s.log.changed(app.name, app.sent, s.applied) {
		events = append(events, &regionv1.WatchResponse{Interest: id, Event: &regionv1.WatchResponse_Machine{Machine: m}})
	}
	events = append(events, further...)
	app.sent = s.applied
	s.responses = append(s.responses, events...)
}

// takeFirst removes up to n elements from the start of a queue, and returns them.
func takeFirst[T any](queue *[]T, n int) []T {
	first := (*queue)[:min(n, len(*queue))]
	*queue = (*queue)[len(first):]
	return first
}
