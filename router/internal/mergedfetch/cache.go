package mergedfetch

import (
	"slices"
	"sync"

	"github.com/firebreak-dev/firebreak/internal/engine/schema"
	"github.com/firebreak-dev/firebreak/internal/fleet"
)

// cache remembers the regions' definitions, so that a statement usually needs one request to each
// region. It is only a guess: each answer brings the true definitions. Safe for concurrent use.
type cache struct {
	mu      sync.Mutex
	regions map[fleet.Region]definitions
}

// get returns what is known about some tables of a region.
func (c *cache) get(region fleet.Region, names []string) definitions {
	c.mu.Lock()
	defer c.mu.Unlock()
	found := definitions{}
	for _, name := range names {
		if columns := c.regions[region][name]; columns != nil {
			found[name] = columns
		}
	}
	return found
}

// put records a region's answer about some tables. A table that has changed there is forgotten for
// the other regions. Otherwise a region that nobody asks would keep a dropped column alive.
func (c *cache) put(region fleet.Region, names []string, found definitions) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.regions == nil {
		c.regions = map[fleet.Region]definitions{}
	}
	if c.regions[region] == nil || len(c.regions[region]) > schema.MaxTables {
		c.regions[region] = definitions{}
	}
	for _, name := range names {
		if old := c.regions[region][name]; old != nil && !slices.Equal(old, found[name]) {
			for _, tables := range c.regions {
				delete(tables, name)
			}
		}
		if found[name] != nil {
			c.regions[region][name] = found[name]
		}
	}
}
