package core_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
	"github.com/firebreak-dev/firebreak/router/catalog/core"
)

func batchEnd(n uint64) *routerv1.WatchResponse {
	return &routerv1.WatchResponse{Event: &routerv1.WatchResponse_BatchEnd{BatchEnd: &routerv1.BatchEnd{Batch: n}}}
}

func onTrial(resp *routerv1.WatchResponse) *routerv1.WatchResponse {
	resp.OnTrial = true
	return resp
}

// reports returns what the catalog has told the router about its check since the last call.
func (h *homed) reports() string {
	var words []string
	for _, req := range h.TakeHomeRequests() {
		if p := req.GetProgress(); p.GetHung() {
			words = append(words, fmt.Sprint("hung ", p.GetApps()))
		} else if p != nil {
			words = append(words, "running")
		}
	}
	return strings.Join(slices.Compact(words), ", ")
}

func TestTheHomeIsCheckedFirstAndDoesNotProveAForeignChange(t *testing.T) {
	h := warmHomed(t)
	h.router(onTrial(in("ams", withDigit("8"))))
	h.Step(batchEnd(1), h.now)
	h.StepHome(batchEnd(2), h.now)
	for _, want := range []core.Batch{{WatchHome: 2}, {Watch: 1}} {
		if !h.OnTrial() {
			t.Fatalf("nothing is on trial before %+v", want)
		}
		got, _ := h.BeginCheck()
		if got != want || h.ChecksForeignChange() != (want.Watch != 0) {
			t.Fatalf("got %+v, want %+v; checks a foreign change: %v", got, want, h.ChecksForeignChange())
		}
		h.EndCheck(true)
	}
	if h.OnTrial() {
		t.Error("still on trial")
	}
}

func TestACheckReportsProgressAndThenThatItHangs(t *testing.T) {
	h := warmHomed(t)
	h.router(onTrial(in("iad", withDigit("2"))))
	h.StepHome(batchEnd(1), h.now)
	h.BeginCheck()
	h.pass(time.Minute)
	if got := h.reports(); got != "running, hung [web]" {
		t.Errorf("got %q", got)
	}
	h.loseRouter()
	h.connect()
	if got := h.reports(); got != "hung [web]" {
		t.Errorf("the next router hears %q", got)
	}
}

func TestACheckOfAForeignChangeDelaysNothingAtHome(t *testing.T) {
	h := warmHomed(t)
	h.router(onTrial(in("ams", withDigit("8"))))
	h.Step(batchEnd(1), h.now)
	h.BeginCheck()
	h.StepHome(batchEnd(2), h.now)
	h.pass(time.Minute)
	if got := h.reports(); got != "hung []" {
		t.Errorf("got %q", got)
	}
}

func TestAnAppOfTheHomeIsOnTrialForTwoChecks(t *testing.T) {
	h := warmHomed(t)
	h.router(onTrial(in("iad", withDigit("2"))))
	for i, want := range []string{"[web]", "[web]", "[]"} {
		h.StepHome(batchEnd(uint64(i+1)), h.now)
		h.BeginCheck()
		if got := fmt.Sprint(h.AppsOnTrial()); got != want {
			t.Errorf("check %d: got %s, want %s", i+1, got, want)
		}
		h.EndCheck(true)
		h.pass(time.Second)
	}
}

func TestACanaryTriesAheadOfItsNodeAndGetsItsRowsBack(t *testing.T) {
	h := warmHomed(t)
	h.router(onTrial(in("iad", withDigit("2"))))
	h.pass(3 * time.Second)
	h.want("1 2 complete")
	h.publish("2")
	h.StepHome(batchEnd(1), h.now)
	h.BeginCheck()
	h.EndCheck(false)
	h.router(in("iad", ended("2")))
	h.want("1 complete")
}

func TestATryAheadOfANewNodeDelaysNoOtherMachine(t *testing.T) {
	h := warmHomed(t)
	h.at = 5
	h.watchNode(true, "1")
	h.at = 9
	h.router(onTrial(in("iad", withDigit("2"))))
	h.at = 6
	h.end("1")
	h.want("2 complete")

	h.watchNode(true, "1") // another node must have what the proxy has tried
	h.pass(2 * time.Second)
	if got := h.apps["web"].Endpoints; len(got) != 1 || got[0].Addresses[0] != "10.0.0.2" {
		t.Errorf("a node that lags has moved the app back to %v", got)
	}
}

