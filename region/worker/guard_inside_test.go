package worker

import (
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/region/worker/check"
)

func TestMissingMachineEndsOnceItsPortIsClosedOrTaken(t *testing.T) {
	now := time.Unix(1e9, 0)
	h := newHost([]Source{{Name: "test"}})
	h.setRows(nil, true)
	step := func(after time.Duration, wantEnded ...string) {
		t.Helper()
		now = now.Add(after)
		h.advance(now)
		for _, e := range h.toPublish(now) {
			h.published(e, now)
		}
		if got := h.toWithdraw(); !slices.Equal(got, wantEnded) {
			t.Fatalf("ended %v, want %v", got, wantEnded)
		}
		h.withdrawn(wantEnded)
	}
	machine := func(id string, port int, state State) Machine {
		return Machine{ID: id, App: "web", Addresses: []string{"192.0.2.1"}, Services: []Service{{Port: port}}, State: state}
	}
	h.sourceListed("test", []Machine{
		machine("closed", 1, Running), machine("back", 2, Running), machine("taken", 3, Running), machine("stops", 4, Stopping),
	}, 0)
	step(0)
	h.sourceFailed("test", errors.New("it restarts"))
	h.sourceListed("test", nil, 0)
	step(time.Minute, "stops")

	h.entries["closed"].checked(check.Result{Status: check.Failing, Summary: "connection refused"}, now)
	h.entries["back"].checked(check.Result{Status: check.Failing, Summary: "connection refused"}, now)
	step(missingFor - time.Second)
	h.entries["back"].checked(check.Result{Status: check.Passing}, now)
	step(time.Second, "closed")
	if h.rows["back"].GetHealth() != 0 {
		t.Errorf("a port that is open again: %v", h.rows["back"])
	}
	h.sourceListed("test", []Machine{machine("new", 3, Running)}, 0)
	step(time.Hour, "taken")
}
