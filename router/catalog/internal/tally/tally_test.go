package tally

import (
	"cmp"
	"context"
	"fmt"
	"net/netip"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	gocmp "github.com/google/go-cmp/cmp"

	"github.com/firebreak-dev/firebreak/internal/fleet/endpoint"
)

// web is a catalog with only that app.
type web struct {
	mu       sync.Mutex
	machines []endpoint.Endpoint
}

func (w *web) candidates(app string) ([]endpoint.Endpoint, bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.machines, app == "web"
}

func (w *web) set(machines ...endpoint.Endpoint) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.machines = machines
}

func at(port int) netip.AddrPort {
	return netip.AddrPortFrom(netip.MustParseAddr("192.0.2.1"), uint16(port))
}

func machineAt(port int, id, region, release string, hosts ...string) endpoint.Endpoint {
	e := endpoint.Endpoint{
		Region: region, Worker: "w1", Machine: id, Release: release, Weight: 1,
		Addresses: []string{"192.0.2.1"}, Services: []endpoint.Service{{Port: uint32(port)}},
	}
	if len(hosts) > 0 {
		e.HostNames = &endpoint.HostNames{Own: hosts}
	}
	return e
}

func wantTotals(t *testing.T, tally *Tally, want ...Total) {
	t.Helper()
	got := tally.Totals()
	slices.SortFunc(got, func(a, b Total) int { return cmp.Compare(a.Region+a.Release, b.Region+b.Release) })
	if diff := gocmp.Diff(want, got); diff != "" {
		t.Errorf("totals (-want +got):\n%s", diff)
	}
}

func TestCountsStayWithTheMachineThatHadTheAddress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var app web
		tally := New(app.candidates)
		ctx, stop := context.WithCancel(t.Context())
		defer stop()
		go func() { _ = tally.Run(ctx) }()

		app.set(machineAt(1, "a", "iad", "v1"))
		tally.Add("web", at(1), Counts{Requests: 3, Errors: 1})
		tally.Add("web", netip.AddrPort{}, Counts{Requests: 2, Errors: 2})
		tally.Add("invented", at(1), Counts{Requests: 9, Errors: 9})
		time.Sleep(2 * assignAfter)
		app.set()
		tally.Add("web", at(1), Counts{Requests: 1, Errors: 0}) // a long request ends after the drain
		time.Sleep(2 * assignAfter)
		app.set(machineAt(1, "b", "iad", "v2"))
		tally.Add("web", at(1), Counts{Requests: 5, Errors: 5})
		wantTotals(t, tally, Total{"web", "", "", Counts{Requests: 2, Errors: 2}}, Total{"web", "iad", "v1", Counts{Requests: 4, Errors: 1}}, Total{"web", "iad", "v2", Counts{Requests: 5, Errors: 5}})

		time.Sleep(forgetAfter / 2)
		tally.Add("web", at(1), Counts{Requests: 1, Errors: 0})
		time.Sleep(forgetAfter/2 + sweepEvery)
		wantTotals(t, tally, Total{"web", "iad", "v2", Counts{Requests: 6, Errors: 5}})
		time.Sleep(forgetAfter)
		wantTotals(t, tally)
	})
}

func TestAGroupIsComparedWithTheMachinesOfItsRegionAndHosts(t *testing.T) {
	var app web
	tally := New(app.candidates)
	group := Group{App: "web", Region: "iad", Worker: "w1", Machines: []string{"new"}}
	others := []endpoint.Endpoint{
		machineAt(2, "old", "iad", "v1", "shop.example"), machineAt(4, "unlabelled", "iad", "v1"),
		machineAt(8, "preview", "iad", "v3", "pr1.example"), machineAt(16, "new", "fra", "v1", "shop.example"),
	}
	app.set(others...)
	if got := tally.Compare(group); got != (Comparison{}) {
		t.Errorf("before the machine has started: %+v", got)
	}
	app.set(append(others, machineAt(1, "new", "iad", "v2", "shop.example", "www.example"))...)
	for _, port := range []int{1, 2, 4, 8, 16} {
		tally.Add("web", at(port), Counts{Requests: uint64(port), Errors: 1})
	}
	got := tally.Compare(group)
	if want := (Comparison{Series: got.Series, Own: Counts{Requests: 1, Errors: 1}, Peers: Counts{Requests: 6, Errors: 2}, Weight: 1.0 / 3}); got != want || got.Series == 0 {
		t.Errorf("got %+v, want %+v", got, want)
	}
	limited := machineAt(1, "new", "iad", "v2")
	limited.MaxShare = 5
	app.set(limited, machineAt(2, "other", "iad", "v1"))
	if got := tally.Compare(group).Weight; got != 0.05 {
		t.Errorf("the weight with a share of 5 %% is %v", got)
	}
	tally.Add("web", at(2), Counts{Requests: 50, Errors: 0})
	if tally.Compare(group).Series == got.Series {
		t.Error("the series goes on although a peer's counts were dropped")
	}
}

func TestCountsAreBounded(t *testing.T) {
	var app web
	for i := range 1000 {
		app.machines = append(app.machines, machineAt(1+i, fmt.Sprint(i), "fra", fmt.Sprint("v", i)))
	}
	app.machines = append(app.machines, machineAt(2000, "a", "iad", "good"))
	tally := New(app.candidates)
	for i := range 2000 {
		tally.Add("web", at(1+i), Counts{Requests: 1, Errors: 0})
	}
	totals := tally.Totals()
	if len(totals) > maxReleases+3 || !slices.Contains(totals, Total{"web", "iad", "good", Counts{Requests: 1, Errors: 0}}) {
		t.Errorf("one region's releases have taken %d totals, or another region's: %v", len(totals), totals)
	}
	for i := range 2 * maxPending {
		tally.Add("web", netip.AddrPortFrom(netip.AddrFrom4([4]byte{10, 0, 0, byte(i >> 16)}), uint16(i)), Counts{Requests: 1, Errors: 0})
	}
	if len(tally.pending) != maxPending {
		t.Errorf("%d addresses wait, want %d", len(tally.pending), maxPending)
	}
}

func BenchmarkAdd(b *testing.B) {
	app := web{machines: []endpoint.Endpoint{machineAt(1, "a", "iad", "v1")}}
	tally := New(app.candidates)
	address := at(1)
	b.ReportAllocs()
	for b.Loop() {
		tally.Add("web", address, Counts{Requests: 1, Errors: 0})
	}
}
