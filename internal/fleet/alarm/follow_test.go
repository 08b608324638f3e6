package alarm_test

import (
	"slices"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	clusterv1 "github.com/firebreak-dev/firebreak/proto/firebreak/cluster/v1"
)

// readyNode returns a node of region ams.
func readyNode(name string) alarm.Process {
	return alarm.Process{
		Role: alarm.RoleRegion, Region: "ams", Name: name, Answers: true, Peers: alarm.Alive,
		Report: alarm.Report{Ready: true},
	}
}

// slowNode returns a node that has missed one round.
func slowNode(name string) alarm.Process {
	node := readyNode(name)
	node.Answers = false
	return node
}

func findAfter(before []alarm.Alarm, nodes ...alarm.Process) []alarm.Alarm {
	return alarm.Find(alarm.Fleet{Now: now, Processes: nodes}, before)
}

func wantRoots(t *testing.T, alarms []alarm.Alarm, want ...string) {
	t.Helper()
	var got []string
	for _, a := range alarms {
		if a.Follows == "" {
			got = append(got, a.Title)
		}
	}
	slices.Sort(got)
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("root alarms (-want +got):\n%s", diff)
	}
}

// deniedNode returns a node that refuses the observer. Its certificate has some time left.
func deniedNode(name, state string, left time.Duration) alarm.Process {
	node := slowNode(name)
	node.Peers = state
	node.Reach = alarm.Denied
	node.CertificateEnds = now.Add(left).UnixMilli()
	return node
}

func TestExpiredPeersExplainANodeThatIsNotReadyOnlyIfTheMajorityIsLost(t *testing.T) {
	unready := readyNode("w1")
	unready.Report.Ready = false
	expired := deniedNode("w2", alarm.Dead, -time.Minute)
	wantRoots(t, findAfter(nil, unready, expired), "Certificate expired: ams/w2")
	wantRoots(t, findAfter(nil, unready, expired, readyNode("w3")), "Certificate expired: ams/w2", "Not ready: ams/w1")

	heard := deniedNode("w2", alarm.Alive, -time.Minute)
	wantRoots(t, findAfter(nil, unready, heard), "Certificate expired: ams/w2", "Not ready: ams/w1")
	valid := deniedNode("w2", alarm.Dead, day)
	wantRoots(t, findAfter(nil, unready, valid), "Not ready: ams/w1", "Running but access denied: ams/w2")
}

func TestAnAlarmKeepsItsCauseWhileItsNodeMissesARound(t *testing.T) {
	full := readyNode("w1")
	full.Report.Ready = false
	full.Report.Alarms = alarm.FindingsOf(&clusterv1.Facts{Disk: &clusterv1.Disk{Path: "/data", WriteError: "no space"}})
	wantRoots(t, findAfter(findAfter(nil, full), slowNode("w1")), "Cannot write to disk: ams/w1")
}
