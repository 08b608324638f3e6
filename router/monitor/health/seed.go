package health

import (
	"cmp"
	"slices"
)

// addSeed adds a seed. One without a name has its address for a name until the name is known.
func (c *Collector) addSeed(t Target) {
	c.seeds = append(c.seeds, t)
	p := c.enter(key{t.Role, t.Region, cmp.Or(t.Name, t.Address)})
	p.Address, p.Socket, p.Seed, p.Reached = t.Address, t.Socket, true, true
}

// SetSeeds replaces the seeds of a role that has no region. Call it between rounds. A process
// whose address is no longer a seed stays in the roster, unless nothing but that address is known
// of it.
func (c *Collector) SetSeeds(role string, addresses []string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	isDropped := func(t Target) bool { return t.Role == role && !slices.Contains(addresses, t.Address) }
	for _, t := range c.seeds {
		if isDropped(t) {
			c.dropSeed(t)
		}
	}
	c.seeds = slices.DeleteFunc(c.seeds, isDropped)
	for _, address := range addresses {
		t := Target{Role: role, Address: address}
		if slices.Contains(c.seeds, t) {
			continue
		}
		if known := c.sorted(t.isAddressOf); len(known) > 0 {
			c.seeds, known[0].Seed = append(c.seeds, t), true
		} else {
			c.addSeed(t)
		}
	}
}

func (c *Collector) dropSeed(t Target) {
	for _, p := range c.processes {
		if !t.isAddressOf(p) {
			continue
		}
		p.Seed = false
		if p.Name == p.Address {
			c.remove(p)
		}
	}
}

func (t Target) isAddressOf(p *Process) bool { return p.Role == t.Role && p.Address == t.Address }
