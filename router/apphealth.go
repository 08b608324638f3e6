package router

import (
	"context"
	"errors"
	"io"
	"sync"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/app/apphealth"
	"github.com/firebreak-dev/firebreak/internal/fleet/app/applist"
	"github.com/firebreak-dev/firebreak/internal/fleet/coverage"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
	"github.com/firebreak-dev/firebreak/router/monitor/overview"
)

const (
	maxCountedApps = 100_000 // in one region's answer
	// A list is reused for this time per app and region, so a large fleet is asked less often:
	// 10,000 apps in each of 30 regions every 15 s.
	reusePerCount = 50 * time.Microsecond
)

// sharedAppList lets all callers share one round of requests to the regions. It holds nothing while
// nobody asks. Safe for concurrent use.
type sharedAppList struct {
	mu    sync.Mutex
	round func() *applist.List // nil if there is none
}

// get returns the list of the current round, or of a new one that calls count.
func (s *sharedAppList) get(count func() (list *applist.List, reuse time.Duration)) *applist.List {
	s.mu.Lock()
	if s.round == nil {
		s.round = sync.OnceValue(func() (list *applist.List) {
			var reuse time.Duration
			defer func() { time.AfterFunc(reuse, s.forget) }()
			list, reuse = count()
			return list
		})
	}
	round := s.round
	s.mu.Unlock()
	return round()
}

func (s *sharedAppList) forget() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.round = nil
}

// AppHealth implements [web.Router].
func (s *service) AppHealth(ctx context.Context) *applist.List {
	return s.appList.get(func() (*applist.List, time.Duration) {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), askTimeout) // other callers may wait for it
		defer cancel()
		return s.countApps(ctx)
	})
}

// ListAppHealth sends the counts of every app.
func (s *service) ListAppHealth(_ *routerv1.ListAppHealthRequest, stream routerv1.RouterService_ListAppHealthServer) error {
	for _, app := range s.AppHealth(stream.Context()).Apps {
		resp := &routerv1.ListAppHealthResponse{App: app.Name, Regions: map[string]*regionv1.MachineCount{}}
		for _, part := range app.Regions {
			if part.Count == nil {
				resp.Unknown = append(resp.Unknown, part.Region)
			} else {
				resp.Regions[part.Region] = part.Count.Proto()
			}
		}
		if err := stream.Send(resp); err != nil {
			return err
		}
	}
	return nil
}

// appCounts is the answer of one region.
type appCounts map[fleet.App]apphealth.Count

// countApps asks all regions, in parallel.
func (s *service) countApps(ctx context.Context) (_ *applist.List, reuse time.Duration) {
	regions := s.directory.counted()
	answers := make([]answer, len(regions))
	var all sync.WaitGroup
	for i, name := range regions {
		c := s.regions.client(name)
		all.Go(func() { answers[i] = c.ask(ctx, c.readCounts) })
	}
	all.Wait()
	list := &applist.List{}
	parts := map[string][]applist.Part{}
	for _, a := range answers {
		list.Coverage = append(list.Coverage, a.part)
		s.eachAppPart(a, func(app fleet.App, p applist.Part) {
			parts[string(app)] = append(parts[string(app)], p)
			reuse += reusePerCount
		})
	}
	_, age := s.directory.age()
	list.Complete = coverage.Complete(list.Coverage, age)
	list.Apps = applist.Rank(parts, overview.CompareNames)
	return list, reuse
}

// eachAppPart calls add for each app of a region. Only a live answer counts. Otherwise the directory
// says which apps are unknown there.
func (s *service) eachAppPart(a answer, add func(fleet.App, applist.Part)) {
	region := a.part.Region
	live := a.part.State == coverage.Live
	var counts appCounts
	if live {
		counts, _ = a.message.(appCounts)
	}
	whole, _ := s.directory.appStatus(region, "")
	for app, count := range counts {
		if whole.Draining {
			count = apphealth.Count{OutOfService: count.All() + count.OutOfService}
		}
		add(app, applist.Part{Region: string(region), Count: &count})
	}
	silent := a.part.State == coverage.Unreachable || a.part.State == coverage.Timeout
	for _, app := range s.directory.apps(region) {
		if _, counted := counts[app]; counted {
			continue
		}
		if st, _ := s.directory.appStatus(region, app); st.Class > 0 && (!live || st.Braked) {
			least, _ := st.Class.Bounds()
			add(app, applist.Part{Region: string(region), AtLeast: uint32(least), Silent: silent, Held: st.Braked})
		}
	}
}

// readCounts is a request for the appCounts of one gateway.
func (c *regionClient) readCounts(ctx context.Context, g gateway) (_ answer, err error) {
	defer c.recoverPanic(&err)
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	sent := c.now().Time()
	stream, err := regionv1.NewRegionServiceClient(g.conn).CountMachines(ctx, &regionv1.CountMachinesRequest{})
	if err != nil {
		return answer{}, err
	}
	counts := appCounts{}
	for {
		resp, err := stream.Recv()
		switch {
		case errors.Is(err, io.EOF):
			return answer{}, status.Error(codes.DataLoss, "the region's answer is truncated")
		case status.Code(err) == codes.Unimplemented:
			return answer{}, status.Error(codes.Unimplemented, "its gateways run a release that does not count healthy machines: upgrade them")
		case err != nil:
			return answer{}, err
		case len(counts)+len(resp.GetApps()) > maxCountedApps:
			return answer{}, status.Errorf(codes.ResourceExhausted, "it has more than %d apps, which is the limit of this list", maxCountedApps)
		}
		for _, one := range resp.GetApps() {
			if app := fleet.App(one.GetApp()); app.Check() == nil {
				counts[app] = apphealth.FromProto(one.GetCount())
			}
		}
		if resp.GetCoverage() != nil {
			return answer{message: counts, part: fromRegion(resp.GetCoverage(), sent)}, nil
		}
	}
}
