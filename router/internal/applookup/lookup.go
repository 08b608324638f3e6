// Package applookup answers three questions about apps: in which regions an app runs, how many
// machines of each app are healthy, and what has happened to an app.
//
// A lookup uses the copy of the directory, and asks only the regions that the copy can neither
// confirm nor rule out. If the copy has the app nowhere, it asks all. The other two questions go to every
// region. Each answer says how each region was covered.
//
// Below this package:
//
//	appstate  an app's machines as a watch has them, and the pool that a proxy makes of them
package applookup

import (
	"cmp"
	"context"
	"math/bits"
	"slices"
	"strconv"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/firebreak-dev/firebreak/internal/engine/store/spool"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/appreport"
	"github.com/firebreak-dev/firebreak/internal/fleet/coverage"
	"github.com/firebreak-dev/firebreak/internal/fleet/instant"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/ownquery"
	clusterv1 "github.com/firebreak-dev/firebreak/proto/firebreak/cluster/v1"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
	"github.com/firebreak-dev/firebreak/router/directory"
	"github.com/firebreak-dev/firebreak/router/internal/applookup/appstate"
	"github.com/firebreak-dev/firebreak/router/internal/directorycopy"
	"github.com/firebreak-dev/firebreak/router/internal/regionclient"
	"github.com/firebreak-dev/firebreak/router/monitor/history"
	"github.com/firebreak-dev/firebreak/router/plan"
)

// lookupTime is the longest time that a lookup waits for regions.
const lookupTime = time.Second

const countSQL = "SELECT count(*) FROM fleet_current WHERE app = ?"

// Config configures a Finder. All fields but Locality are required.
type Config struct {
	Locality    string // regions of this locality are listed first
	Directory   *directorycopy.Copy
	Regions     *regionclient.Pool
	Changes     *history.Log          // has what the router itself has seen of an app
	CheckDenied func(fleet.App) error // returns an error if the control file denies the app
	Now         func() instant.Instant
	Lookups     *prometheus.CounterVec // by whether the answer was complete
}

// Finder answers questions about apps. Safe for concurrent use.
type Finder struct {
	cfg     Config
	appList sharedAppList
}

// NewFinder returns a Finder.
func NewFinder(cfg Config) *Finder { return &Finder{cfg: cfg} }

// Check returns an error if an app's name is invalid, the app is denied, or no region is known.
func (f *Finder) Check(app fleet.App) error {
	if err := app.Check(); err != nil {
		return status.Error(codes.InvalidArgument, err.Error())
	}
	if err := f.cfg.CheckDenied(app); err != nil {
		return err
	}
	if len(f.cfg.Directory.Counted()) == 0 {
		return directorycopy.ErrNoRegion
	}
	return nil
}

// Lookup returns the regions that run an app.
func (f *Finder) Lookup(ctx context.Context, req *routerv1.LookupRequest) (*routerv1.LookupResponse, error) {
	app := fleet.App(req.GetApp())
	if err := f.Check(app); err != nil {
		return nil, err
	}
	statuses := f.cfg.Directory.AppStatuses(app)
	p := plan.ForLookup(statuses)
	parts := p.NotAsked
	machines := map[fleet.Region]int{}
	var newestEnd time.Time
	for _, a := range f.askUnproven(ctx, app, p.Ask, directory.Lists(statuses)) {
		parts = append(parts, a.Part)
		machines[a.Part.Region] = a.Machines
		if a.NewestEnd.After(newestEnd) {
			newestEnd = a.NewestEnd
		}
	}
	parts = plan.RecheckPruned(parts, newestEnd, f.cfg.Now().Time())
	_, ever := f.cfg.Directory.Age()
	return f.answer(statuses, machines, parts, len(statuses) > 0 && coverage.Complete(parts, ever)), nil
}

// Collect is Lookup for a caller that needs the machines too. It asks the regions only through a watch.
func (f *Finder) Collect(ctx context.Context, r appstate.Router, app fleet.App, hello *routerv1.WatchHello) (*routerv1.LookupResponse, *appstate.State, error) {
	if err := f.Check(app); err != nil {
		return nil, nil, err
	}
	statuses := f.cfg.Directory.AppStatuses(app)
	state, err := appstate.Collect(ctx, r, string(app), hello, statuses)
	if err != nil {
		return nil, nil, err
	}
	machines := map[fleet.Region]int{}
	for _, c := range state.Found { // in any order
		if c.GetCurrent() {
			machines[fleet.Region(c.Region)]++
		}
	}
	return f.answer(statuses, machines, state.Parts, state.Complete), state, nil
}

