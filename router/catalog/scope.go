package catalog

import "time"

// loadNarrowed is load for a catalog with Config.Routes alone.
func (c *Client) loadNarrowed() {
	wasNarrowed := c.core.Scope.Narrow(c.wanted.has)
	c.load()
	if !wasNarrowed {
		return // the file may have the whole fleet
	}
	for _, app := range c.core.Apps() {
		if !c.core.Scope.Serves(app) {
			_ = c.wanted.ask(app, time.Now(), c.hasMachines) // the previous run was asked for it; beyond the limit it leaves
		}
	}
}

// keeps reports whether an app is requested by name even if nobody has asked for it.
func (c *Client) keeps(app string) bool {
	if c.narrowed {
		return c.core.Scope.Serves(app)
	}
	return c.cfg.AllApps && c.hasMachines(app)
}

// addServed requests by name the apps that a narrowed catalog has begun to serve. So only their
// machines decide when they leave, whatever a router knows about routes.
func (r *requester) addServed() {
	for _, app := range r.catalog.core.Scope.TakeServed() {
		if _, named := r.toRemove[app]; !named && len(r.toRemove) < maxWanted && !r.catalog.wanted.has(app) {
			r.update([]string{app}, nil)
			r.toRemove[app] = struct{}{}
		}
	}
}
