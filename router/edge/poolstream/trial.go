package poolstream

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet/endpoint"
	"github.com/firebreak-dev/firebreak/router/catalog"
)

// fetchWithin is how long a check waits for the machines of apps that only a trial needs.
const fetchWithin = 2 * time.Second

// fetch makes the catalog watch some apps until release is called, and waits for their machines. An app
// that gets no answer has no pool, and so stays untested.
func fetch(ctx context.Context, c *catalog.Client, apps []string) (release func()) {
	var releases []func()
	var held []string
	for _, app := range apps {
		if release, err := c.Hold(app); err == nil {
			releases = append(releases, release)
			held = append(held, app)
		}
	}
	ctx, cancel := context.WithTimeout(ctx, fetchWithin)
	defer cancel()
	for len(held) > 0 && ctx.Err() == nil {
		changed := c.Changed()
		if view, _ := c.Lookup(held[0]); view.Whole {
			held = held[1:]
			continue
		}
		select {
		case <-changed:
		case <-ctx.Done():
		}
	}
	return func() {
		for _, release := range releases {
			release()
		}
	}
}

// setTrial gives the client a pool for each service of the apps on trial, unless it follows that pool
// by name, and removes those of earlier trials. No name that a client may add begins like theirs, so a
// request never finds one.
func (m *mirror) setTrial(apps map[string]struct{}) {
	before := m.trial
	m.trial = map[string]string{}
	for app := range apps {
		for _, service := range m.servicesOf(app) {
			byDefault := service == endpoint.HTTP.Names[0] && m.named[app] != nil
			if byDefault || m.named[app+"/"+service] != nil {
				continue
			}
			name := "?" + app + "/" + service
			m.trial[name] = app
			if m.pools[app][name] == nil {
				m.addPool(&pool{name: name, app: app, selector: endpoint.Parse(service)})
			}
		}
	}
	for name, app := range before {
		if m.trial[name] == "" {
			m.removePool(app, name)
		}
	}
}

// servicesOf returns http, and the other services of an app's machines.
func (m *mirror) servicesOf(app string) []string {
	view, _ := m.catalog.Lookup(app)
	services := map[string]bool{endpoint.HTTP.Names[0]: true}
	for _, e := range slices.Concat(view.Candidates, view.Asleep) {
		for _, s := range e.Services {
			services[endpoint.Format(s)] = true
		}
	}
	return slices.Collect(maps.Keys(services))
}
