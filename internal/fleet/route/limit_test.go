package route_test

import (
	"testing"

	"github.com/firebreak-dev/firebreak/internal/fleet/route"
)

func TestALowerLimitRefusesOnlyNewRoutesOfAForeignRegion(t *testing.T) {
	e := newEdge(t)
	served := manyClaims(3)
	e.see(served...)
	e.MaxForeign = 2 // as after an upgrade
	e.see(append(served, "fra late a.x", "ord near b.x", "iad web c.x", "iad web d.x", "iad web e.x")...)
	e.want("h0.x app0", "h1.x app1", "h2.x app2", "a.x 404", "b.x near", "c.x web", "d.x web", "e.x web")
	e.wantAlarms("late too-many ")
	e.MaxForeign = 4 // as the alarm advises
	e.wait(0)
	e.want("a.x late")
	e.wantAlarms()
}

func TestAnAcceptedClaimPassesTheLowerLimit(t *testing.T) {
	e := newEdge(t)
	e.MaxForeign = 2
	e.see(append(manyClaims(2), "fra shop shop.x")...)
	e.want("shop.x 404")
	e.decide("shop.x", "shop", "")
	e.want("shop.x shop")
	e.wantAlarms()
}

func TestNoRegionIsForeignToAnEdgeWithoutAHome(t *testing.T) {
	e := newEdge(t)
	e.Home = ""
	e.MaxForeign = 2
	e.see(manyClaims(3)...)
	e.want("h0.x app0", "h1.x app1", "h2.x app2")
}

func TestARouteThatChangesItsRegionIsNotNew(t *testing.T) {
	e := newEdge(t)
	e.MaxForeign = 2
	full := manyClaims(2)
	e.see(append(full, "ord web a.x")...)
	e.see(append(full, "fra web a.x")...)
	e.want("a.x web")
}

func TestTheOldestVacantRouteOfTheFullRegionMakesRoom(t *testing.T) {
	e := newEdge(t)
	e.MaxForeign = 3
	e.see("iad web home.x", "fra shop shop.x", "fra z z.x", "fra a a.x")
	e.decide("shop.x", "shop", "")
	e.see("fra z z.x", "fra a a.x")
	e.see("fra a a.x")
	e.see()
	e.Starting = true
	e.see("fra first 1.x")
	e.want("1.x 404", "z.x 503")
	e.Starting = false
	e.wait(0)
	e.want("1.x first", "z.x 404", "a.x 503")
	e.see("fra first 1.x", "fra second 2.x", "fra third 3.x")
	e.want("2.x second", "3.x 404", "a.x 404", "shop.x 503", "home.x 503")
	e.wantAlarms("third too-many ")
}

func TestAFullHomeOfEndedAppsTakesAsManyNewOnes(t *testing.T) {
	e := newEdge(t)
	e.Home = "fra"
	ended := manyClaims(2 * route.MaxOfRegion)
	e.see(ended[:route.MaxOfRegion]...)
	e.see(ended[route.MaxOfRegion:]...)
	e.want("h0.x 404", "h10000.x app10000", "h19999.x app19999")
	if got := len(e.table.All()); got != route.MaxOfRegion {
		t.Errorf("%d routes", got)
	}
}