func TestAChangeWithoutGoIsSavedOnlyAfterACheck(t *testing.T) {
	h := warmHomed(t)
	h.deploy("1", "2")
	h.pass(time.Second)
	for i, passes := range []bool{false, false, true} {
		h.StepHome(batchEnd(uint64(i+1)), h.now)
		h.BeginCheck()
		h.EndCheck(passes)
		if h.OnTrial() == passes {
			t.Fatalf("after check %d, OnTrial is %v", i, h.OnTrial())
		}
	}
}

func (h *homed) check(passes bool) {
	h.AskCheck()
	h.BeginCheck()
	h.EndCheck(passes)
}

// restartRouter connects a router whose last-good file has only machine 1. It has yet to try the others.
func (h *homed) restartRouter(untried ...string) {
	h.connect()
	h.router(in("iad", &routerv1.RegionReset{}), in("iad", withDigit("1")))
	for _, id := range untried {
		held := &routerv1.WatchResponse_Held{Held: &routerv1.MachineHeld{Worker: "w1", Id: id}}
		h.router(&routerv1.WatchResponse{App: "web", Region: "iad", Event: held})
	}
	h.router(in("iad", live), in("iad", &routerv1.RegionSynced{}))
	h.list("ams", "9")
	h.announce()
}

func TestAFailedTrialTakesNoMachineBackThatRanBefore(t *testing.T) {
	h := warmHomed(t)
	h.deploy("1", "2")
	h.router(in("iad", withDigit("2")), in("iad", ended("1")))
	h.loseRouter()
	h.restartRouter("2", "3")
	h.publish("3")
	h.router(onTrial(in("iad", withDigit("2"))), onTrial(in("iad", withDigit("3"))), onTrial(in("iad", ended("1"))))
	h.check(false)
	h.router(in("iad", withDigit("1")), in("iad", ended("2")), in("iad", ended("3")))
	h.judge(holding())
	h.pass(time.Minute)
	h.want("2")
}

func TestAHoldTakesBackOnlyWhatHasPassedNoCheck(t *testing.T) {
	h := warmHomed(t)
	h.loseRouter()
	h.publish("2")
	h.check(true)
	h.publish("3")
	h.restartRouter("2", "3")
	h.judge(holding())
	h.want("1 2 3 direct")
	h.check(false)
	h.pass(time.Minute)
	h.want("1 2 direct")
}

func TestAHoldTakesBackAMachineThatCameBeforeTheFirstRouter(t *testing.T) {
	h := coldHomed(t)
	h.watchNode(true, "1", "2")
	h.pass(time.Minute)
	h.check(false)
	h.connect()
	h.router(in("iad", withDigit("1"))) // a router ends no list of an app that it holds
	h.judge(holding())
	h.pass(time.Minute)
	h.want("1")
}

func TestADenialTakesNothingBackUntilTheRouterHasListedTheAppAgain(t *testing.T) {
	h := coldHomed(t)
	h.watchNode(true, "1", "2")
	h.pass(time.Minute)
	h.check(true)
	h.restartRouter("2")
	catchesUp := in("iad", stale)
	catchesUp.GetStatus().Held = 1
	h.router(catchesUp)
	h.judge(&routerv1.Verdicts{DeniedMachines: []*routerv1.DeniedMachine{{App: "web", Worker: "w1", Id: "2"}}})
	if got := h.apps["web"].Endpoints; len(got) != 2 {
		t.Errorf("the denial may be about an earlier version, but the pool is %v", got)
	}
	h.router(in("iad", live))
	h.pass(time.Second)
	h.want("1 complete")
}

func TestADenialTakesBackAMachineThatCameWithoutARouter(t *testing.T) {
	h := coldHomed(t)
	h.watchNode(true, "1", "2")
	h.pass(time.Minute)
	h.check(true)
	h.restartRouter("2")
	h.judge(&routerv1.Verdicts{DeniedMachines: []*routerv1.DeniedMachine{{App: "web", Worker: "w1", Id: "2"}}})
	h.pass(time.Minute)
	h.want("1 complete")
}

