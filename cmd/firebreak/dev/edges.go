package dev

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/lab"
	"github.com/firebreak-dev/firebreak/internal/lab/edge"
	"github.com/firebreak-dev/firebreak/internal/lab/proxy"
	"github.com/firebreak-dev/firebreak/router/catalog"
)

// maxEdges is the greatest number of edges. The first regions have one each.
const maxEdges = 3

// placed is an edge with the catalog that it embeds.
type placed struct {
	*edge.Edge
	client *catalog.Client
	sees   edge.Catalog // the same catalog, except in tests
}

// openEdges makes the edges, each with a catalog for its region.
func (s *session) openEdges(ctx context.Context, plan lab.Plan, routers []string) error {
	regions := plan.Spec.Regions
	s.tally = edge.NewTally(regions)
	for i, region := range regions[:min(len(regions), maxEdges)] {
		c, err := catalog.New(catalog.Config{
			Routers: routers, TLS: s.federation.EdgeTLS(), Client: "edge-" + string(region), Locality: string(region),
		})
		if err != nil {
			return fmt.Errorf("catalog of the edge in %s: %w", region, err)
		}
		p := placed{client: c, sees: c}
		if s.edgeCatalog != nil {
			p.sees = s.edgeCatalog(c)
		}
		p.Edge, err = edge.Listen(ctx, edge.Config{Region: region, Catalog: p.sees, Tally: s.tally, Pulse: &s.pulse, Seed: s.seed + uint64(i)})
		if err != nil {
			return err
		}
		s.edges = append(s.edges, p)
	}
	return nil
}

// close closes the listeners of hosts and edges, also if nothing ran.
func (s *session) close() {
	if s.world != nil {
		_ = s.world.Hosts.Close() // what failed to close ends with the process
	}
	for _, e := range s.edges {
		_ = e.Close()
	}
}

// runEdges runs the edges and their catalogs, which follow all apps that are known by now.
func (s *session) runEdges(ctx context.Context) error {
	apps := slices.AppendSeq(s.apps(), maps.Keys(s.world.Truth().Snapshot().Apps()))
	g, ctx := errgroup.WithContext(ctx)
	for _, e := range s.edges {
		for _, app := range apps {
			e.sees.Watch(string(app))
		}
		g.Go(func() error { return e.client.Run(ctx) })
		g.Go(func() error { return e.Run(ctx) })
	}
	return g.Wait()
}

// checkEdges checks all catalogs, and that requests reached the right machines.
func (s *session) checkEdges(l *lab.Look) []lab.Check {
	checks := []lab.Check{edge.CheckCatalog(l, "catalog", s.catalog)}
	for _, e := range s.edges {
		checks = append(checks, edge.CheckCatalog(l, "edge "+string(e.Region())+" catalog", e.sees))
	}
	if s.proxyHost != nil {
		checks = append(checks, s.proxyHost.Check(proxy.Kind(s.proxy), l.Truth))
	}
	return append(checks, s.tally.Check(s.faults.Count() > 0))
}

// How long after the start of a machine every edge must know it. Time in which this process
// could not run does not count. Whether other processes could run is not known, so a
// federation of processes has longer: half of the ten seconds that are promised.
const (
	settled         = 2 * time.Second
	settledByOthers = 5 * time.Second
)

// users returns the users of the federation. They send requests only for apps that every edge
// must know: those with a machine that has served for long enough, also before present faults.
func (s *session) users() edge.UsersConfig {
	within := cmp.Or(s.foundWithin, settled)
	if s.processes {
		within = settledByOthers
	}
	found := func(at time.Time) map[fleet.App][]fleet.Region {
		return s.world.Hosts.Serving(func(r fleet.Region) time.Time {
			heard := s.faults.Heard(r, at)
			return heard.Add(-within - s.pulse.Lost(heard.Add(-within), heard))
		})
	}
	var edges []string
	for _, e := range s.edges {
		edges = append(edges, e.Addr())
	}
	return edge.UsersConfig{Rate: s.requests, Edges: edges, Found: found, Tally: s.tally, Pulse: &s.pulse, Seed: s.seed}
}
