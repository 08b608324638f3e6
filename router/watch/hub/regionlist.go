package hub

import (
	"slices"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/endpoint/order"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
)

// regionList is the state of a client's RegionList events.
type regionList struct {
	wanted bool
	sent   []regionSettings
}

// regionSettings are the properties of a region that decide which proxies use its machines.
type regionSettings struct {
	region   fleet.Region
	locality string
	orders   order.Region
}

// sendRegionList sends the settings of all regions, if the client wants them and they have changed.
// A router that has no directory yet sends nothing, so the client keeps what it knows. The
// machines of a removed region are dropped first, for every client.
func (c *Client) sendRegionList() {
	hasNewRemovals := c.followRemovals()
	if !c.regionList.wanted {
		return
	}
	var current []regionSettings
	for _, st := range c.appStatuses("") {
		current = append(current, regionSettings{st.Region, st.Locality, st.Orders()})
	}
	if slices.Equal(current, c.regionList.sent) && !hasNewRemovals {
		return
	}
	c.regionList.sent = current
	list := &routerv1.RegionList{Removals: c.removals}
	for _, s := range current {
		info := s.orders.Info(string(s.region))
		info.Locality = s.locality
		list.Regions = append(list.Regions, info)
	}
	c.session.Send(&routerv1.WatchResponse{Event: &routerv1.WatchResponse_RegionList{RegionList: list}})
}
