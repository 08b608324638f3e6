package core

import (
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
)

// TakeReportChanged reports whether the result of Describe has changed since the last call.
func (c *Core) TakeReportChanged() bool {
	changed := c.reportChanged
	c.reportChanged = false
	return changed
}

// Describe adds the proxy's place, its refusals and spills, the source of its home's machines and the findings of
// its probes to a report.
func (c *Core) Describe(report *routerv1.EdgeReport) {
	place := c.place()
	place.HomeAddresses = c.describeRefusals(report)
	report.Place = place.Proto()
	report.HomeFallback = c.Home.fallback
	c.Probes.describe(report)
	c.regions.describe(report)
	c.spills.describe(report)
}

// Spilling returns how many apps of the home send traffic to other regions, as of the last Ready.
func (c *Core) Spilling() int { return len(c.spills.byApp) }
