package core_test

import (
	"testing"
	"time"

	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
	"github.com/firebreak-dev/firebreak/router/catalog/core"
	"github.com/firebreak-dev/firebreak/router/follow"
)

// deployedAlone has replaced machine 1 by machine 2 at position 7, and its router has not heard of that.
func deployedAlone(t *testing.T) *homed {
	h := coldHomed(t)
	h.at = 5
	h.warm()
	h.at = 7
	h.deploy("1", "2")
	h.pass(time.Second)
	return h
}

func (h *homed) wantFallback(want string) {
	h.t.Helper()
	var report routerv1.EdgeReport
	h.Describe(&report)
	if got := report.GetHomeFallback(); got != want {
		h.t.Fatalf("the fallback is %q, want %q", got, want)
	}
}

func TestWithoutAReadyNodeTheRouterIsTheSourceAndTheReportSaysSo(t *testing.T) {
	h := warmHomed(t)
	h.node(core.NodeEvent{Kind: core.NodeStale})
	h.pass(time.Second)
	h.relist("2")
	h.want("2 complete")
	h.wantFallback("")
	h.pass(5 * time.Second)
	h.wantFallback(core.NoReadyNode)
	h.node(core.NodeEvent{Kind: core.NodeLost})
	h.wantFallback(core.NoNode)
	h.watchNode(true, "2")
	h.wantFallback("")
}

func TestANodeThatLagsMovesNoMachineBack(t *testing.T) {
	for _, ready := range []bool{true, false} {
		h := deployedAlone(t)
		h.loseRouter()
		h.at = 6
		h.watchNode(ready, "1")
		h.pass(20 * time.Second)
		h.want("2 direct")
		h.at = 8
		h.publish("3")
		h.pass(time.Second)
		h.want("2 3 direct")
	}
}

func TestARouterThatLagsBringsNoEndedMachineBack(t *testing.T) {
	h := deployedAlone(t)
	h.node(core.NodeEvent{Kind: core.NodeLost})
	h.pass(time.Second)
	h.at = 6
	h.relist("1")
	h.pass(20 * time.Second)
	h.wantAt("")
	h.say(7, withDigit("2"), ended("1"))
	h.want("2 complete")
}

func TestAnotherReadyNodeWithinASecondNeedsNoListOfTheRouter(t *testing.T) {
	h := warmHomed(t)
	h.node(core.NodeEvent{Kind: core.NodeEnded})
	h.pass(900 * time.Millisecond)
	h.want("1 complete")
	h.watchNode(true, "2")
	h.pass(time.Minute)
	h.want("2 complete")
	if h.NeedsRestart() || h.Home.TakeRelist() {
		t.Error("it asks for a new list")
	}
}

func TestTheRouterStandsInForASilentNodeUntilItListsAnew(t *testing.T) {
	h := warmHomed(t)
	h.node(core.NodeEvent{Kind: core.NodeEnded})
	h.pass(time.Second)
	h.relist("2")
	h.want("2 complete")
	if h.node(core.NodeEvent{Kind: core.NodeResumed}); !h.Home.TakeRelist() {
		t.Fatal("the node need not list anew")
	}
	h.watchNode(true, "3")
	h.want("3 complete")
}

func TestANewAppOfTheRouterDoesNotMakeAnUnreadyNodeTheSource(t *testing.T) {
	h := coldHomed(t)
	h.nextRouter(live, 5, withDigit("1"))
	h.watchNode(false)
	asks := in("iad", stale)
	asks.App = "api"
	if h.router(asks); h.Home.TakeRelist() {
		t.Error("the source has changed")
	}
	if h.router(in("iad", stale)); !h.Home.TakeRelist() {
		t.Error("a router that has lost the home stays the source")
	}
}

func TestWritesThatAReadyNodeNeverGetsCountAsLost(t *testing.T) {
	h := deployedAlone(t)
	h.at = 6
	h.watchNode(true, "1")
	h.pass(31 * time.Second)
	h.want("1 complete")
}

func TestANodeThatCatchesUpWithoutAChangeIsBelieved(t *testing.T) {
	h := deployedAlone(t)
	h.at = 6
	h.watchNode(true, "1") // at position 9, the deploy is undone
	h.node(core.NodeEvent{Kind: core.NodePositions, Positions: follow.Positions{"w1": {Boot: 1, Sequence: 9}}})
	h.want("1 complete")
}

func TestWithoutPositionsOnlyTheChangesOfAStaleNodeCount(t *testing.T) {
	h := warmHomed(t)
	h.loseRouter()
	h.watchNode(true, "3")
	h.watchNode(false, "2")
	h.want("3 direct")
	h.publish("4")
	h.want("3 4 direct")
}

func TestANodeThatIsCutOffDoesNotOverruleARouterThatSeesTheHome(t *testing.T) {
	h := coldHomed(t)
	h.at = 5
	h.warm().node(core.NodeEvent{Kind: core.NodeStale})
	suspect := withDigit("1")
	suspect.Suspect = true
	h.change(suspect)
	h.pass(time.Second)
	h.relist("1")
	h.change(suspect)
	h.pass(time.Minute)
	h.want("1 complete")
}

// After a power cut, no node is ready while one of them is missing.
func TestTheListOfAStaleNodeAddsToTheSavedFile(t *testing.T) {
	saved := warmHomed(t).Append(nil, "", now)
	h := coldHomed(t)
	if _, err := h.Load(saved, "", h.now); err != nil {
		t.Fatal(err)
	}
	h.watchMachines(false, listening("2"))
	h.loseRouter()
	h.want("1 2 direct")
	h.watchMachines(true, listening("2"))
	h.want("2 direct")
}

// afterBoot returns machine 1 as a node writes it once its boot is over.
func afterBoot() *regionv1.Machine {
	m := withDigit("1")
	m.Metadata = `{"firebreak":{"boot":"a","result":"its host has rebooted"}}`
	m.State = regionv1.MachineState_MACHINE_STATE_STOPPING
	m.Routable = false
	return m
}

// wantAt checks the address at which machine 1 gets traffic. An empty one means none.
func (h *homed) wantAt(want string) {
	h.t.Helper()
	var got string
	for _, e := range h.apps["web"].Endpoints {
		if e.Machine == "1" {
			got = e.Addresses[0]
		}
	}
	if got != want {
		h.t.Fatalf("machine 1 gets traffic at %q, want %q", got, want)
	}
}

func TestTheEndOfABootInAnUnreadyNodesListTakesTheTraffic(t *testing.T) {
	h := coldHomed(t)
	h.at = 5
	h.warm().router(in("iad", stale))
	h.at = 6
	h.watchMachines(false, afterBoot())
	h.wantAt("")
	h.at = 5
	h.watchNode(false, "1") // this node has not heard of the reboot
	h.pass(time.Hour)
	h.wantAt("")
	h.at = 7
	h.watchMachines(false, machine("1", "10.0.0.11"))
	h.pass(time.Second)
	h.wantAt("10.0.0.11")
}

func TestAnOldEndOfABootTakesNoTraffic(t *testing.T) {
	h := coldHomed(t)
	h.at = 9
	h.warm()
	h.at = 6
	h.watchMachines(false, afterBoot())
	h.wantAt("10.0.0.1")
}

func TestARouterThatSeesTheHomeOverrulesANodeThatNeverCatchesUp(t *testing.T) {
	h := warmHomed(t)
	h.watchMachines(false, afterBoot())
	h.pass(time.Second)
	h.relist("1")
	h.wantAt("10.0.0.1")
	h.loseRouter()
	h.wantAt("10.0.0.1")
}
