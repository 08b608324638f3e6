package fleetbench

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/firebreak-dev/firebreak/internal/dev/devfleet"
	"github.com/firebreak-dev/firebreak/internal/dev/load/openloop"
	"github.com/firebreak-dev/firebreak/internal/dev/real"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/lab/bench"
	clusterv1 "github.com/firebreak-dev/firebreak/proto/firebreak/cluster/v1"
	globalv1 "github.com/firebreak-dev/firebreak/proto/firebreak/global/v1"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
)

// directorySize is the size of the benches "directory" and "watched".
type directorySize struct {
	regions, apps int           // apps of each region
	regionsOfApp  int           // each app runs in so many regions
	steady        time.Duration // how long the fleet is measured once it is full
}

const newAppRate = 5 // a second, in the whole fleet

func millionPairs(ctx context.Context, r *bench.Run) error {
	return directory(ctx, r, directorySize{regions: 64, regionsOfApp: 4, apps: r.Scaled(15_625), steady: 20 * time.Second})
}

// directoryFleet is a global node and a router, with gateways that this process plays.
type directoryFleet struct {
	processes
	run            *bench.Run
	global, router devfleet.Node
	gateways       []*playedGateway
	pairs          int
	globalMB       float64 // the most memory that was read
	routerMB       float64
}

// startDirectoryFleet returns a fleet whose router has the whole directory.
func startDirectoryFleet(ctx context.Context, r *bench.Run, size directorySize) (f *directoryFleet, err error) {
	f = &directoryFleet{run: r}
	if f.processes, err = open(ctx, r, real.Config{Spec: numberedRegions(size.regions, 1), Bare: true}); err != nil {
		return nil, err
	}
	f.global, f.router = f.Plan().Of(devfleet.Global)[0], f.Plan().Of(devfleet.Router)[0]
	return f, f.fill(ctx, size.apps, size.regionsOfApp)
}

// directory measures a global node, and a router that only copies the directory.
func directory(ctx context.Context, r *bench.Run, size directorySize) error {
	f, err := startDirectoryFleet(ctx, r, size)
	if err != nil {
		return err
	}
	if err := f.addApps(ctx, size.steady); err != nil {
		return err
	}
	if err := f.askQuestions(ctx); err != nil {
		return err
	}
	for _, n := range []devfleet.Node{f.router, f.global} {
		if err := f.restart(ctx, n); err != nil {
			return err
		}
	}
	r.Count(fmt.Sprintf("%d pairs: memory of the global node", size.regions*size.apps), f.globalMB, "MB", bench.AtMost(500))
	r.Count("memory of the router", f.routerMB, "MB", bench.AtMost(300))
	return nil
}

// usages reads the usage of the global node and of the router.
func (f *directoryFleet) usages() (global, router usage, err error) {
	global, err = usageOf(f.PID(f.global))
	router, routerErr := usageOf(f.PID(f.router))
	f.globalMB, f.routerMB = max(f.globalMB, global.memoryMB), max(f.routerMB, router.memoryMB)
	return global, router, errors.Join(err, routerErr)
}

// fill starts the fleet. All regions report all their apps at once.
func (f *directoryFleet) fill(ctx context.Context, apps, regionsOfApp int) error {
	if err := f.Start(ctx, f.global, f.router); err != nil {
		return err
	}
	if err := f.AddRegions(ctx, f.global); err != nil {
		return err
	}
	begun := time.Now()
	for i, node := range f.Plan().Of(devfleet.Region) {
		counts := make(map[fleet.App]int, apps)
		for n := range apps {
			counts[fleet.App(fmt.Sprintf("customer-%02d-%07d", i/regionsOfApp, n))] = 1 + n%5
		}
		g, err := playGateway(ctx, f.run, f.processes, node, counts)
		if err != nil {
			return err
		}
		f.gateways, f.pairs = append(f.gateways, g), f.pairs+apps
	}
	if err := f.awaitProven(ctx); err != nil {
		return err
	}
	global, router, err := f.usages()
	f.run.Note("all regions report at once: %.0f s; global node %s; router %s", time.Since(begun).Seconds(), global.total(), router.total())
	return err
}

