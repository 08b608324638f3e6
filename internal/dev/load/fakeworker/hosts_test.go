package fakeworker_test

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/netip"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/firebreak-dev/firebreak/internal/dev/devfleet"
	"github.com/firebreak-dev/firebreak/internal/dev/load/fakeworker"
	"github.com/firebreak-dev/firebreak/internal/dev/verify/judge"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/router/catalog"
)

var (
	iad1 = devfleet.Place{Region: "iad", Worker: "iad-1"}
	ams1 = devfleet.Place{Region: "ams", Worker: "ams-1"}
)

// serve runs hosts, which end with the test.
func serve(t *testing.T) *fakeworker.Hosts {
	t.Helper()
	h, err := fakeworker.OpenHosts(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan error, 1)
	go func() { done <- h.Run(ctx) }()
	t.Cleanup(func() {
		cancel()
		if err := <-done; err != nil {
			t.Error(err)
		}
	})
	return h
}

type answer struct {
	Region, Worker, Machine, App, Refused string
	StoppedMs                             int64 `json:"stopped_ms"`
}

func ask(t *testing.T, at netip.AddrPort, app string) (*http.Response, answer) {
	t.Helper()
	req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+at.String()+"/x", nil)
	if err != nil {
		t.Fatal(err)
	}
	if app != "" {
		req.Header.Set(judge.AppHeader, app)
	}
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	var a answer
	if err := json.NewDecoder(resp.Body).Decode(&a); err != nil {
		t.Fatal(err)
	}
	return resp, a
}

func TestEachAddressAnswersForItsMachineWhileThatRuns(t *testing.T) {
	h := serve(t)
	web := h.Start(devfleet.Machine{Place: iad1, ID: "m1", App: "web"})
	twin := h.Start(devfleet.Machine{Place: ams1, ID: "m1", App: "web"})
	ended := h.Start(devfleet.Machine{Place: iad1, ID: "m3", App: "web"})
	h.Stop(iad1, "m3")
	for _, c := range []struct {
		name   string
		at     netip.AddrPort
		app    string
		status int
		header string
	}{
		{"with its app", web, "web", 200, "iad/iad-1/m1"},
		{"as any proxy asks", web, "", 200, "iad/iad-1/m1"},
		{"its copy elsewhere", twin, "web", 200, "ams/ams-1/m1"},
		{"stopped", ended, "web", judge.StatusStopped, "iad/iad-1/m3"},
		{"of another app now", web, "old", judge.StatusStopped, "iad/iad-1/m1"},
		{"an address that no machine has", netip.AddrPortFrom(netip.MustParseAddr("127.0.0.1"), web.Port()), "", fakeworker.StatusUnknown, ""},
	} {
		resp, a := ask(t, c.at, c.app)
		got := resp.Header.Get(judge.MachineHeader)
		if resp.StatusCode != c.status || got != c.header || (a.Refused == "") != (c.status == 200) || got != "" && got != a.Region+"/"+a.Worker+"/"+a.Machine {
			t.Errorf("%s: status %d of %q, %+v", c.name, resp.StatusCode, got, a)
		}
	}
}

func TestAStoppedMachineDrainsForOrdinaryProxiesOnly(t *testing.T) {
	h := serve(t)
	at := h.Start(devfleet.Machine{Place: iad1, ID: "m1", App: "web"})
	h.Stop(iad1, "m1")
	h.Drain(time.Hour)
	for app, want := range map[string]int{"": http.StatusOK, "web": judge.StatusStopped} {
		if resp, _ := ask(t, at, app); resp.StatusCode != want {
			t.Errorf("asked for app %q: status %d, want %d", app, resp.StatusCode, want)
		}
	}
	h.Drain(time.Nanosecond)
	if resp, err := http.Get("http://" + at.String()); err == nil {
		resp.Body.Close()
		t.Errorf("status %d after the drain", resp.StatusCode)
	}
}

func TestARefusalSaysSinceWhenAndAMachineThatComesBackKeepsItsAddress(t *testing.T) {
	h := serve(t)
	before, m := time.Now(), devfleet.Machine{Place: iad1, ID: "m1", App: "web"}
	first := h.Start(m)
	h.Stop(iad1, "m1")
	h.Stop(iad1, "m1")   // a second time: as it was
	h.Stop(iad1, "none") // no such machine
	h.Told(iad1, "m1", "none")
	resp, _ := ask(t, first, "")
	var nanos int64
	if _, err := fmt.Sscan(resp.Header.Get(fakeworker.StoppedHeader), &nanos); err != nil {
		t.Fatal(err)
	}
	if at := time.Unix(0, nanos); at.Before(before) || at.After(time.Now()) {
		t.Errorf("it says that it stopped at %v", at)
	}
	if again := h.Start(m); again != first {
		t.Errorf("first at %v, then at %v", first, again)
	}
	if resp, _ := ask(t, first, ""); resp.StatusCode != 200 {
		t.Errorf("after its return: %d", resp.StatusCode)
	}
}

