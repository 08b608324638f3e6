package core_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/firebreak-dev/firebreak/internal/fleet/route"
	"github.com/firebreak-dev/firebreak/internal/fleet/trait"
	"github.com/firebreak-dev/firebreak/internal/testkit/inprocess/routertest"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	"github.com/firebreak-dev/firebreak/router/catalog/core"
)

func asleep(m *regionv1.Machine) {
	m.State = regionv1.MachineState_MACHINE_STATE_STOPPING
	m.Routable = false
	m.Metadata, _ = trait.Edit(m.Metadata, func(t *trait.Traits) { t.Asleep = true })
}

func noAddress(m *regionv1.Machine) { m.Addresses = nil }

func sleepers(app *core.App) string {
	var out []string
	for _, e := range app.Asleep {
		out = append(out, fmt.Sprint(e.Region, "/", e.Machine, e.Addresses))
	}
	return strings.Join(out, " ")
}

func TestSleepingMachinesAreListedInTheOrderInWhichToWakeThem(t *testing.T) {
	c := startedWithRoutes()
	c.feed(
		in("iad", machine("down", "10.0.0.1", asleep, routertest.Suspect)),
		in("ams", machine("loopback", "127.0.0.1", asleep)),
		in("iad", machine("near", "10.0.0.2", asleep)),
		in("iad", machine("drained", "10.0.0.3", traits(`"drained": true`), asleep)),
		in("iad", machine("expired", "10.0.0.4", asleep, func(m *regionv1.Machine) { m.Expired = true })),
		in("ams", machine("private", "10.0.0.5", traits(`"home_only": true`), asleep)),
	)
	if got, want := sleepers(c.app), "iad/near[10.0.0.2] ams/loopback[] iad/down[10.0.0.1]"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
	if len(c.app.Endpoints) > 0 || c.app.Complete || c.app.Idle != 5 {
		t.Errorf("%+v", c.app)
	}
}

func TestAnAppThatSleepsKeepsItsRouteAndItsLastGoodFile(t *testing.T) {
	c := startedWithRoutes()
	c.feed(labelled("iad", 1, "", traits(`"weight": 2, "tags": ["blue"], "routes": ["shop.x"]`), asleep, noAddress))
	c.wantPool(t, now, "shop.x", "http")
	c.wantPool(t, now.Add(2*route.KeepFor), "shop.x", "http")
	want := []core.Endpoint{{
		App: "web", Region: "iad", Worker: "w1", Machine: "m1", Distance: 1, Weight: 2, Tags: []string{"blue"},
		Services: []core.Service{{Name: "http", Port: 80}}, HostNames: &core.HostNames{Own: []string{"shop.x"}},
	}}
	if diff := cmp.Diff(want, c.app.Asleep); diff != "" {
		t.Error(diff)
	}
	restarted := keepingRoutes()
	if _, err := restarted.Load(c.Append(nil, "acme", now), "acme", now); err != nil {
		t.Fatal(err)
	}
	restarted.feed()
	if diff := cmp.Diff(want, restarted.app.Asleep); diff != "" {
		t.Errorf("after a restart: %s", diff)
	}
}

func TestAnUnchangedListOfSleepingMachinesKeepsItsSlice(t *testing.T) {
	c := startedWithRoutes()
	c.feed(labelled("iad", 1, "shop.x", asleep))
	before := c.app.Asleep
	c.feed(labelled("iad", 2, "shop.x"))
	if &c.app.Asleep[0] != &before[0] {
		t.Error("another machine's start has replaced the slice")
	}
	c.feed(labelled("iad", 1, "other.x", asleep))
	if got := c.app.Asleep[0].HostNames.Own[0]; got != "other.x" {
		t.Errorf("after a change, its host is %s", got)
	}
}

func TestAHomeThatSleepsOrWakesDoesNotSpill(t *testing.T) {
	started := func(m *regionv1.Machine) { m.State = regionv1.MachineState_MACHINE_STATE_STARTED }
	for _, stagingRuns := range []bool{false, true} {
		c := startedWithRoutes()
		c.feed(labelled("iad", 1, "shop.x"), labelled("ams", 2, "shop.x"))
		if stagingRuns {
			c.feed(labelled("iad", 3, "staging.x"))
		}
		want := func(pool, spill string) {
			t.Helper()
			c.wantPool(t, now, "shop.x", pool)
			if got := c.firstSpill(); got != spill {
				t.Errorf("staging runs: %v: the spill is %q, want %q", stagingRuns, got, spill)
			}
		}
		c.feed(labelled("iad", 1, "shop.x", asleep))
		want("http m2", "none")
		if !stagingRuns {
			c.feed(labelled("iad", 1, "shop.x", routertest.Starting))
			want("http m2", "none")
		}
		c.feed(labelled("iad", 1, "shop.x", started, routertest.Failing))
		want("http m2", "web 100 failing")
	}
}

// The list of sleeping machines outlasts a change of other machines, and their host names do not.
func TestAHostThatSleepsDoesNotSpillWhenAnotherMachineChanges(t *testing.T) {
	c := startedWithRoutes()
	c.feed(labelled("iad", 1, "shop.x", asleep), labelled("ams", 2, "shop.x"))
	for i := range 200 { // the app gets a ledger on the way
		c.feed(labelled("iad", 3+i, "staging.x"))
		if got := c.firstSpill(); got != "none" {
			t.Fatalf("with %d staging machines, the spill is %q", i+1, got)
		}
	}
	c.wantPool(t, now, "shop.x", "http m2")
}

func TestAMachineThatFallsAsleepAtHomeIsListedAtOnce(t *testing.T) {
	h := warmHomed(t)
	h.change(machine("1", "", asleep, noAddress))
	h.want("9 complete")
	if got := sleepers(h.apps["web"]); got != "iad/1[]" {
		t.Errorf("asleep: %s", got)
	}
}

func TestASpareThatSleptAllAlongHidesNoSpill(t *testing.T) {
	c := startedWithRoutes()
	c.feed(labelled("iad", 1, "shop.x"), labelled("ams", 2, "shop.x"), labelled("iad", 3, "shop.x", asleep))
	c.feed(in("iad", withdrawn(machine("m1", ""))))
	c.feed(labelled("ams", 4, "shop.x"))
	if got := c.firstSpill(); got != "web 100" {
		t.Errorf("after a withdrawal, the spill is %q", got)
	}
	c.feed(labelled("iad", 1, "shop.x"))
	c.feed(labelled("iad", 1, "shop.x", asleep, func(m *regionv1.Machine) { m.Metadata = "" })) // only stopping
	c.feed(labelled("iad", 1, "shop.x", asleep))
	if got := c.firstSpill(); got != "none" {
		t.Errorf("after it has stopped and then fallen asleep, the spill is %q", got)
	}
}

func TestASleepingMachineOfADeadHostHidesNoSpill(t *testing.T) {
	for _, stagingRuns := range []bool{false, true} {
		c := startedWithRoutes()
		c.feed(labelled("iad", 1, "shop.x"), labelled("ams", 2, "shop.x"))
		if stagingRuns {
			c.feed(labelled("iad", 3, "staging.x"))
		}
		c.feed(labelled("iad", 1, "shop.x", asleep, routertest.Suspect))
		if got := c.firstSpill(); got != "web 100" {
			t.Errorf("staging runs: %v: the spill is %q", stagingRuns, got)
		}
	}
}
