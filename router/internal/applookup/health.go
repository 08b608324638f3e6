package applookup

import (
	"context"
	"sync"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/app/apphealth"
	"github.com/firebreak-dev/firebreak/internal/fleet/app/applist"
	"github.com/firebreak-dev/firebreak/internal/fleet/coverage"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
	"github.com/firebreak-dev/firebreak/router/internal/regionclient"
	"github.com/firebreak-dev/firebreak/router/monitor/overview"
)

const (
	countTimeout = 3 * time.Second // for the answers of all regions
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

// AppHealth asks every region for the healthy machines of all apps.
func (f *Finder) AppHealth(ctx context.Context) *applist.List {
	return f.appList.get(func() (*applist.List, time.Duration) {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), countTimeout) // other callers may wait for it
		defer cancel()
		return f.countApps(ctx)
	})
}

// ListAppHealth sends the counts of every app.
func (f *Finder) ListAppHealth(_ *routerv1.ListAppHealthRequest, stream routerv1.RouterService_ListAppHealthServer) error {
	for _, app := range f.AppHealth(stream.Context()).Apps {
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

// countApps asks all regions, in parallel.
func (f *Finder) countApps(ctx context.Context) (_ *applist.List, reuse time.Duration) {
	answers := regionclient.AskAll(f.cfg.Directory.Counted(), func(name fleet.Region) regionclient.Answer {
		return f.cfg.Regions.Client(name).CountMachines(ctx)
	})
	list := &applist.List{}
	parts := map[string][]applist.Part{}
	for _, a := range answers {
		list.Coverage = append(list.Coverage, a.Part)
		f.eachAppPart(a, func(app fleet.App, p applist.Part) {
			parts[string(app)] = append(parts[string(app)], p)
			reuse += reusePerCount
		})
	}
	_, age := f.cfg.Directory.Age()
	list.Complete = coverage.Complete(list.Coverage, age)
	list.Apps = applist.Rank(parts, overview.CompareNames)
	return list, reuse
}

// eachAppPart calls add for each app of a region. Only a live answer counts. Otherwise the directory
// says which apps are unknown there.
func (f *Finder) eachAppPart(a regionclient.Answer, add func(fleet.App, applist.Part)) {
	region := a.Part.Region
	live := a.Part.State == coverage.Live
	var counts regionclient.AppCounts
	if live {
		counts, _ = a.Message.(regionclient.AppCounts)
	}
	whole, _ := f.cfg.Directory.AppStatus(region, "")
	for app, count := range counts {
		if whole.Draining {
			count = apphealth.Count{OutOfService: count.All() + count.OutOfService}
		}
		add(app, applist.Part{Region: string(region), Count: &count})
	}
	silent := a.Part.State == coverage.Unreachable || a.Part.State == coverage.Timeout
	for _, app := range f.cfg.Directory.Apps(region) {
		if _, counted := counts[app]; counted {
			continue
		}
		if st, _ := f.cfg.Directory.AppStatus(region, app); st.Class > 0 && (!live || st.Braked) {
			least, _ := st.Class.Bounds()
			add(app, applist.Part{Region: string(region), AtLeast: uint32(least), Silent: silent, Held: st.Braked})
		}
	}
}
