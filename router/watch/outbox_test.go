package watch_test

import (
	"fmt"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	"github.com/firebreak-dev/firebreak/router/watch"
)

func TestASubscriberTwoDeploysBehindGetsTheNewestMachineFirst(t *testing.T) {
	stopping := machine(1, "a", 1)
	stopping.GetMachine().State = regionv1.MachineState_MACHINE_STATE_STOPPING
	stopping.GetMachine().Routable = false
	for name, withdrawal := range map[string]*regionv1.WatchResponse{"ended": gone(1, "a", true), "stopping": stopping} {
		t.Run(name, func(t *testing.T) {
			r := newRegion()
			r.Connected()
			r.Add(1, "web", at(0))
			feed(t, r, ready, begin(1), machine(1, "a", 1), synced(1))
			r.Drain(nil, 1, all, at(0))

			feed(t, r, machine(1, "b", 1), withdrawal, machine(1, "c", 1), gone(1, "b", true))
			events, _ := r.Drain(nil, 1, all, at(0))
			if len(events) != 3 || events[0].Key.ID != "c" {
				t.Errorf("want three events, the first of machine c; got %+v", events)
			}
		})
	}
}

func TestAListDoesNotWaitBehindAppsThatHaveNoneYet(t *testing.T) {
	r := newRegion()
	r.Connected()
	for i := range 1000 {
		r.Add(1, fleet.App(fmt.Sprint("app-", i)), at(0))
	}
	r.Add(1, "web", at(0))
	feed(t, r, ready, begin(1001), machine(1001, "a", 1), synced(1001))
	events, _ := r.Drain(nil, 1, 4, at(0))
	if len(events) != 4 || events[0].Kind != watch.Reset || events[1].Key.ID != "a" || events[3].Kind != watch.Synced {
		t.Errorf("the first events are %+v", events)
	}
	if events, more := r.Drain(nil, 1, all, at(0)); len(events) != 2*1000 || more {
		t.Errorf("%d further events, want a reset and a status of each other app", len(events))
	}
}