func TestOnlyAppsThatServeAreListed(t *testing.T) {
	h := serve(t)
	long := time.Now()
	h.Start(devfleet.Machine{Place: iad1, ID: "m1", App: "web"})
	h.Start(devfleet.Machine{Place: iad1, ID: "m2", App: "failing"})
	h.SetFailing(iad1, "m2", true)
	h.Start(devfleet.Machine{Place: iad1, ID: "m3", App: "over"})
	h.Stop(iad1, "m3")
	h.Start(devfleet.Machine{Place: ams1, ID: "m1", App: "api"})
	at := func(when time.Time) func(fleet.Region) time.Time {
		return func(fleet.Region) time.Time { return when }
	}
	shows := func(what string, since func(fleet.Region) time.Time, want map[fleet.App][]fleet.Region) {
		t.Helper()
		if diff := cmp.Diff(want, h.Serving(since), cmpopts.EquateEmpty()); diff != "" {
			t.Errorf("%s (-want +got):\n%s", what, diff)
		}
	}
	shows("no node knows", at(time.Now()), nil)
	h.Told(iad1)
	shows("the node of one knows", at(time.Now()), map[fleet.App][]fleet.Region{"web": {"iad"}})
	h.Told(ams1)
	both := map[fleet.App][]fleet.Region{"api": {"ams"}, "web": {"iad"}}
	shows("now", at(time.Now()), both)
	shows("since before their start", at(long), nil)
	shows("by region", func(r fleet.Region) time.Time {
		if r == "ams" {
			return long
		}
		return time.Now()
	}, map[fleet.App][]fleet.Region{"web": {"iad"}})
	h.SetFailing(iad1, "m2", false)
	shows("recovered, and its node does not know", at(time.Now()), both)
	h.Told(iad1, "m2")
	both["failing"] = []fleet.Region{"iad"}
	shows("recovered", at(time.Now()), both)
	h.SetLost(ams1, true)
	delete(both, "api")
	shows("a host is gone", at(time.Now()), both)
}

func TestAddressesAreDistinctAndOfTheMachinesNet(t *testing.T) {
	h := serve(t)
	seen := map[netip.Addr]bool{fakeworker.Net.Addr(): true}
	for i := range 70_000 { // more than two bytes count
		addr := h.Start(devfleet.Machine{Place: iad1, ID: fleet.MachineID(fmt.Sprint(i))}).Addr()
		if seen[addr] || !fakeworker.Net.Contains(addr) {
			t.Fatalf("%v comes again or is outside", addr)
		}
		seen[addr] = true
	}
}

func TestJudgeFindsTheOldestStartOrStopThatACatalogLacks(t *testing.T) {
	h, err := fakeworker.OpenHosts(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	defer h.Close()
	synctest.Test(t, func(t *testing.T) {
		at := devfleet.Place{Region: "iad", Worker: "w1"}
		for _, id := range []fleet.MachineID{"runs", "stops", "ending"} {
			h.Start(devfleet.Machine{Place: at, ID: id, App: "web"})
		}
		h.Start(devfleet.Machine{Place: at, ID: "other", App: "api"})
		h.SetFailing(at, "ending", true)
		h.Told(at)
		time.Sleep(3 * time.Second)
		h.Stop(at, "stops")
		h.Told(at)
		h.Start(devfleet.Machine{Place: at, ID: "untold", App: "web"})
		time.Sleep(2 * time.Second)
		for shown, want := range map[string]devfleet.Lag{
			"runs":               {Live: 1},
			"runs ending untold": {Live: 1},
			"":                   {Live: 1, Missing: 1, Age: 5 * time.Second},
			"runs stops":         {Live: 1, Deleted: 1, Returned: 1, Age: 2 * time.Second},
		} {
			var endpoints []catalog.Endpoint
			for id := range strings.FieldsSeq(shown) {
				endpoints = append(endpoints, catalog.Endpoint{Region: "iad", Worker: "w1", Machine: id, App: "web"})
			}
			if got := h.Judge("web", endpoints, time.Now()); got != want {
				t.Errorf("a catalog with %q: %+v, want %+v", shown, got, want)
			}
		}
	})
}
