package homewatch

import (
	"testing"

	clusterv1 "github.com/firebreak-dev/firebreak/proto/firebreak/cluster/v1"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

// beginAll returns the watch of all apps at a ready node, and a function that passes it a message about their names.
func beginAll(t *testing.T) (*watch, func(*regionv1.WatchResponse)) {
	w := newWatch(true)
	w.begin(&regionv1.WatchStatus{Coverage: &clusterv1.Coverage{State: clusterv1.CoverageState_COVERAGE_STATE_LIVE}}, nil)
	return w, func(msg *regionv1.WatchResponse) {
		w.requests = nil
		msg.Interest = appNamesID
		if err := w.step(msg); err != nil {
			t.Fatal(err)
		}
	}
}

func TestTheWatchFollowsTheNamesOfApps(t *testing.T) {
	w, step := beginAll(t)
	step(&regionv1.WatchResponse{Event: &regionv1.WatchResponse_AppNames{AppNames: &regionv1.AppNames{Added: []string{"web", "db", "no name"}}}})
	step(&regionv1.WatchResponse{Event: &regionv1.WatchResponse_Synced{Synced: &regionv1.WatchSynced{}}})
	step(&regionv1.WatchResponse{Event: &regionv1.WatchResponse_AppNames{AppNames: &regionv1.AppNames{Removed: []string{"db"}}}})
	if len(w.apps) != 1 || w.apps["web"] == nil {
		t.Errorf("it watches %v", w.apps)
	}
}
