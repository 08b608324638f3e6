package catalog

import (
	"fmt"
	"slices"

	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
)

// requester sends the requests of one stream. Only drive uses it.
type requester struct {
	stream  watchStream
	catalog *Client

	// With Config.AllApps, the apps that the catalog already has are requested by name, so
	// that the router says what became of each. An older router, which knows no "all apps",
	// keeps them up to date that way. No name is given back before the router has shown that
	// it knows "all apps".
	toRemove   map[string]struct{}
	hasAllApps bool
}

// begin sends the hello, the apps and the report.
func (r *requester) begin() error {
	c := r.catalog
	apps, went := c.wanted.takeAll()
	for _, app := range went {
		if !c.cfg.AllApps || !c.hasMachines(app) {
			c.core.Forget(app)
		}
	}
	r.toRemove = map[string]struct{}{}
	if c.cfg.AllApps {
		named := apps
		for _, app := range c.core.Apps() {
			if _, found := slices.BinarySearch(named, app); !found {
				apps, r.toRemove[app] = append(apps, app), struct{}{}
			}
		}
	} else {
		c.core.Forget(AllApps) // from a last-good file
	}
	hello := &routerv1.WatchHello{Client: c.cfg.Client, Ring: c.cfg.Ring, Position: c.core.Position(apps, maxPositions), AllApps: c.cfg.AllApps}
	if err := r.send(&routerv1.WatchRequest{Part: &routerv1.WatchRequest_Hello{Hello: hello}}); err != nil {
		return err
	}
	c.core.Connected()
	for _, app := range apps {
		if err := r.send(&routerv1.WatchRequest{Part: &routerv1.WatchRequest_AddApp{AddApp: app}}); err != nil {
			return err
		}
	}
	return r.sendReport()
}

// update requests the apps that came, and gives back those that went.
func (r *requester) update(came, went []string) error {
	for _, app := range came {
		delete(r.toRemove, app)
		if err := r.send(&routerv1.WatchRequest{Part: &routerv1.WatchRequest_AddApp{AddApp: app}}); err != nil {
			return err
		}
	}
	for _, app := range went {
		r.toRemove[app] = struct{}{}
	}
	return r.sendRemovals()
}

// allAppsAnnounced must be called when the router has spoken of AllApps.
func (r *requester) allAppsAnnounced() error {
	r.hasAllApps = true
	return r.sendRemovals()
}

func (r *requester) sendRemovals() error {
	all := r.catalog.cfg.AllApps
	if all && !r.hasAllApps {
		return nil
	}
	for app := range r.toRemove {
		delete(r.toRemove, app)
		if !all { // otherwise the router says when the app has left the fleet
			r.catalog.core.Forget(app)
		}
		if err := r.send(&routerv1.WatchRequest{Part: &routerv1.WatchRequest_RemoveApp{RemoveApp: app}}); err != nil {
			return err
		}
	}
	return nil
}

func (r *requester) sendReport() error {
	report := r.catalog.report.Load()
	if report == nil {
		return nil
	}
	return r.send(&routerv1.WatchRequest{Part: &routerv1.WatchRequest_Report{Report: report.proto()}})
}

func (r *requester) send(req *routerv1.WatchRequest) error {
	if err := r.stream.Send(req); err != nil {
		return fmt.Errorf("send: %w", err)
	}
	return nil
}
