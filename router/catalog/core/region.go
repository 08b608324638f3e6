package core

import (
	"cmp"
	"maps"

	"github.com/firebreak-dev/firebreak/internal/fleet/endpoint"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
)

// Localities sets the locality of each region.
func (c *Core) Localities(m map[string]string) {
	if maps.Equal(c.localities, m) {
		return
	}
	c.reportChanged = c.reportChanged || c.localities[c.Place.Home] != m[c.Place.Home]
	c.localities = maps.Clone(m)
	c.regionsVersion++
	c.changeAll()
}

// Regions sets the locality of each region, and which are drained or only for their own proxies.
// A region that the list lacks keeps its settings: a router that starts lists only some regions.
func (c *Core) Regions(list []*routerv1.RegionInfo) {
	localities := map[string]string{}
	drained := map[string]bool{}
	homeOnly := map[string]bool{}
	maps.Copy(localities, c.localities)
	maps.Copy(drained, c.drained)
	maps.Copy(homeOnly, c.homeOnly)
	for _, r := range list {
		delete(drained, r.GetRegion())
		delete(homeOnly, r.GetRegion())
		localities[r.GetRegion()] = r.GetLocality()
		if r.GetDraining() {
			drained[r.GetRegion()] = true
		}
		if r.GetHomeOnly() {
			homeOnly[r.GetRegion()] = true
		}
	}
	c.Localities(localities)
	if !maps.Equal(c.drained, drained) || !maps.Equal(c.homeOnly, homeOnly) {
		c.drained = drained
		c.homeOnly = homeOnly
		c.regionsVersion++
		c.changeAll()
	}
}

// place returns Place with the locality of the home, if the home has one.
func (c *Core) place() endpoint.Place {
	p := c.Place
	if p.Home != "" {
		p.Locality = cmp.Or(c.localities[p.Home], p.Locality)
	}
	return p
}

func (c *Core) mayUse(region string) bool { return c.Place.MayUse(region, c.homeOnly[region]) }
