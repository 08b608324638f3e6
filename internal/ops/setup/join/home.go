package join

import (
	"cmp"
	"context"

	"github.com/firebreak-dev/firebreak/internal/client"
	"github.com/firebreak-dev/firebreak/internal/fleet/home"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/host/network"
	"github.com/firebreak-dev/firebreak/internal/serve/config"
	"github.com/firebreak-dev/firebreak/internal/serve/join/renewal"
	globalv1 "github.com/firebreak-dev/firebreak/proto/firebreak/global/v1"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
)

func homeOf(f config.File) string {
	if edge, ok := f.(*config.Edge); ok {
		return edge.Home
	}
	return ""
}

// homeInForce returns the home with which an edge runs: that of its file, or else of its certificate.
func homeInForce(f config.File) string {
	source, err := identity.Load(f.Shared().TLS.Files())
	if err != nil { // the process reports that
		return homeOf(f)
	}
	return cmp.Or(homeOf(f), source.Home().Region)
}

// checkSameHome returns an error if the token has a home that the file lacks, and addHome may not add.
func (cfg Config) checkSameHome(f config.File) error {
	want := cfg.Token.Home
	has := homeOf(f)
	path := cfg.Layout.ConfigFile(config.RoleEdge)
	switch {
	case want == "" || want == has:
	case has != "":
		return exit.Usagef("the token is for the home %s, but %s says %s: use a token for that home, "+
			"or change the file and join again", want, path, has)
	case !cfg.Layout.OriginOf(config.RoleEdge).Drafted:
		return exit.Usagef("the token is for the home %s, but join does not change a file that you wrote: "+
			"add home = %[1]q at the top of %s, join again, and restart the process", want, path)
	}
	return nil
}

// seedHome saves the addresses of the home's gateways, so that an edge can start without a router.
// If no global node knows them, the edge learns them from its first router.
func (cfg Config) seedHome(ctx context.Context, f config.File) error {
	if homeOf(f) == "" {
		return nil
	}
	files := f.Shared().TLS.Files()
	lists, _ := askAll(ctx, files, cfg.Token.Globals, func(ctx context.Context, conn *client.Conn) (gateways []string, _ error) {
		list, err := conn.Directory().ListRegions(ctx, &globalv1.ListRegionsRequest{})
		for _, r := range list.GetRegions() {
			if r.GetRegion() != homeOf(f) {
				continue
			}
			for _, g := range r.GetRecord().GetGateways() {
				gateways = append(gateways, g.GetAddress())
			}
		}
		return gateways, err
	})
	return renewal.SetSeeds(files, network.Distinct(lists...))
}

// addHome gives the token's home to an edge that has joined without one.
func (cfg Config) addHome(ctx context.Context, e *Enrolled) error {
	if cfg.Token.Home == "" || homeOf(e.File) != "" {
		return nil
	}
	text, f, err := cfg.Layout.AddHome(cfg.Token.Home)
	if err != nil {
		return err
	}
	cfg.Note("the home of this edge is now " + cfg.Token.Home)
	e.File = f
	e.Changed = true
	return cfg.whileStopped(ctx, func() error { return cfg.Layout.Write(config.RoleEdge, text) })
}

// HomeWarnings says what an edge risks by its home, failover list and locality. It checks names only
// if a router answers. Other roles get no warning.
func HomeWarnings(ctx context.Context, f config.File) []string {
	edge, ok := f.(*config.Edge)
	if !ok {
		return nil
	}
	replies, _ := askAll(ctx, edge.TLS.Files(), knownTo(f).routers, // Wait names the routers that do not answer
		func(ctx context.Context, conn *client.Conn) (*routerv1.ListRegionsResponse, error) {
			return conn.Router().ListRegions(ctx, &routerv1.ListRegionsRequest{})
		})
	localities := map[string]string{}
	for _, reply := range replies {
		for _, r := range reply.GetRegions() {
			localities[r.GetRegion()] = r.GetLocality()
		}
	}
	return home.Settings{Home: homeInForce(f), Failover: edge.FailoverList(), Locality: edge.Locality}.Warnings(localities)
}
