package core_test

import (
	"testing"

	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

// copyOf returns a started copy of machine 1.
func copyOf(address string, epoch uint64, movedTo string) *regionv1.Machine {
	m := machine("1", address)
	m.State = regionv1.MachineState_MACHINE_STATE_STARTED
	m.Epoch = epoch
	m.MovedTo = movedTo
	return m
}

func TestACopyThatHasMovedAbroadLosesItsTrafficAlsoAfterARestart(t *testing.T) {
	h := warmHomed(t)
	h.change(copyOf("10.0.0.1", 1, "ams/w1"))
	h.wantAt("10.0.0.1")
	h.router(in("ams", copyOf("10.0.9.1", 2, "")))
	h.wantAt("10.0.9.1")

	restarted := coldHomed(t)
	if _, err := restarted.Load(h.Append(nil, "", now), "", now); err != nil {
		t.Fatal(err)
	}
	restarted.watchMachines(true, copyOf("10.0.0.1", 1, "ams/w1"))
	restarted.wantAt("10.0.9.1")
	h.router(in("ams", ended("1")))
	h.wantAt("10.0.0.1")
}

func TestACopyThatHasMovedHomeHidesTheForeignOne(t *testing.T) {
	h := warmHomed(t)
	h.router(in("ams", copyOf("10.0.9.1", 1, "iad/w1")))
	h.change(copyOf("10.0.0.1", 2, ""))
	if a := h.apps["web"]; len(a.Candidates) != 2 || a.Endpoints[0].Contested {
		t.Errorf("%+v", a)
	}
}

func TestAForeignCopyThatTheHomeDoesNotNameOnlyContests(t *testing.T) {
	h := warmHomed(t)
	h.router(in("ams", copyOf("10.0.9.1", 99, "")))
	h.wantAt("10.0.0.1")
	if !h.apps["web"].Endpoints[0].Contested {
		t.Error("not contested")
	}
}
