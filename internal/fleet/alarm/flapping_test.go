package alarm_test

import (
	"slices"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	clusterv1 "github.com/firebreak-dev/firebreak/proto/firebreak/cluster/v1"
)

// witnessOf returns a node that has lost some peers again and again.
func witnessOf(name string, lost ...string) alarm.Process {
	gossip := &clusterv1.Gossip{Heard: 1, Deaths: map[string]uint32{}}
	for _, peer := range lost {
		gossip.Deaths[peer] = alarm.MaxDeaths
	}
	node := readyNode(name)
	node.Report.Facts = &clusterv1.Facts{Gossip: gossip}
	return node
}

func wantFlapping(t *testing.T, alarms []alarm.Alarm, want ...string) {
	t.Helper()
	var got []string
	for _, a := range alarms {
		if a.Kind == alarm.Flapping {
			got = append(got, a.Where...)
		}
	}
	slices.Sort(got)
	if !slices.Equal(got, want) {
		t.Errorf("these flap: %v, want %v", got, want)
	}
}

func TestANodeThatKeepsOnePeerDoesNotFlap(t *testing.T) {
	alarms := findAfter(nil, slowNode("w1"), witnessOf("w2", "w3", "w4"), readyNode("w3"), readyNode("w4"))
	wantFlapping(t, alarms, "ams/w3", "ams/w4")
}
