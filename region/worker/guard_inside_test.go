package worker

import (
	"errors"
	"maps"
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

// restarted returns the host of a new process, which finds the rows of h.
func restarted(h *host, sources ...Source) *host {
	next := newHost(sources)
	next.setRows(slices.Collect(maps.Values(h.rows)), true)
	return next
}

// settle gives the host a list and results of checks, and writes what it then wants.
func settle(h *host, list []Machine, results ...check.Status) {
	now := time.Unix(1e9, 0)
	h.sourceListed("test", list, 0)
	h.advance(now)
	for _, status := range results {
		h.entries["a"].checked(check.Result{Status: status, Summary: "x"}, now)
	}
	for _, e := range h.toPublish(now) {
		h.published(e, now)
	}
	h.withdrawn(h.toWithdraw())
}

func TestMachineGetsItsTrafficBackAfterARestartOfTheDaemon(t *testing.T) {
	source := Source{Name: "test"}
	a := Machine{ID: "a", App: "web", Addresses: []string{"192.0.2.1"}, Services: []Service{{Port: 80}}}
	a.Check.Kind = check.TCP
	h := restarted(&host{}, source)
	settle(h, []Machine{a}, check.Passing)
	stops := a
	stops.State = Stopping
	settle(h, []Machine{stops})
	h = restarted(h, source)
	if settle(h, []Machine{a}); h.rows["a"].GetState() != starting || h.entries["a"].lastResult().Status != 0 {
		t.Errorf("it no longer stops, has not been checked since, and is %v", h.rows["a"])
	}
	settle(h, []Machine{a}, check.Passing)

	h = restarted(h, source)
	settle(h, nil, check.Failing)
	h = restarted(h, source)
	if settle(h, nil, check.Passing); h.rows["a"] == nil || h.rows["a"].Health == failing {
		t.Errorf("it is missing, its port is open again, and it is %v", h.rows["a"])
	}
}

func TestMachinesStayWhenTheHostsAddressIsUnknown(t *testing.T) {
	source, list := Source{Name: "test", Local: true}, []Machine{{ID: "a", App: "web"}}
	h := restarted(&host{}, source)
	h.setPlace(place{address: "192.0.2.1"})
	settle(h, list)
	h = restarted(h, source)
	if settle(h, list); len(h.rows) != 1 || len(h.problems()) != 1 {
		t.Errorf("rows %v, problems %v", h.rows, h.problems())
	}
}

func TestPortIsCheckedWhileASourceCannotDescribeItsMachine(t *testing.T) {
	source := Source{Name: "test"}
	h := restarted(&host{}, source)
	settle(h, []Machine{{ID: "a", App: "web", Addresses: []string{"192.0.2.1"}, Services: []Service{{Port: 80}}}})
	h = restarted(h, source)
	settle(h, []Machine{{ID: "a", Err: errors.New("line 2"), Keep: true}}, check.Failing)
	if target := h.entries["a"].probe.target.String(); target != "192.0.2.1:80" || h.rows["a"].GetHealth() != failing {
		t.Errorf("it checks %s, and has %v", target, h.rows["a"])
	}
}

func TestCommandGetsThePortOfAUDPService(t *testing.T) {
	h := restarted(&host{}, Source{Name: "test"})
	settle(h, []Machine{{
		ID: "a", App: "dns", Addresses: []string{"192.0.2.1"}, Services: []Service{{Name: "dns", Port: 53, Protocol: "udp"}},
		Check: check.Check{Kind: check.Command, Command: "true", Service: "dns"},
	}})
	if target := h.entries["a"].probe.target.String(); target != "192.0.2.1:53" {
		t.Errorf("it checks %s", target)
	}
}
