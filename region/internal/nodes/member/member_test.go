package member

import (
	"context"
	"maps"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/firebreak-dev/firebreak/internal/engine/mesh"
	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/evidence"
	"github.com/firebreak-dev/firebreak/region/table"
)

// owners is an index in which these workers have rows.
type owners []fleet.Worker

func (o owners) Owners() []fleet.Worker                   { return o }
func (owners) Workers() []table.Worker                    { return nil }
func (owners) SetSuspects(map[fleet.Worker]evidence.Node) {}

func (owners) SetAlive(map[fleet.Worker]bool) {}

// lastUpdate is an index that keeps what it is told.
type lastUpdate struct {
	owners
	suspects map[fleet.Worker]evidence.Node
}

func (u *lastUpdate) SetSuspects(s map[fleet.Worker]evidence.Node) { u.suspects = s }

func nobody(fleet.Worker) bool { return false }

func TestANodeThatCannotWriteIsSuspect(t *testing.T) {
	index := &lastUpdate{owners: owners{"self", "full", "dead"}}
	tracker := New(Config{
		Self: "self", Index: index, Tick: func() {}, Expired: func(record.Node) bool { return false },
		Peers:      func() []mesh.Peer { return []mesh.Peer{{Node: "full", State: mesh.Alive}} },
		LockedOut:  nobody,
		Unwritable: func() []fleet.Worker { return index.owners },
	})
	ctx, cancel := context.WithCancel(t.Context())
	cancel() // so that it runs one round
	if err := tracker.Run(ctx); err != nil {
		t.Fatal(err)
	}
	want := map[fleet.Worker]evidence.Node{"self": evidence.NodeUnwritable, "full": evidence.NodeUnwritable, "dead": evidence.NodeDown}
	if !maps.Equal(index.suspects, want) {
		t.Errorf("the suspects are %v, want %v", index.suspects, want)
	}
}

func TestWorkersAreSuspectWhileTheirNodeIsDown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var peers []mesh.Peer // each is named after its state
		index := owners{"self", "unknown"}
		for s := mesh.Alive; s <= mesh.Draining; s++ {
			peers, index = append(peers, mesh.Peer{Node: record.Node(s.Name()), State: s}), append(index, fleet.Worker(s.Name()))
		}
		tracker := New(Config{Self: "self", Started: time.Now(), Index: index, Peers: func() []mesh.Peer { return peers }, LockedOut: nobody})
		suspects := func() map[fleet.Worker]evidence.Node {
			return tracker.suspects(time.Since(tracker.cfg.Started) > meetingGrace)
		}
		expect := func(when string, want ...fleet.Worker) {
			t.Helper()
			tracker.recordStates(tracker.cfg.Peers())
			if got := slices.Sorted(maps.Keys(suspects())); !slices.Equal(got, want) {
				t.Errorf("%s: the suspects are %q, want %q", when, got, want)
			}
		}
		expect("at the start")
		tracker.PeerChanged(mesh.Peer{Node: "dead"}, true)
		tracker.PeerChanged(mesh.Peer{Node: "dead"}, false)
		expect("once a node was met", "dead")
		time.Sleep(meetingGrace + time.Second)
		expect("later", "dead", "restarting", "unknown")
		if got := suspects(); got["restarting"] != evidence.NodeRestarting || got["dead"] != evidence.NodeDown {
			t.Errorf("during the restart: %v", got)
		}
		time.Sleep(restartLimit)
		if got := suspects(); got["restarting"] != evidence.NodeDown {
			t.Errorf("after the limit of a restart: %v", got)
		}
	})
}

func TestAStartingNodeVouchesOnlyForNodesThatMembershipCallsAlive(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tracker := New(Config{Self: "self", Started: time.Now(), Index: owners{"self", "alive", "dead", "unknown"}, LockedOut: nobody})
		tracker.recordStates([]mesh.Peer{{Node: "alive", State: mesh.Alive}, {Node: "dead", State: mesh.Dead}})
		if got := tracker.alive(false); !got["self"] || !got["alive"] || got["dead"] || got["unknown"] {
			t.Errorf("at the start: %v", got)
		}
		if tracker.alive(true) != nil {
			t.Error("the start has not ended")
		}
	})
}

func TestARestartThatLastsCountsAsAStop(t *testing.T) {
	soon, late := memberState(mesh.Restarting, restartLimit), memberState(mesh.Restarting, restartLimit+1)
	if dead := memberState(mesh.Dead, time.Hour); soon != "restarting" || late != "stopped" || dead != "dead" {
		t.Errorf("got %s, %s and %s", soon, late, dead)
	}
}
