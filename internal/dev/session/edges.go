package session

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/firebreak-dev/firebreak/internal/dev/devfleet"
	"github.com/firebreak-dev/firebreak/internal/dev/fault"
	"github.com/firebreak-dev/firebreak/internal/dev/fault/poison"
	"github.com/firebreak-dev/firebreak/internal/dev/load/visitor"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/router/catalog"
)

// MaxEdges is the greatest value of Config.Edges.
const MaxEdges = 256

const defaultEdges = 3 // or one for each region, if those are fewer

// openEdges makes the edges, each with a certificate of its own. The regions get them in turn,
// and are their homes.
func (s *session) openEdges(ctx context.Context, plan devfleet.Plan, routers []string) error {
	regions := plan.Spec.Regions
	s.tally = visitor.NewTally(regions)
	for i := range cmp.Or(s.Edges, min(len(regions), defaultEdges)) {
		region := regions[i%len(regions)]
		name := fmt.Sprintf("edge-%s-%d", region, 1+i/len(regions))
		tls, err := s.fleet.ProxyTLS(name)
		if err != nil {
			return err
		}
		p, err := visitor.OpenProgram(ctx, visitor.ProgramConfig{
			Proxy:   visitor.Config{Region: region, Tally: s.tally, Pulse: &s.pulse, Seed: s.Seed + uint64(i)},
			Catalog: catalog.Config{Routers: routers, TLS: tls, Client: name, Home: string(region), Routes: s.Routes},
			Sees:    s.edgeCatalog,
		})
		if err != nil {
			return err
		}
		s.edges = append(s.edges, p)
	}
	return nil
}

// firstEdges returns the first edge of each region that has one.
func (s *session) firstEdges() visitor.Programs {
	return s.edges[:min(len(s.edges), len(s.fleet.Plan().Spec.Regions))]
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

// runEdges runs the edges, whose catalogs follow all apps that are known by now.
func (s *session) runEdges(ctx context.Context) error {
	apps := slices.AppendSeq(s.apps(), maps.Keys(s.world.Truth().Snapshot().Apps()))
	g, ctx := errgroup.WithContext(ctx)
	for _, e := range s.edges {
		for _, app := range apps {
			e.Watch(string(app))
		}
		g.Go(func() error { return e.Run(ctx) })
	}
	return g.Wait()
}

// checkEdges checks that all edges run, all catalogs, and that requests reached the right
// machines.
func (s *session) checkEdges(l *devfleet.Look) []devfleet.Check {
	var lost []string
	for _, name := range s.edges.Lost() {
		lost = append(lost, name+" has hung or crashed")
	}
	checks := []devfleet.Check{
		visitor.CheckCatalog(l, "catalog", s.catalog, ""),
		devfleet.NewCheck("edges", lost, fmt.Sprintf("%d edges are running", len(s.edges))),
	}
	checks = append(checks, s.edges.CheckCatalogs(l)...)
	if s.proxyHost != nil {
		checks = append(checks, s.proxyHost.Check(s.Proxy, l.Truth))
	}
	return append(checks, s.tally.Check(s.faults.Count() > 0))
}

// How long after the start of a machine every edge must know it. Time in which this process
// could not run does not count. Whether other processes could run is not known, so a
// fleet of processes has longer: half of the ten seconds that are promised.
const (
	settled         = 2 * time.Second
	settledByOthers = 5 * time.Second
)

// users returns the users of the fleet. They send requests only for apps that every edge
// must know: those with a machine that has served for long enough, also before present faults.
func (s *session) users() visitor.UsersConfig {
	within := cmp.Or(s.foundWithin, settled)
	if s.Processes {
		within = settledByOthers
	}
	before := func(heard time.Time) time.Time { return heard.Add(-within - s.pulse.Lost(heard.Add(-within), heard)) }
	found := func(at time.Time) map[fleet.App][]fleet.Region {
		apps := s.world.Hosts.Serving(func(r fleet.Region) time.Time { return before(s.faults.Heard(r, at)) })
		delete(apps, poison.HangApp) // no edge that works can know these
		delete(apps, poison.CrashApp)
		delete(apps, fault.DeployApp) // a failure in its broken region would count against all regions
		return apps
	}
	// Users do not ask for the new apps of a faulted region. If those of other regions counted
	// against them, a slow machine would look like a fault that spreads.
	judged := func(at time.Time) map[fleet.App][]fleet.Region {
		return s.world.Hosts.Serving(func(fleet.Region) time.Time { return before(s.faults.HeardOfAll(at)) })
	}
	edges := map[string]*visitor.Program{}
	var addresses []string
	for _, e := range s.edges {
		edges[e.Addr()], addresses = e, append(addresses, e.Addr())
	}
	lost := func(address string) bool { return edges[address].Lost() }
	return visitor.UsersConfig{
		Rate: s.Requests, Edges: addresses, Lost: lost, Found: found, Judged: judged,
		Tally: s.tally, Pulse: &s.pulse, Seed: s.Seed,
	}
}
