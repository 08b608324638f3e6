package machineadmin

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	regionpb "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

func TestTheStoryNamesTheNextCommandForEachCopy(t *testing.T) {
	t.Parallel()
	started := func(region, worker string, epoch uint64, movedTo string, contested bool) regionClaim {
		return regionClaim{&regionpb.Machine{
			Id: "m", App: "web", Worker: worker, State: regionpb.MachineState_MACHINE_STATE_STARTED,
			Epoch: epoch, MovedTo: movedTo, Current: true, Routable: true, Contested: contested,
		}, region}
	}
	const (
		takeover = " runs a copy, epoch 1; to keep it and stop the others, run on that worker: firebreak machine takeover m"
		withdraw = " runs a copy, epoch 1; to keep another copy instead, stop this one, and run on this copy's worker: firebreak machine withdraw m"
	)
	for name, tt := range map[string]struct {
		claims       []regionClaim
		marks, story []string
	}{
		"moved": {
			[]regionClaim{started("iad", "w1", 1, "ams/w9", false), started("ams", "w9", 2, "", false)},
			[]string{"not routable, ams/w9 took it over at epoch 2", ""},
			[]string{
				"ams/w9 serves it, epoch 2",
				"iad/w1 has an old copy: stop it, and run on that worker: firebreak machine withdraw m",
			},
		},
		"contested in one region": {
			[]regionClaim{started("iad", "w1", 1, "", true), started("iad", "w2", 1, "", true)},
			[]string{"contested", "contested"}, []string{"iad/w2" + takeover, "iad/w1" + takeover},
		},
		"contested across regions": {
			[]regionClaim{started("iad", "w1", 1, "", false), started("ams", "w9", 1, "", false)},
			[]string{"contested", "contested"}, []string{"ams/w9" + withdraw, "iad/w1" + withdraw},
		},
	} {
		found := describe(tt.claims)
		if diff := cmp.Diff(tt.marks, []string{found.Machines[0].Marks(), found.Machines[1].Marks()}); diff != "" {
			t.Errorf("%s: marks (-want +got):\n%s", name, diff)
		}
		if diff := cmp.Diff(tt.story, found.Story); diff != "" {
			t.Errorf("%s: story (-want +got):\n%s", name, diff)
		}
	}
}

func TestTheStoryOfANewMachineNamesNoCopyAndNoEpoch(t *testing.T) {
	t.Parallel()
	m := &regionpb.Machine{Id: "m", App: "web", Worker: "w1", State: regionpb.MachineState_MACHINE_STATE_STARTING, Epoch: 1, Current: true}
	want := []string{"iad/w1 is starting the machine, which gets traffic once it is published as started"}
	if diff := cmp.Diff(want, describe([]regionClaim{{m, "iad"}}).Story); diff != "" {
		t.Errorf("story (-want +got):\n%s", diff)
	}
}

func TestTheStorySaysWhetherAFailingMachineIsALastResort(t *testing.T) {
	t.Parallel()
	for traits, want := range map[string]string{
		``:                    "is only a last resort: its health is failing",
		`"weight":0`:          "gets no traffic: its health is failing",
		`"last_resort":false`: "gets no traffic: its health is failing, and it refuses to be a last resort",

		`"last_resort":false,"port_closed":true`: "gets no traffic: its health is failing, and its port has closed, so another program may have it",
	} {
		found := describe([]regionClaim{{&regionpb.Machine{
			Id: "m", App: "web", Worker: "w1", State: regionpb.MachineState_MACHINE_STATE_STARTED, Epoch: 1, Current: true,
			Health: regionpb.HealthStatus_HEALTH_STATUS_FAILING, WhyNot: []string{whyFailing},
			Addresses: []string{"192.0.2.1"}, Metadata: `{"firebreak":{` + traits + `}}`,
		}, "iad"}})
		if diff := cmp.Diff([]string{"iad/w1 runs the machine, epoch 1, but " + want}, found.Story); diff != "" {
			t.Errorf("story (-want +got):\n%s", diff)
		}
	}
}

func TestTheStorySaysThatARestoredMachineWaitsForItsDaemon(t *testing.T) {
	t.Parallel()
	found := describe([]regionClaim{{&regionpb.Machine{
		Id: "m", App: "web", Worker: "w1", State: regionpb.MachineState_MACHINE_STATE_STARTED, Epoch: 1, Current: true,
		Routable: true, Unconfirmed: true, Metadata: `{"firebreak":{"restored":true}}`,
	}, "iad"}})
	got := append(found.Story, found.Machines[0].Marks())
	if diff := cmp.Diff([]string{"iad/w1 lists the machine, epoch 1, but " + WhyRestored, "unconfirmed, restored"}, got); diff != "" {
		t.Errorf("story and marks (-want +got):\n%s", diff)
	}
}
