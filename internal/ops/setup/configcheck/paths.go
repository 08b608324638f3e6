package configcheck

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet/endpoint"
	"github.com/firebreak-dev/firebreak/internal/fleet/endpoint/poolview"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/serve/config"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
	"github.com/firebreak-dev/firebreak/router/catalog"
	"github.com/firebreak-dev/firebreak/router/catalog/core"
	"github.com/firebreak-dev/firebreak/router/edge/backend"
	"github.com/firebreak-dev/firebreak/router/edge/template"
)

// checkPaths returns the paths that the edge would end. It judges the machines and routes that the edge has saved,
// so it needs no running process.
func checkPaths(f *config.Edge) (notes []string, err error) {
	source, err := identity.Load(f.TLS.Files())
	if err != nil {
		return nil, err
	}
	c := core.New(f.Locality)
	c.Place = endpoint.Place{Home: cmp.Or(f.Home, source.Home().Region), Failover: f.FailoverList(), PrivateNetworks: f.Networks()}
	if routes, err := os.ReadFile(filepath.Join(f.Data, core.RoutesFile)); err == nil {
		c.KeepRoutes = c.Routes.Load(routes, f.Fleet) == nil // the edge decides its routes anew otherwise
	}
	saved, err := os.ReadFile(filepath.Join(f.Data, catalog.LastGood))
	if err == nil {
		_, err = c.Load(saved, f.Fleet, time.Now())
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return []string{fmt.Sprintf("the paths to other regions were not checked: %v", err)}, nil
	}
	apps := c.Ready()
	if c.KeepRoutes && c.Routes.SavedBy() == "" { // the restart is an upgrade
		table := c.Routes.Table(time.Now())
		hosts, hostsErr := checkHosts(table, apps)
		wildcards, wildcardsErr := checkWildcards(table, c.Place.Home)
		settingsErr := template.CheckUpgrade(backend.Proxy(f.Proxy))
		return append(hosts, wildcards...), errors.Join(hostsErr, wildcardsErr, settingsErr, closedPaths(c, source.ID().Name))
	}
	return nil, closedPaths(c, source.ID().Name)
}

// closedPaths returns the paths to other regions that an edge would refuse, whether or not it uses them at the moment.
func closedPaths(c *core.Core, edge string) error {
	var report routerv1.EdgeReport
	c.Describe(&report)
	var errs []error
	for _, w := range poolview.PathWarnings([]poolview.EdgePaths{{Edge: edge, Home: c.Place.Home, Closed: poolview.ClosedPathsOf(&report)}}) {
		errs = append(errs, errors.New("after the restart, "+w.Text()))
	}
	return errors.Join(errs...)
}
