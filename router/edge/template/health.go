package template

import "slices"

// drained reports whether the health URL must fail.
func (p *pass) drained() bool {
	c := p.inputs.cfg.Catalog
	if c == nil {
		return false
	}
	drained := c.Drained()
	p.seen.drained = drained
	p.outdated = append(p.outdated, func() bool { return c.Drained() != drained })
	return drained
}

// Drained reports whether a proxy has loaded files in which its health URL fails.
func (r *Renderer) Drained() bool {
	return slices.ContainsFunc(r.jobs, func(j *job) bool { return j.drained.Load() })
}