// answer lists the regions in which the directory has an app, and those that have shown machines of it.
func (f *Finder) answer(statuses []directory.AppStatus, machines map[fleet.Region]int, parts []coverage.Part, complete bool) *routerv1.LookupResponse {
	resp := &routerv1.LookupResponse{Coverage: coverage.Protos(parts), Complete: complete}
	for _, st := range statuses {
		st.Class = cmp.Or(st.Class, appreport.Class(bits.Len64(uint64(max(machines[st.Region], 0)))))
		if st.Class > 0 {
			resp.Regions = append(resp.Regions, foundIn(st))
		}
	}
	here, _ := f.cfg.Directory.Age()
	resp.DirectoryAgeMs = directorycopy.AgeMS(here)
	slices.SortFunc(resp.Regions, func(a, b *routerv1.Found) int {
		return cmp.Or(cmp.Compare(f.rank(a), f.rank(b)), cmp.Compare(a.GetRegion(), b.GetRegion()))
	})
	f.cfg.Lookups.WithLabelValues(strconv.FormatBool(resp.Complete)).Inc()
	return resp
}

// Statuses returns each region's status for an app. If the directory has the app nowhere, a region is
// pruned only if it says so itself now.
func (f *Finder) Statuses(ctx context.Context, app fleet.App) []directory.AppStatus {
	statuses := f.cfg.Directory.AppStatuses(app)
	if directory.Lists(statuses) {
		return statuses
	}
	var regions []fleet.Region
	var pruned []*directory.AppStatus
	for i, st := range statuses {
		if st.MayPrune() {
			regions = append(regions, st.Region)
			pruned = append(pruned, &statuses[i])
		}
	}
	for i, a := range f.askUnproven(ctx, app, regions, false) {
		if a.SaysNone() {
			pruned[i].Part.AsOf = a.Part.AsOf
		} else {
			*pruned[i] = pruned[i].Unasked()
		}
	}
	return statuses
}

func foundIn(st directory.AppStatus) *routerv1.Found {
	least, _ := st.Class.Bounds()
	return &routerv1.Found{
		Region: string(st.Region), Class: uint32(st.Class), AtLeast: uint32(least), Locality: st.Locality,
		Held: st.Braked, Draining: st.Draining, HomeOnly: st.HomeOnly,
	}
}

// askUnproven asks regions, in parallel, whether they run an app. They are the regions that
// the directory can neither confirm nor rule out. listed says that it has the app in some other region.
func (f *Finder) askUnproven(ctx context.Context, app fleet.App, regions []fleet.Region, listed bool) []plan.LookupAnswer {
	if len(regions) == 0 {
		return nil
	}
	if !listed {
		ctx = regionclient.Unlisted(ctx)
	}
	at, limited := ctx.Deadline()
	hurried := limited && time.Until(at) < lookupTime
	ctx, cancel := context.WithTimeout(ctx, lookupTime)
	defer cancel()
	return regionclient.AskAll(regions, func(region fleet.Region) plan.LookupAnswer {
		return f.askOneUnproven(ctx, app, region, listed, hurried)
	})
}

func (f *Finder) askOneUnproven(ctx context.Context, app fleet.App, region fleet.Region, listed, hurried bool) plan.LookupAnswer {
	c := f.cfg.Regions.Client(region)
	if a, ok := c.CachedAnswer(app); ok && (listed || !a.SaysNone()) { // the app may have been published since
		return a
	}
	st, _ := f.cfg.Directory.AppStatus(region, app)
	if !c.AllowUnprovenLookup(ctx) {
		st = st.Unasked()
		st.Part.Region, st.Part.State = region, coverage.PrunedStale
		st.Part.Detail = "not queried: the router's rate limit for lookups in this region was reached"
		return plan.LookupAnswer{Part: st.Part}
	}
	got := c.Query(ownquery.Mark(ctx), &regionv1.QueryRequest{
		App: string(app), Sql: countSQL,
		Args: []*clusterv1.Value{{Kind: &clusterv1.Value_Text{Text: []byte(app)}}}, TimeoutMs: lookupTime.Milliseconds(),
	}, regionclient.SpoolIn(spool.InMemory()))
	a := plan.LookupAnswer{Part: got.Part, NewestEnd: got.NewestEnd}
	if count, ok := got.Single(); ok {
		a.Machines = int(count.Int)
	} else if got.Part.State.Covered() || got.Part.State == coverage.Stale {
		a.Part.State, a.Part.Detail = coverage.Refused, "it did not return a valid number of machines"
	}
	if a.SaysNone() && st.MayPrune() {
		a.Part.State = coverage.Pruned // the directory was right
	}
	if holdsForOthers(got, hurried) {
		c.CacheAnswer(app, a)
	}
	return a
}

// holdsForOthers reports whether other callers may get the same answer. hurried says that this caller
// has allowed less than lookupTime.
func holdsForOthers(got regionclient.Answer, hurried bool) bool {
	return !got.Skipped && got.Code != codes.Canceled && (!hurried || got.Part.State != coverage.Timeout)
}

// rank is lowest for the regions of the router's own locality, and highest for draining regions.
func (f *Finder) rank(found *routerv1.Found) (rank int) {
	if f.cfg.Locality == "" || found.GetLocality() != f.cfg.Locality {
		rank++
	}
	if found.GetDraining() {
		rank += 2
	}
	return rank
}
