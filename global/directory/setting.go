package directory

// Setting is a switch that an operator sets for a region. The one with the highest number counts.
// The number is no part of an entry's rank.
type Setting struct {
	Number int64 // zero if it was never set
	On     bool
}

// PutHomeOnly applies the stored setting that keeps the region from the proxies of other regions.
func (c *Core) PutHomeOnly(s Setting) {
	if s.Number <= c.homeOnly.Number {
		return
	}
	c.homeOnly = s
	if c.generation.seq > 0 {
		c.generation.seq = c.append(nil)
	}
}

// HomeOnly reports whether only the region's own proxies may use its machines.
func (c *Core) HomeOnly() bool { return c.homeOnly.On }
