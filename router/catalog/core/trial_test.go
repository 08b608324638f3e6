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
