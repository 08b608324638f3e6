package router

import (
	"cmp"
	"context"
	"math/bits"
	"slices"
	"strconv"
	"sync"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/firebreak-dev/firebreak/internal/engine/store/spool"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/coverage"
	"github.com/firebreak-dev/firebreak/internal/fleet/presence"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/ownquery"
	clusterv1 "github.com/firebreak-dev/firebreak/proto/firebreak/cluster/v1"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
	"github.com/firebreak-dev/firebreak/router/directory"
	"github.com/firebreak-dev/firebreak/router/plan"
)

// lookupTime is the longest time that a lookup waits for regions.
const lookupTime = time.Second

// NoRegion is the message of the codes.Unavailable error that a router returns while it
// knows no region at all, because it has neither a last-good file nor a global node. It
// says nothing about any app.
const NoRegion = "the router knows no region yet"

var errNoRegion = status.Error(codes.Unavailable, NoRegion)

const countSQL = "SELECT count(*) FROM fleet_current WHERE app = ?"

// Lookup returns the regions that run an app.
func (s *service) Lookup(ctx context.Context, req *routerv1.LookupRequest) (*routerv1.LookupResponse, error) {
	app := fleet.App(req.GetApp())
	if err := app.Check(); err != nil {
		return nil, status.Error(codes.InvalidArgument, err.Error())
	}
	if err := s.checkDenied(app); err != nil {
		return nil, err
	}
	statuses := s.directory.appStatuses(app)
	if len(statuses) == 0 {
		return nil, errNoRegion
	}
	resp := &routerv1.LookupResponse{}
	for _, st := range statuses {
		if st.Class > 0 {
			resp.Regions = append(resp.Regions, foundIn(st))
		}
	}
	p := plan.ForLookup(statuses)
	parts := p.NotAsked
	var newestEnd time.Time
	for _, a := range s.askUnproven(ctx, app, p.Ask) {
		parts = append(parts, a.Part)
		if a.NewestEnd.After(newestEnd) {
			newestEnd = a.NewestEnd
		}
		if a.Machines > 0 {
			st, _ := s.directory.appStatus(a.Part.Region, "")
			st.Region = a.Part.Region // it may have been removed meanwhile
			st.Class = presence.Class(bits.Len64(uint64(a.Machines)))
			resp.Regions = append(resp.Regions, foundIn(st))
		}
	}
	parts = plan.RecheckPruned(parts, newestEnd, s.directory.now().Time())
	here, ever := s.directory.age()
	resp.Coverage = coverage.Protos(parts)
	resp.Complete = coverage.Complete(parts, ever)
	resp.DirectoryAgeMs = milliseconds(here)
	for _, f := range resp.GetRegions() {
		low, _ := presence.Class(f.GetClass()).Bounds()
		f.AtLeast = uint32(low)
	}
	s.sortByLocality(resp.Regions)
	s.metrics.lookups.WithLabelValues(strconv.FormatBool(resp.Complete)).Inc()
	return resp, nil
}

func foundIn(st directory.AppStatus) *routerv1.Found {
	return &routerv1.Found{
		Region: string(st.Region), Class: uint32(st.Class), Locality: st.Locality,
		Held: st.Braked, Draining: st.Draining, HomeOnly: st.HomeOnly,
	}
}

// askUnproven asks regions, in parallel, whether they run an app. They are the regions that
// the directory can neither confirm nor rule out.
func (s *service) askUnproven(ctx context.Context, app fleet.App, regions []fleet.Region) []plan.LookupAnswer {
	if len(regions) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, lookupTime)
	defer cancel()
	out := make([]plan.LookupAnswer, len(regions))
	var wg sync.WaitGroup
	for i, region := range regions {
		wg.Go(func() { out[i] = s.askOneUnproven(ctx, app, region) })
	}
	wg.Wait()
	return out
}

func (s *service) askOneUnproven(ctx context.Context, app fleet.App, region fleet.Region) plan.LookupAnswer {
	c := s.regions.client(region)
	if a, ok := c.cachedAnswer(app); ok {
		return a
	}
	if !c.unprovenLookups.Allow() {
		st, _ := s.directory.appStatus(region, app)
		st.Part.Region, st.Part.State = region, coverage.PrunedStale
		st.Part.Detail = "not queried: the router's rate limit for lookups in this region was reached"
		return plan.LookupAnswer{Part: st.Part}
	}
	got := c.query(ownquery.Mark(ctx), &regionv1.QueryRequest{
		App: string(app), Sql: countSQL,
		Args: []*clusterv1.Value{{Kind: &clusterv1.Value_Text{Text: []byte(app)}}}, TimeoutMs: lookupTime.Milliseconds(),
	}, spoolIn(spool.InMemory()))
	a := plan.LookupAnswer{Part: got.part, NewestEnd: got.newestEnd}
	if count, ok := got.single(); ok {
		a.Machines = int(count.Int)
	} else if got.part.State.Covered() || got.part.State == coverage.Stale {
		a.Part.State, a.Part.Detail = coverage.Refused, "it did not return a valid number of machines"
	}
	if got.code != codes.Canceled {
		c.cacheAnswer(app, a)
	}
	return a
}

// sortByLocality sorts the regions of the router's own locality first and draining regions
// last.
func (s *service) sortByLocality(found []*routerv1.Found) {
	slices.SortFunc(found, func(a, b *routerv1.Found) int {
		return cmp.Or(cmp.Compare(drainingLast(a), drainingLast(b)), cmp.Compare(s.distance(a.GetLocality()), s.distance(b.GetLocality())), cmp.Compare(a.GetRegion(), b.GetRegion()))
	})
}

func drainingLast(f *routerv1.Found) int {
	if f.GetDraining() {
		return 1
	}
	return 0
}

func (s *service) distance(locality string) int {
	if s.cfg.Locality != "" && locality == s.cfg.Locality {
		return 0
	}
	return 1
}

// milliseconds converts d; a negative d, which means never, becomes -1.
func milliseconds(d time.Duration) int64 {
	if d < 0 {
		return -1
	}
	return d.Milliseconds()
}
