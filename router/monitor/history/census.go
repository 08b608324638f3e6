package history

import "github.com/firebreak-dev/firebreak/router/monitor/overview"

// census counts the machines of the fleet. A region without current figures keeps its last count,
// because silence does not mean that its machines are gone. The zero value is ready to use.
type census struct {
	last map[string]uint64 // of each region that was counted since the router's start

	// The file has only totals. So the regions that were not counted since the start get, together,
	// what the previous total has beyond the other regions.
	uncounted int
	remainder uint64
}

// count returns the machines of all regions, and the number of regions that lack current figures.
// previous is the last recorded total.
func (c *census) count(regions []overview.Region, previous uint64) (machines uint64, missing int) {
	last := make(map[string]uint64, len(regions))
	uncounted := 0
	for _, r := range regions {
		n, known := c.last[r.Name]
		switch {
		case r.Covered && r.ByGateway != "":
			n = r.Machines
		case r.NodesExpired > 0 && r.NodesUp+r.NodesDoubt+r.NodesDown == 0: // it has scaled to zero
			n = 0
		case !known:
			if r.Apps > 0 {
				uncounted++
			}
			continue
		case n > 0:
			missing++
		}
		last[r.Name] = n
		machines += n
	}
	if uncounted == 0 {
		c.remainder = 0
	} else if uncounted != c.uncounted {
		c.remainder = previous - min(previous, machines)
	}
	c.last = last
	c.uncounted = uncounted
	return machines + c.remainder, missing + uncounted
}