// awaitProven waits until the router has all pairs, and each region has confirmed its own to the
// global node and to the router.
func (f *directoryFleet) awaitProven(ctx context.Context) error {
	return awaitFor(ctx, 5*timeout, 250*time.Millisecond, "the whole directory", func() error {
		list, err := f.Global(f.global).ListRegions(ctx, &globalv1.ListRegionsRequest{})
		for _, region := range list.GetRegions() {
			if len(region.GetReporters()) == 0 {
				return fmt.Errorf("region %s has not confirmed its apps", region.GetRegion())
			}
		}
		if err != nil {
			return err
		}
		s, err := f.Router(f.router).Status(ctx, &routerv1.StatusRequest{})
		if err != nil || s.GetEdges() != uint64(f.pairs) || s.GetGlobalNode() == "" {
			return errors.Join(err, fmt.Errorf("the router has %d of %d pairs, and follows %q", s.GetEdges(), f.pairs, s.GetGlobalNode()))
		}
		for _, region := range s.GetRegions() {
			if state := region.GetCoverage().GetState(); state != clusterv1.CoverageState_COVERAGE_STATE_PRUNED {
				return fmt.Errorf("region %s is %v at the router", region.GetRegion(), state)
			}
		}
		return nil
	})
}

// addApps gives the regions new apps in turn, and waits for each at the router.
func (f *directoryFleet) addApps(ctx context.Context, d time.Duration) error {
	globalBefore, routerBefore, err := f.usages()
	if err != nil {
		return err
	}
	report, err := openloop.Run(ctx, openloop.Config{Rate: newAppRate, Duration: d, All: true}, func(ctx context.Context, i uint64, _ time.Time) error {
		g := f.gateways[int(i)%len(f.gateways)]
		apps := g.add(fleet.App(fmt.Sprint("new-", i)))
		return await(ctx, "a new app", func() error { // a lookup would ask the regions
			list, err := f.Router(f.router).ListRegions(ctx, &routerv1.ListRegionsRequest{})
			for _, r := range list.GetRegions() {
				if r.GetRegion() == string(g.node.Region) && r.GetApps() >= uint64(apps) {
					return nil
				}
			}
			return errors.Join(err, errors.New("the router does not know it"))
		})
	})
	if err != nil {
		return err
	}
	f.pairs += int(report.Sent)
	global, router, err := f.usages()
	f.run.Count("a new app is known at the router: p99", 1000*report.Latency.Quantile(0.99).Seconds(), "ms", bench.AtMost(1000))
	f.run.Note("%d new apps a second: global node %s; router %s", newAppRate, global.rates(globalBefore), router.rates(routerBefore))
	return errors.Join(err, report.First)
}

// askQuestions asks what the page asks.
func (f *directoryFleet) askQuestions(ctx context.Context) error {
	var slowest time.Duration
	for _, path := range []string{"status", "fleet", "apps", "apps?name=17", "apps?lost=true", "changes"} {
		begun := time.Now()
		if _, err := fetch(ctx, http.DefaultClient, "http://"+f.router.HTTP+"/api/v1/"+path, nil); err != nil {
			return err
		}
		f.run.Say("  %s: %v", path, time.Since(begun).Round(time.Millisecond))
		slowest = max(slowest, time.Since(begun))
	}
	f.run.Count("slowest response of the page", 1000*slowest.Seconds(), "ms", bench.AtMost(1000))
	_, _, err := f.usages()
	return err
}

// restart kills a node and starts it again.
func (f *directoryFleet) restart(ctx context.Context, n devfleet.Node) error {
	if err := f.Kill(ctx, n); err != nil {
		return err
	}
	begun := time.Now()
	if err := f.Start(ctx, n); err != nil {
		return err
	}
	if err := f.awaitProven(ctx); err != nil {
		return err
	}
	f.run.Count(fmt.Sprintf("%s is killed and restarted: all regions are confirmed again", n.Role), time.Since(begun).Seconds(), "s", bench.AtMost(30))
	global, router, err := f.usages()
	f.run.Note("after the restart of the %s: global node %s; router %s", n.Role, global.total(), router.total())
	return err
}
