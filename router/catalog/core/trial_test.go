package core_test

import (
	"testing"
	"time"

	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
	"github.com/firebreak-dev/firebreak/router/catalog/trial"
)

// coldChecking returns a catalog whose proxy checks itself.
func coldChecking(t *testing.T) *homed {
	h := coldHomed(t)
	h.TryRows(trial.Config{Checks: true, Random: func(time.Duration) time.Duration { return 0 }})
	return h
}

// warmChecking is warmHomed with a proxy that has survived its machines.
func warmChecking(t *testing.T) *homed {
	h := coldChecking(t).warm()
	h.survive()
	return h
}

// check runs a check a second later, and returns how many apps were on trial.
func (h *homed) check(r trial.Result) int {
	h.pass(time.Second)
	apps, due := h.Trials.Begin(h.now)
	if due {
		h.Trials.Finish(r, h.now)
	}
	h.router(in("ams", live))
	return len(apps)
}

func (h *homed) survive() {
	for h.check(trial.Result{}) > 0 {
	}
}

func (h *homed) crash() { h.check(trial.Result{Failure: "crashed", Died: true}) }

func TestANewMachineServesOnTrialAndIsWithheldAfterACrash(t *testing.T) {
	h := warmChecking(t)
	h.publish("2")
	h.want("1 2 complete")
	h.crash()
	h.want("1 complete")
	h.watchNode(true, "1", "2")
	h.want("1 complete")
	h.change(machine("2", "10.0.0.22"))
	h.want("1 2 complete")
}

func TestASurvivedVersionStandsInWithTheNewestState(t *testing.T) {
	h := warmChecking(t)
	heavy := traits(`"weight":5`)
	h.change(machine("1", oldAddress, heavy))
	h.crash()
	if pool := h.apps["web"].Endpoints; len(pool) != 1 || pool[0].Weight != 1 {
		t.Fatalf("the pool is %+v", pool)
	}
	h.change(machine("1", oldAddress, heavy, failChecks))
	wantPool(t, h.apps["web"], "9@10.0.0.9")
	h.change(machine("1", oldAddress, heavy))
	wantPool(t, h.apps["web"], "1@10.0.0.1")
	h.end("1")
	h.wantAt("")
}

func TestAWithheldMoveDoesNotReturnToTheOldAddress(t *testing.T) {
	h := warmChecking(t)
	h.change(machine("1", newAddress))
	h.crash()
	h.wantAt("")
}

func TestAProxyThatDiedInATrialStartsWithoutTheRow(t *testing.T) {
	h := warmChecking(t)
	h.publish("2")
	h.Trials.RewriteJournal()
	journal, _ := h.Trials.TakeJournal()
	next := coldChecking(t)
	if _, err := next.Load(h.Append(nil, "", h.now), "", h.now); err != nil {
		t.Fatal(err)
	}
	next.Trials.Load(journal, h.now)
	next.pass(time.Second)
	wantPool(t, next.apps["web"], "1@10.0.0.1")
	next.watchNode(true, "1", "2")
	wantPool(t, next.apps["web"], "1@10.0.0.1")
}

func TestAForeignRowIsTriedOnlyIfTheRouterSaysSo(t *testing.T) {
	h := warmChecking(t)
	h.end("1")
	tried := in("ams", withDigit("8"))
	tried.OnTrial = true
	h.router(in("ams", withDigit("7")), tried)
	h.crash()
	h.want("7 9 complete")
}

func TestAHeldRowKeepsTheProxysVersionAtTheSameAddress(t *testing.T) {
	for want, state := range map[string]*regionv1.Machine{
		"9@10.0.0.9":  withDigit("9"),
		"9@10.0.0.9?": machine("9", "10.0.0.9", ofDeadNode),
		"":            machine("9", "10.0.0.99"),
	} {
		h := warmHomed(t)
		h.end("1")
		held := &routerv1.WatchResponse_Held{Held: &routerv1.MachineHeld{Worker: "w1", Id: "9", State: state}}
		h.router(in("ams", &routerv1.RegionReset{}), &routerv1.WatchResponse{App: "web", Region: "ams", Event: held})
		h.router(in("ams", live), in("ams", &routerv1.RegionSynced{}))
		wantPool(t, h.apps["web"], want)
	}
}
