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
		msg.Interest = machinesID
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

func TestAnOldNodeGivesTheNamesOfAppsFromItsTable(t *testing.T) {
	w, step := beginAll(t)
	refusal := &regionv1.WatchResponse{Event: &regionv1.WatchResponse_Refused{Refused: &regionv1.WatchRefused{}}}
	step(refusal)
	if len(w.requests) != 1 || w.requests[0].GetAdd().GetTable() != "fleet_machines" {
		t.Fatalf("requests: %v", w.requests)
	}
	name := &clusterv1.Value{Kind: &clusterv1.Value_Text{Text: []byte("web")}}
	row := &regionv1.WatchRow{Columns: []string{"app"}, Row: &clusterv1.Row{Values: []*clusterv1.Value{name}}}
	step(&regionv1.WatchResponse{Event: &regionv1.WatchResponse_Row{Row: row}})
	if w.apps["web"] == nil {
		t.Errorf("it watches %v", w.apps)
	}
	step(refusal)
	if len(w.requests) > 0 {
		t.Errorf("after a second refusal it asks for %v", w.requests)
	}
}
