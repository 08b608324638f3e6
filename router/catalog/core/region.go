package core

import (
	"cmp"
	"encoding/binary"
	"maps"
	"slices"

	"github.com/firebreak-dev/firebreak/internal/fleet/endpoint"
	"github.com/firebreak-dev/firebreak/internal/fleet/endpoint/order"
	"github.com/firebreak-dev/firebreak/internal/host/varint"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
)

// regionSettings has the locality of each region, and the latest orders about it.
type regionSettings struct {
	localities map[string]string
	orders     map[string]order.Region
	ahead      []string // the regions for which the last list had an earlier order than the one here
	version    uint32   // rises when a locality, an order or Core.homeAddresses.shared changes
}

func newRegionSettings() regionSettings {
	return regionSettings{localities: map[string]string{}, orders: map[string]order.Region{}}
}

func (s *regionSettings) locality(region string) string { return s.localities[region] }
func (s *regionSettings) isDrained(region string) bool  { return s.orders[region].Drain.On }
func (s *regionSettings) isHomeOnly(region string) bool { return s.orders[region].HomeOnly.On }

// merge applies a router's list, and reports whether a setting has changed. A region that the list
// lacks keeps its settings: a router that starts lists only some regions.
func (s *regionSettings) merge(list []*routerv1.RegionInfo) (changed bool) {
	s.ahead = nil
	for _, info := range list {
		region := info.GetRegion()
		orders := order.Of(info)
		if info.GetOrderVersions() != nil { // orders without versions cannot be compared, so they apply
			orders = s.orders[region].Merge(orders)
		}
		if orders != order.Of(info) {
			s.ahead = append(s.ahead, region)
		}
		changed = changed || orders != s.orders[region] || info.GetLocality() != s.localities[region]
		s.orders[region] = orders
		s.localities[region] = info.GetLocality()
	}
	if changed {
		s.version++
	}
	return changed
}

// describe tells the router of the orders that it lacks.
func (s *regionSettings) describe(report *routerv1.EdgeReport) {
	for _, region := range s.ahead {
		report.LaterOrders = append(report.LaterOrders, s.orders[region].Info(region))
	}
}

// appendOrders appends the last part of the last-good file.
func (s *regionSettings) appendOrders(b []byte) []byte {
	regions := slices.AppendSeq(make([]string, 0, len(s.orders)), maps.Keys(s.orders))
	slices.Sort(regions)
	for _, region := range regions {
		b = varint.AppendString(b, region)
		b = appendOrder(b, s.orders[region].Drain)
		b = appendOrder(b, s.orders[region].HomeOnly)
	}
	return b
}

// ordersSize returns an upper bound of the bytes that appendOrders appends.
func (s *regionSettings) ordersSize() int { return 128 * len(s.orders) }

// readOrders reads what appendOrders has written, up to the end of d.
func (s *regionSettings) readOrders(d *varint.Reader) {
	for d.Err == nil && len(d.Rest) > 0 {
		region := d.String()
		s.orders[region] = order.Region{Drain: readOrder(d), HomeOnly: readOrder(d)}
	}
}

func appendOrder(b []byte, o order.Order) []byte {
	b = binary.AppendVarint(b, o.Version)
	if o.On {
		return append(b, 1)
	}
	return append(b, 0)
}

func readOrder(d *varint.Reader) order.Order {
	return order.Order{Version: d.Varint(), On: d.Uvarint() != 0}
}

// Regions applies a router's list of the regions' settings.
func (c *Core) Regions(list []*routerv1.RegionInfo) {
	place := c.place()
	wasAhead := len(c.regions.ahead) > 0
	if c.regions.merge(list) {
		c.changeAll()
	}
	if wasAhead || len(c.regions.ahead) > 0 || place.Locality != c.place().Locality {
		c.reportChanged = true
	}
}

// place returns Place with the home's addresses, and with its locality if it has one.
func (c *Core) place() endpoint.Place {
	p := c.Place
	p.HomeAddresses = c.homeAddresses.shared
	if p.Home != "" {
		p.Locality = cmp.Or(c.regions.locality(p.Home), p.Locality)
	}
	return p
}

func (c *Core) mayUse(region string) bool {
	return c.Place.MayUse(region, c.regions.isHomeOnly(region))
}
