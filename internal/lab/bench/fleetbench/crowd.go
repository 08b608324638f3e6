package fleetbench

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/firebreak-dev/firebreak/internal/dev/devfleet"
	"github.com/firebreak-dev/firebreak/internal/dev/load/openloop"
	"github.com/firebreak-dev/firebreak/internal/dev/real"
	"github.com/firebreak-dev/firebreak/internal/lab/bench"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	"github.com/firebreak-dev/firebreak/router/catalog"
)

// crowdSize is the size of the bench "crowd".
type crowdSize struct {
	proxies  int // a multiple of crowdGroups
	duration time.Duration
}

const (
	crowdApps     = 100
	crowdGroups   = 10  // each proxy watches a tenth of the apps, so a change is for a tenth of the proxies
	crowdMachines = 10  // of each app
	crowdRate     = 100 // changes a second
)

func thousandProxies(ctx context.Context, r *bench.Run) error {
	return manyProxies(ctx, r, crowdSize{proxies: crowdGroups * r.Scaled(1000/crowdGroups), duration: 30 * time.Second})
}

// crowd is many catalogs at one router, each with its own certificate and connection.
//
// Changes have numbers. Change n is about the app n % crowdApps, and gives one of its machines
// the address number n. Those below crowdApps are the first state.
type crowd struct {
	processes
	run      *bench.Run
	router   devfleet.Node
	catalogs []*catalog.Client

	mu        sync.Mutex // guards the fields below
	due       map[int]time.Time
	next      int             // number of the next change
	delivered openloop.Sample // from the time when a change was due until a catalog showed it
}

// manyProxies measures how changes reach many proxies, and how these return to a router.
func manyProxies(ctx context.Context, r *bench.Run, size crowdSize) (err error) {
	c := &crowd{run: r, due: map[int]time.Time{}, next: crowdApps}
	if c.processes, err = start(ctx, r, real.Config{Spec: oneRegion(1), Bare: true}); err != nil {
		return err
	}
	c.router = c.Plan().Of(devfleet.Router)[0]
	var machines []*regionv1.Machine
	for i := range crowdApps * crowdMachines {
		machines = append(machines, crowdMachine(i%crowdApps, i/crowdApps))
	}
	if err := publish(ctx, c.worker(), machines...); err != nil {
		return err
	}
	if err := c.connect(ctx, size.proxies); err != nil {
		return err
	}
	if err := c.measureChanges(ctx, size.duration); err != nil {
		return err
	}
	return c.restartRouter(ctx)
}

func (c *crowd) worker() regionClient { return c.Daemon(c.Plan().In("iad")[0]) }

// crowdMachine returns a machine of the app of change n. Only machine 0 changes.
func crowdMachine(n, machine int) *regionv1.Machine {
	app := appName(n % crowdApps)
	m := machineOf(app, fmt.Sprint(app, "-", machine), int64(n))
	m.Services = []*regionv1.Service{{Name: "http", Port: uint32(8000 + machine)}}
	return m
}

// connect starts all catalogs at once. They have no check, so no change waits for a trial.
func (c *crowd) connect(ctx context.Context, proxies int) error {
	var runs []func(context.Context) error
	for i := range proxies {
		name := fmt.Sprint("proxy-", i)
		tls, err := c.ProxyTLS(name)
		if err != nil {
			return err
		}
		one, err := catalog.New(catalog.Config{Routers: []string{c.router.GRPC}, TLS: tls, Client: name})
		if err != nil {
			return err
		}
		shown := map[string]int{}
		for app := i % crowdGroups; app < crowdApps; app += crowdGroups {
			one.Watch(appName(app))
			shown[appName(app)] = app
		}
		c.catalogs = append(c.catalogs, one)
		runs = append(runs, one.Run, func(ctx context.Context) error { return c.observe(ctx, one, shown) })
	}
	runUntilRelease(ctx, c.run, runs...)
	return c.awaitCurrent(ctx)
}

