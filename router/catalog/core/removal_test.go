package core_test

import (
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
	"github.com/firebreak-dev/firebreak/router/catalog/core"
)

func removal(region string, number int64) *routerv1.WatchResponse {
	list := &routerv1.RegionList{Removals: map[string]int64{region: number}}
	return &routerv1.WatchResponse{Event: &routerv1.WatchResponse_RegionList{RegionList: list}}
}

func TestOnlyALaterRemovalEndsTheMachinesOfAFile(t *testing.T) {
	both := []string{"ams/a", "iad/i"}
	for name, test := range map[string]struct {
		saved []*routerv1.WatchResponse
		told  int64
		want  []string
	}{
		"the first removal":       {[]*routerv1.WatchResponse{removal("ams", 0)}, 5, []string{"iad/i"}},
		"another removal":         {[]*routerv1.WatchResponse{removal("ams", 3)}, 5, []string{"iad/i"}},
		"the same removal":        {[]*routerv1.WatchResponse{removal("ams", 5)}, 5, both},
		"rebuilt global nodes":    {[]*routerv1.WatchResponse{removal("ams", 5)}, 0, both},
		"a file without a number": {nil, 5, both},
	} {
		t.Run(name, func(t *testing.T) {
			c := served()
			c.feed(test.saved...)
			back := &catalog{Core: core.New("")}
			if _, err := back.Load(c.Append(nil, "test", now), "test", now); err != nil {
				t.Fatal(err)
			}
			back.Connected()
			back.feed(removal("ams", test.told))
			if diff := cmp.Diff(test.want, back.ids()); diff != "" {
				t.Errorf("endpoints (-want +got):\n%s", diff)
			}
			if back.NeedsRestart() {
				t.Error("it asks for new streams, although the router assumes nothing")
			}
		})
	}
}

func TestARemovalEndsAStreamThatHasListedForgottenMachines(t *testing.T) {
	c := served()
	c.feed(removal("ams", 0))
	c.Lost(now)
	c.Connected()
	c.feed(in("ams", &routerv1.RegionReset{}), in("ams", machine("a", "10.0.0.1")), removal("ams", 5))
	if !c.NeedsRestart() {
		t.Error("the router would not list the region anew")
	}
}

func TestARemovedHomeKeepsOnlyWhatAReadyNodeLists(t *testing.T) {
	h := warmHomed(t)
	h.router(removal("iad", 0))
	h.loseRouter()
	h.connect()
	h.router(removal("iad", 3))
	h.want("1")

	h.node(core.NodeEvent{Kind: core.NodeLost})
	h.router(removal("iad", 5))
	h.want("9")
	h.pass(time.Minute)
	h.want("9")

	h.watchNode(true, "1")
	h.pass(2 * time.Second)
	h.want("1")
}

// The router can see the region's return before it has sent the number of its removal.
func TestARemovalEndsSavedMachinesOfARegionThatOnlyCountsAsLive(t *testing.T) {
	c := served()
	c.feed(removal("ams", 0))
	c.Lost(now)
	c.Connected()
	c.feed(in("ams", &routerv1.RegionReset{}), in("ams", live), removal("ams", 5))
	if diff := cmp.Diff([]string{"iad/i"}, c.ids()); diff != "" {
		t.Errorf("endpoints (-want +got):\n%s", diff)
	}
}

func TestARemovalLeavesTheMachinesThatALiveRegionHasListed(t *testing.T) {
	c := served()
	c.feed(removal("ams", 0), removal("ams", 5))
	if diff := cmp.Diff([]string{"ams/a", "iad/i"}, c.ids()); diff != "" {
		t.Errorf("endpoints (-want +got):\n%s", diff)
	}
}
