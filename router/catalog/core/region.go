package core

import (
	"maps"

	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
)

// Localities sets the locality of each region.
func (c *Core) Localities(m map[string]string) {
	if maps.Equal(c.localities, m) {
		return
	}
	c.localities = maps.Clone(m)
	c.regionsVersion++
	c.changeAll()
}

// Regions sets the locality of each region, and which are being drained.
func (c *Core) Regions(list []*routerv1.RegionInfo) {
	localities, drained := map[string]string{}, map[string]bool{}
	for _, r := range list {
		if localities[r.GetRegion()] = r.GetLocality(); r.GetDraining() {
			drained[r.GetRegion()] = true
		}
	}
	if c.Localities(localities); !maps.Equal(c.drained, drained) {
		c.drained = drained
		c.regionsVersion++
		c.changeAll()
	}
}
