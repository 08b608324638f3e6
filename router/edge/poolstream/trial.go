package poolstream

import (
	"maps"
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet/endpoint"
	"github.com/firebreak-dev/firebreak/internal/fleet/patience"
)

// setTrial gives the client a pool for each service of the apps on trial, unless it has that pool by name.
// It removes those whose trial is over. No name that a client may add begins like theirs, so a request
// never finds one.
func (m *mirror) setTrial(apps map[string]struct{}, now time.Time) {
	for app := range apps {
		for _, service := range m.servicesOf(app) {
			byDefault := service == endpoint.HTTP.Names[0] && m.has(app, app)
			if byDefault || m.has(app, app+"/"+service) {
				continue
			}
			name := "?" + app + "/" + service
			if m.pools[app][name] == nil {
				m.addPool(&pool{name: name, app: app, selector: endpoint.Parse(service), ofTrial: true})
			}
			m.trial[m.pools[app][name]] = now
		}
	}
	for p, namedAt := range m.trial {
		if now.Sub(namedAt) > patience.Survival { // before that, the check may be about other apps
			delete(m.trial, p)
			m.removePool(p.app, p.name)
		}
	}
}

func (m *mirror) has(app, name string) bool {
	p := m.pools[app][name]
	return p != nil && p.isSent()
}

// poolsOf returns the sorted names of the pools of some apps, as far as the client has them, and
// the apps that have one.
func (m *mirror) poolsOf(apps map[string]struct{}) (names []string, loaded map[string]bool) {
	loaded = map[string]bool{}
	for app := range apps {
		for name, p := range m.pools[app] {
			if p.isSent() {
				names = append(names, name)
				loaded[app] = true
			}
		}
	}
	slices.Sort(names)
	return names, loaded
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
