package catalog_test

import (
	"testing"

	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
	"github.com/firebreak-dev/firebreak/router/catalog"
)

func TestADrainOnTheStreamTakesEffect(t *testing.T) {
	e := newEdge(t)
	r := e.router("r1", machine("1"), live, synced(true))
	c, _ := start(t, catalog.Config{Routers: []string{r.addr}, TLS: e.tls()})
	for _, draining := range []bool{true, false} {
		r.say(regionList(&routerv1.RegionInfo{Region: "iad", Locality: "us", Draining: draining}))
		until(t, c, "the endpoint has its region's settings", func(v catalog.View) bool {
			return len(v.Endpoints) == 1 && v.Endpoints[0].Suspect == draining && v.Endpoints[0].Locality == "us"
		})
	}
}

func TestARegionThatAListLacksKeepsItsSettings(t *testing.T) {
	e := newEdge(t)
	r := e.router("r1",
		regionList(&routerv1.RegionInfo{Region: "iad", Draining: true}), regionList(&routerv1.RegionInfo{Region: "ams"}),
		machine("1"), live, synced(true))
	c, _ := start(t, catalog.Config{Routers: []string{r.addr}, TLS: e.tls()})
	v := until(t, c, "the endpoint arrives", func(v catalog.View) bool { return len(v.Endpoints) == 1 })
	if !v.Endpoints[0].Suspect {
		t.Error("the drain is forgotten")
	}
}

func regionList(regions ...*routerv1.RegionInfo) *routerv1.WatchResponse {
	return &routerv1.WatchResponse{Event: &routerv1.WatchResponse_RegionList{RegionList: &routerv1.RegionList{Regions: regions}}}
}
