package watch_test

import (
	"testing"

	"github.com/firebreak-dev/firebreak/internal/fleet/claim"
	"github.com/firebreak-dev/firebreak/internal/lab/memstore"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	"github.com/firebreak-dev/firebreak/region/table"
)

func TestTheListOfRoutedAppsChangesOnlyWithTheFirstAndLastRoute(t *testing.T) {
	routed := func(id, app string) table.Machine {
		m := mach(id, app)
		m.Metadata = `{"firebreak":{"routes":["example.com"]}}`
		return m
	}
	n := start(t, &memstore.Disk{})
	n.put(routed("m1", "shop"), mach("m2", "db"))
	list := &regionv1.WatchInterest_RoutedApps{RoutedApps: true}
	c := n.watch(&regionv1.WatchInterest{Id: 1, What: list})
	next := func() *regionv1.WatchResponse {
		for {
			if ev := c.next(); ev.GetStatus() == nil {
				return ev
			}
		}
	}
	want(t, next().GetRoutedApps().GetAdded(), "shop")
	c.until(synced)

	n.put(routed("m3", "shop"), mach("m1", "shop"))
	n.put(routed("m2", "db"))
	want(t, next().GetRoutedApps().GetAdded(), "db")

	ended := routed("m3", "shop")
	ended.State = claim.Ended
	ended.Why = claim.Withdrawn
	n.put(ended, routed("m4", "blog"))
	want(t, next().GetRoutedApps().GetRemoved(), "shop")
	want(t, next().GetRoutedApps().GetAdded(), "blog")

	c.add(&regionv1.WatchInterest{Id: 2, What: list})
	if ev := next(); ev.GetRefused() == nil {
		t.Errorf("a second interest got %v", ev)
	}
	c.say(&regionv1.WatchRequest{Part: &regionv1.WatchRequest_Remove{Remove: 1}})
	c.add(&regionv1.WatchInterest{Id: 2, What: list})
	want(t, next().GetRoutedApps().GetAdded(), "blog", "db")
}
