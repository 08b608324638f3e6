package catalog

import (
	"fmt"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet/app/requestcount"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
	"github.com/firebreak-dev/firebreak/router/catalog/internal/tally"
)

func TestCountsCoverTheLastMinuteAndThenEnd(t *testing.T) {
	recent := recentCounts{home: "iad"}
	now := time.Unix(1_800_000_000, 0)
	after := func(d time.Duration, requests, errors uint64, want string) {
		t.Helper()
		now = now.Add(d)
		recent.advance([]tally.Total{{App: "shop", Counts: tally.Counts{Requests: requests, Errors: errors}}}, now)
		got := ""
		for _, c := range recent.proto() {
			got += fmt.Sprintf("%s: %d/%d, lately %d/%d", c.GetRegion(), c.GetErrors(), c.GetRequests(), c.GetRecentErrors(), c.GetRecentRequests())
		}
		if got != want {
			t.Errorf("the catalog sends %q, want %q", got, want)
		}
	}
	after(0, 10, 4, "iad: 4/10, lately 4/10")
	after(10*time.Second, 15, 5, "iad: 5/15, lately 1/5")
	after(50*time.Second, 15, 5, "iad: 1/5, lately 0/0")
	after(10*time.Second, 15, 5, "")
	after(time.Hour, 2, 1, "iad: 1/2, lately 1/2") // the tally has forgotten the app meanwhile
}

func TestCountsThatWaitForARouterAreBounded(t *testing.T) {
	var totals []tally.Total
	for i := range 10_000 {
		totals = append(totals, tally.Total{App: fmt.Sprint("app-", i), Region: fmt.Sprint("r", i%20), Counts: tally.Counts{Requests: 1}})
	}
	var recent recentCounts
	recent.advance(totals, time.Unix(1_800_000_000, 0))
	r := requester{queue: []*routerv1.WatchRequest{{}}}
	r.replaceCounts(nil)
	r.replaceCounts(recent.proto())
	if len(r.queue) != 2 || len(r.queue[1].GetRequestCounts().GetCounts()) != requestcount.MaxSent {
		t.Errorf("%d messages wait, and the second has %d counts", len(r.queue), len(r.queue[1].GetRequestCounts().GetCounts()))
	}
}