func TestACanaryWithAFrozenNodeKeepsTheOldMachineUntilItHasTheNewOne(t *testing.T) {
	h := warmHomed(t)
	h.router(in("iad", withDigit("2")), onTrial(in("iad", ended("1"))))
	h.want("1 complete")
	if got := fmt.Sprint(h.TakeSkipped()); got != "[web]" {
		t.Errorf("skipped %s", got)
	}
	h.deploy("1", "2")
	h.want("2 complete")
}

func TestACanaryLoadsWhatItTriesWhileItsNodeSeemsBehind(t *testing.T) {
	h := warmHomed(t)
	h.at = 5
	h.watchNode(true, "1")
	h.at = 7
	h.router(onTrial(in("iad", withDigit("3"))))
	h.at = 6
	h.publish("2")
	h.router(onTrial(in("iad", withDigit("2"))))
	h.want("1 2 3 complete")
}

func TestAProxyWhoseCheckAlwaysFailsForgetsMachinesThatHaveEnded(t *testing.T) {
	h := warmHomed(t)
	h.loseRouter()
	for id := 1; id < 9; id++ {
		h.deploy(fmt.Sprint(id), fmt.Sprint(id+1))
		h.check(false)
	}
	h.want("9 direct")
	if n := h.Unchecked("web"); n != 1 {
		t.Errorf("it remembers %d machines", n)
	}
}

func TestATrialFromALaggingGatewayMovesNoMachineBack(t *testing.T) {
	h := warmHomed(t)
	h.at = 9
	h.watchNode(true, "1")
	h.at = 5
	h.router(onTrial(in("iad", machine("1", "10.0.0.5"))))
	if got := h.apps["web"].Endpoints[0].Addresses[0]; got != "10.0.0.1" {
		t.Errorf("the machine is back at %s", got)
	}
	if got := fmt.Sprint(h.TakeSkipped()); got != "[web]" {
		t.Errorf("skipped %s", got)
	}
}

// The node's status with the position of these changes has not come yet.
func TestAMachineReturnsToItsNodesAddressAfterALateTrial(t *testing.T) {
	h := warmHomed(t)
	h.at = 4
	h.watchNode(true, "1")
	h.at = 5
	h.change(machine("1", "10.0.0.5"))
	h.at = 6
	h.publish("1")
	h.at = 5
	h.router(onTrial(in("iad", machine("1", "10.0.0.5"))))
	h.at = 6
	h.router(onTrial(in("iad", withDigit("1"))))
	h.wantAt("10.0.0.1")
}

func TestATrialRevivesNoMachineWhileBothNodeAndGatewayLag(t *testing.T) {
	h := warmHomed(t)
	h.at = 9
	h.watchNode(true, "1")
	h.pass(time.Minute)
	h.at = 5
	h.watchNode(true, "1", "2")
	h.router(onTrial(in("iad", withDigit("2"))))
	h.want("1 complete")
}

func TestACanarySkipsNoVersionThatItServes(t *testing.T) {
	h := warmHomed(t)
	h.at = 9
	h.watchNode(true, "1")
	h.at = 7
	h.watchNode(true, "1")
	h.at = 5
	h.router(onTrial(in("iad", withDigit("1"))))
	if skipped := h.TakeSkipped(); len(skipped) > 0 {
		t.Errorf("skipped %v", skipped)
	}
}

func TestALateTrialOfTheServedVersionDelaysNoLaterOne(t *testing.T) {
	h := warmHomed(t)
	h.at = 5
	h.publish("2")
	h.pass(time.Second)
	h.at = 6
	h.change(machine("2", "10.0.0.7"))
	h.pass(900 * time.Millisecond)
	h.at = 5
	h.router(onTrial(in("iad", withDigit("2"))))
	h.pass(100 * time.Millisecond)
	if got := h.apps["web"].Endpoints[1].Addresses[0]; got != "10.0.0.7" {
		t.Errorf("after a second, the machine is still at %s", got)
	}
}
