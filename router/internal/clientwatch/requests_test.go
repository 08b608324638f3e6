package clientwatch

import (
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/app/requestcount"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
)

var twoRegions = []fleet.Region{"ams", "iad"}

func shopInIAD(requests uint64) []*routerv1.RequestCount {
	return []*routerv1.RequestCount{{App: "shop", Region: "iad", Requests: requests}}
}

func TestABadEdgeChangesNothingThatAnotherRegionHasCounted(t *testing.T) {
	var s Server
	s.counts.set(&clientWatch{}, "iad", shopInIAD(3))
	s.counts.set(&clientWatch{}, "iad", shopInIAD(4))
	flood := append(shopInIAD(1<<60), &routerv1.RequestCount{App: "shop", Region: "mars", Requests: 1})
	for i := range 10_000 {
		flood = append(flood, &routerv1.RequestCount{App: fmt.Sprint("app-", i), Region: "iad", Requests: 100, Errors: 100})
	}
	s.counts.set(&clientWatch{}, "ams", flood)

	all := s.Requests(twoRegions)
	if len(all) != requestcount.MaxApps+2 {
		t.Errorf("the router has %d apps", len(all))
	}
	atHome := slices.DeleteFunc(all, func(a requestcount.App) bool { return a.Foreign })
	if len(atHome) != 1 || atHome[0].Counts != (requestcount.Counts{Requests: 7}) {
		t.Errorf("the edges of iad have counted %+v", atHome)
	}
}

func TestTheCountsOfASilentEdgeEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var s Server
		s.counts.set(&clientWatch{}, "iad", shopInIAD(3))
		time.Sleep(countsLast)
		s.counts.set(&clientWatch{}, "iad", shopInIAD(4))
		time.Sleep(time.Second)
		if all := s.Requests(twoRegions); len(all) != 1 || all[0].Requests != 4 {
			t.Errorf("the router has %+v", all)
		}
	})
}
