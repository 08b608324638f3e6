package edge

import (
	"cmp"
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/fleet/patience"
	"github.com/firebreak-dev/firebreak/internal/fleet/route"
	"github.com/firebreak-dev/firebreak/internal/fleet/route/routewire"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/serve/rpc"
	clusterv1 "github.com/firebreak-dev/firebreak/proto/firebreak/cluster/v1"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
	"github.com/firebreak-dev/firebreak/router/edge/backend"
	"github.com/firebreak-dev/firebreak/router/edge/internal/settings"
)

// openGate must run before the catalog does.
func (e *Edge) openGate() {
	if e.routes {
		cfg := settings.GateConfig{Logger: e.cfg.Logger, Routers: e.cfg.LearnedRouters.Or(e.cfg.Routers).Current, Ask: e.askForSettings}
		if e.cfg.Data != "" {
			cfg.File = filepath.Join(e.cfg.Data, settings.GateFile)
		}
		e.gate = settings.OpenGate(cfg, backend.Routes(e.catalog))
	}
}

// startGate returns a function that gives the first news a moment to arrive. Otherwise a new edge would
// hear of its routes first, and serve them.
func (e *Edge) startGate(start func(func(context.Context) error)) (await func()) {
	if e.gate == nil || !e.cfg.Proxy.IsPublic() {
		return func() {}
	}
	start(e.gate.Run)
	late := time.After(patience.FirstAnswer)
	if len(backend.Routes(e.catalog).All()) == 0 { // no route suffers from the wait
		late = time.After(patience.SettingsNews)
	}
	return func() {
		select {
		case <-e.gate.Asked():
		case <-late:
		}
	}
}

func (e *Edge) askForSettings(ctx context.Context, router string) (files []settings.Elsewhere, unknown []string, err error) {
	id := e.cfg.Identity
	conn, err := rpc.Dial(router, id, identity.HasRole(id.ID().Fleet, identity.Router))
	if err != nil {
		return nil, nil, err
	}
	defer conn.Close()
	resp, err := routerv1.NewRouterServiceClient(conn).ListRouteSettings(ctx, &routerv1.ListRouteSettingsRequest{Home: e.cfg.Home})
	for _, f := range resp.GetFiles() {
		files = append(files, settings.Elsewhere{Pattern: f.GetPattern(), Edge: f.GetEdge(), Home: f.GetHome()})
	}
	return files, resp.GetUnknownEdges(), err
}

// routeSettings returns nil unless the edge is public, and has read its settings.
func (e *Edge) routeSettings() *clusterv1.RouteSettings {
	_, set := e.templates.UserFiles()
	if set == nil || !e.cfg.Proxy.IsPublic() {
		return nil
	}
	files, known := set.Names()
	if !known {
		return nil
	}
	return routewire.SettingsWithin(&clusterv1.RouteSettings{Files: files}, routewire.MaxSettingsBytes)
}

// explainSettings suits catalog.Config.Settings.
func (e *Edge) explainSettings(host, path string) (text string, closed bool) {
	_, set := e.templates.UserFiles()
	if set == nil || !e.cfg.Proxy.IsPublic() {
		return "", false
	}
	part, _ := set.Match(backend.Routes(e.catalog), host, path)
	sum := part.Settings
	if err := cmp.Or(e.gate.Holds(func(r route.Route) bool { return r.Pattern == part.Of }), sum.Err); err != nil {
		return err.Error(), true
	}
	namesSum := func(a alarm.Finding) bool { return a.Cause == alarm.XDSSettings && a.Args["file"] == sum.Name() }
	if e.templates.Refuses(sum) || slices.ContainsFunc(e.alarms(), namesSum) {
		return fmt.Sprintf("the proxy refuses %s", sum.Name()), true
	}
	if sum.Exempts() {
		return sum.AllNames() + ", without any wider file,", false
	}
	return sum.AllNames(), false
}

// holdAtHome returns why a route that an app claims at home waits for settings, or nil.
func (e *Edge) holdAtHome(app string) error {
	return e.gate.Holds(func(r route.Route) bool { return r.App == app && r.Region == e.cfg.Home })
}