// observe records the changes that a catalog shows, until ctx ends. shown has the last change
// of each of its apps.
func (c *crowd) observe(ctx context.Context, one *catalog.Client, shown map[string]int) error {
	for ctx.Err() == nil {
		changed := one.Changed()
		for app, last := range shown {
			if view, _ := one.Lookup(app); len(view.Endpoints) > 0 {
				address := netip.MustParseAddr(view.Endpoints[0].Addresses[0]).As4()
				for n := int(address[1])<<16 | int(address[2])<<8 | int(address[3]); last < n; shown[app] = last {
					last += crowdApps // a later change replaces those before it
					c.deliver(last)
				}
			}
		}
		select {
		case <-changed:
		case <-ctx.Done():
		}
	}
	return nil
}

func (c *crowd) deliver(n int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.delivered.Add(time.Since(c.due[n]))
}

// awaitCurrent waits until each catalog has a current answer about each of its apps.
func (c *crowd) awaitCurrent(ctx context.Context) error {
	return await(ctx, "all proxies", func() error {
		for i, one := range c.catalogs {
			for app := i % crowdGroups; app < crowdApps; app += crowdGroups {
				if view, _ := one.Lookup(appName(app)); view.Age > 0 || len(view.Endpoints) != crowdMachines {
					return errors.Join(one.Err(), fmt.Errorf("proxy %d has no current answer about %s", i, appName(app)))
				}
			}
		}
		return nil
	})
}

// change makes changes for some time. It returns their latencies once all proxies show them.
func (c *crowd) change(ctx context.Context, d time.Duration) (*openloop.Sample, error) {
	c.mu.Lock()
	first := c.next
	c.delivered = openloop.Sample{}
	c.mu.Unlock()
	sent, err := offer(ctx, openloop.Config{Rate: crowdRate, Duration: d, All: true}, func(ctx context.Context, _ uint64, due time.Time) error {
		c.mu.Lock()
		n := c.next
		c.next, c.due[n] = n+1, due
		c.mu.Unlock()
		return publish(ctx, c.worker(), crowdMachine(n, 0))
	})
	if err != nil {
		return nil, err
	}
	var all openloop.Sample
	err = await(ctx, fmt.Sprintf("changes %d and later", first), func() error {
		c.mu.Lock()
		defer c.mu.Unlock()
		if all = c.delivered; all.Count() != int(sent)*len(c.catalogs)/crowdGroups {
			return fmt.Errorf("%d changes were shown %d times", sent, all.Count())
		}
		return nil
	})
	return &all, err
}

func (c *crowd) measureChanges(ctx context.Context, d time.Duration) error {
	pids := []int{c.PID(c.router), os.Getpid()}
	before, err := usagesOf(pids...)
	if err != nil {
		return err
	}
	latency, err := c.change(ctx, d)
	if err != nil {
		return err
	}
	after, err := usagesOf(pids...)
	if err != nil {
		return err
	}
	name := fmt.Sprintf("%d proxies, from a write until a proxy has it", len(c.catalogs))
	c.run.Count(name+": p50", 1000*latency.Quantile(0.5).Seconds(), "ms", bench.AtMost(20))
	c.run.Count(name+": p99", 1000*latency.Quantile(0.99).Seconds(), "ms", bench.AtMost(100))
	c.run.Note("%d changes a second: router %s; all proxies together %s", crowdRate, after[0].rates(before[0]), after[1].rates(before[1]))
	return nil
}

func (c *crowd) restartRouter(ctx context.Context) error {
	if err := c.Kill(ctx, c.router); err != nil {
		return err
	}
	begun := time.Now()
	err := await(ctx, "the loss of the router", func() error {
		if slices.ContainsFunc(c.catalogs, func(one *catalog.Client) bool { return one.Err() == nil }) {
			return errors.New("a proxy has not noticed it")
		}
		return nil
	})
	if err = errors.Join(err, c.Start(ctx, c.router)); err != nil {
		return err
	}
	if err := c.awaitCurrent(ctx); err != nil {
		return err
	}
	c.run.Count("the router is killed and restarted: all proxies are current", time.Since(begun).Seconds(), "s", bench.AtMost(10))
	router, err := usagesOf(c.PID(c.router))
	if err != nil {
		return err
	}
	c.run.Note("until then: router %s", router[0].total())
	latency, err := c.change(ctx, time.Second)
	if err == nil {
		c.run.Count("slowest change in the second after that", 1000*latency.Max().Seconds(), "ms", bench.AtMost(1000))
	}
	return err
}
