package directorycopy

import (
	"strconv"

	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/fleet/endpoint/order"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
	"github.com/firebreak-dev/firebreak/router/directory"
)

// LatestOrder returns the highest version of an order that this router or one of its edges has.
func (c *Copy) LatestOrder(edges []*routerv1.EdgeReport) (version int64) {
	later := laterOrders(edges)
	c.each(func(r *directory.Region) {
		own, _ := r.Orders(c.cfg.Now())
		version = max(version, own.Latest(), later[string(r.Name())].Latest())
	})
	return version
}

// OrderAlarms returns an alarm for each order that this router or one of its edges keeps, while this
// router or its global node has an earlier one that says the opposite.
func (c *Copy) OrderAlarms(edges []*routerv1.EdgeReport) (alarms alarm.Findings) {
	later := laterOrders(edges)
	c.each(func(r *directory.Region) {
		region := string(r.Name())
		own, offered := r.Orders(c.cfg.Now())
		latest := later[region].Merge(own)
		if o := latest.Drain; o.Overrules(own.Drain) || o.Overrules(offered.Drain) {
			verb := "undrain"
			if o.On {
				verb = "drain"
			}
			alarms.Raise(alarm.DrainOrderLost, alarm.Args{"region": region, "verb": verb})
		}
		if o := latest.HomeOnly; o.Overrules(own.HomeOnly) || o.Overrules(offered.HomeOnly) {
			alarms.Raise(alarm.SettingLost, alarm.Args{"region": region, "value": strconv.FormatBool(o.On)})
		}
	})
	return alarms
}

// laterOrders returns the latest of the orders that edges report, by region.
func laterOrders(edges []*routerv1.EdgeReport) map[string]order.Region {
	later := map[string]order.Region{}
	for _, edge := range edges {
		for _, info := range edge.GetLaterOrders() {
			later[info.GetRegion()] = later[info.GetRegion()].Merge(order.Of(info))
		}
	}
	return later
}
