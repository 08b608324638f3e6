package fleetbench

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/firebreak-dev/firebreak/internal/dev/real"
	"github.com/firebreak-dev/firebreak/internal/dev/realproxy"
	"github.com/firebreak-dev/firebreak/internal/lab/bench"
	"github.com/firebreak-dev/firebreak/internal/serve/config"
)

// bulkSize is a worker that gives all its machines new addresses, once in each run.
type bulkSize struct {
	machines, apps, runs int
	spread               time.Duration // the events of a run are spread over this time
}

// bulkBench returns a bench in which a daemon changes so many machines. Scale applies to the runs.
func bulkBench(machines int, start startDaemon) func(context.Context, *bench.Run) error {
	return func(ctx context.Context, r *bench.Run) error {
		size := bulkSize{machines: machines, apps: machines / 30, runs: r.Scaled(10), spread: time.Duration(machines) * 80 * time.Microsecond}
		return bulk(ctx, r, size, start)
	}
}

// bulkFleet is a region of three nodes, with an edge at home that is its own canary.
type bulkFleet struct {
	ceilingFleet
	bulkSize
	daemon bulkDaemon
	events []*bulkEvent
}

func bulk(ctx context.Context, r *bench.Run, size bulkSize, startDaemon startDaemon) (err error) {
	f := &bulkFleet{bulkSize: size}
	f.run = r
	if f.processes, err = start(ctx, r, real.Config{Spec: oneRegion(3), Bare: true}); err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	if err := f.prepareEvents(); err != nil {
		return err
	}
	if f.daemon, err = startDaemon(ctx, f); err != nil {
		return err
	}
	if err := errors.Join(f.startCanary(ctx), f.daemon.prepare(0), f.daemon.change(ctx), f.awaitRelease(ctx, 0)); err != nil {
		return err
	}
	var arrivals []float64
	slowest := map[string]float64{}
	for release := 1; release <= size.runs; release++ {
		if err := f.reset(ctx); err != nil {
			return err
		}
		took, delays, err := f.measure(ctx, release)
		if err != nil {
			return fmt.Errorf("run %d: %w", release, err)
		}
		arrivals = append(arrivals, took)
		detail := ""
		for _, kind := range slices.Sorted(maps.Keys(delays)) {
			slowest[kind] = max(slowest[kind], slices.Max(delays[kind]))
			detail += fmt.Sprintf("; %s %.2f", kind, delays[kind])
		}
		r.Note("run %d, in seconds: all machines %.2f%s", release, took, detail)
	}
	for _, kind := range slices.Sorted(maps.Keys(slowest)) {
		name := fmt.Sprintf("%s during a change of %d machines: slowest of %d runs", kind, size.machines, size.runs)
		if kind == failedCheck || kind == elsewhere {
			r.Count(name, slowest[kind], "s", bench.AtMost(1))
		} else { // it has no target
			r.Note("%s: %.2f s", name, slowest[kind])
		}
	}
	slices.Sort(arrivals)
	r.Note("all %d machines arrived after a median of %.2f s", size.machines, arrivals[len(arrivals)/2])
	return nil
}

// startCanary starts an edge whose template has a check.
func (f *bulkFleet) startCanary(ctx context.Context) (err error) {
	template := config.Template{From: filepath.Join(f.Dir(), "canary.tmpl"), To: filepath.Join(f.Dir(), "canary.txt"), Check: "test -e {}"}
	text := fmt.Sprintf("{{range endpoints %q}}{{.Address}}\n{{end}}", appName(0))
	if err := os.WriteFile(template.From, []byte(text), 0o600); err != nil {
		return err
	}
	f.edge, err = realproxy.Start(ctx, realproxy.Config{
		Fleet: f.Fleet, Binary: f.binary, Dir: filepath.Join(f.Dir(), "edge"), Home: "iad",
		Change: func(e *config.Edge) {
			e.XDS = config.XDS{}
			e.Templates = []config.Template{template}
		},
	})
	if err == nil {
		f.run.Cleanup(func() error { f.edge.Close(); return nil })
	}
	return err
}

// bulkAddress returns the address of a machine in a release.
func bulkAddress(release, machine int) string {
	return fmt.Sprintf("10.%d.%d.%d", release, machine>>8, machine&0xff)
}

// awaitRelease waits until the edge has a release of 50 apps from all over the list, and of the last one.
func (f *bulkFleet) awaitRelease(ctx context.Context, release int) error {
	prefix := fmt.Sprintf("10.%d.", release)
	for app := f.apps - 1; app >= 0; app -= max(1, f.apps/50) {
		want := (f.machines - app + f.apps - 1) / f.apps
		if err := f.awaitAddresses(ctx, 50*time.Millisecond, appName(app), prefix, want); err != nil {
			return err
		}
	}
	return nil
}

// reset undoes the events. It then rests, so that the node's limit of 5,000 rows a second delays no run.
func (f *bulkFleet) reset(ctx context.Context) error {
	for _, e := range f.events {
		if _, err := f.setEvent(ctx, e, false); err != nil {
			return err
		}
	}
	for _, e := range f.events {
		if err := f.awaitEvent(ctx, e, false); err != nil {
			return err
		}
	}
	return pause(ctx, time.Duration(f.machines)*100*time.Microsecond)
}

// measure changes all machines, and causes each event meanwhile. It returns the seconds that the machines
// took to the edge, and those of the events by kind.
func (f *bulkFleet) measure(ctx context.Context, release int) (took float64, delays map[string][]float64, err error) {
	if err := f.daemon.prepare(release); err != nil {
		return 0, nil, err
	}
	var mu sync.Mutex // guards delays
	delays = map[string][]float64{}
	g, ctx := errgroup.WithContext(ctx)
	began := time.Now()
	g.Go(func() error { return f.daemon.change(ctx) })
	g.Go(func() error {
		defer func() { took = time.Since(began).Seconds() }()
		return f.awaitRelease(ctx, release)
	})
	for i, e := range f.events {
		g.Go(func() error {
			step := f.spread / time.Duration(len(f.events))
			turn := (i + release) % len(f.events)
			seconds, err := f.cause(ctx, e, step*time.Duration(turn)+step*time.Duration(release%10)/10)
			mu.Lock()
			defer mu.Unlock()
			delays[e.kind] = append(delays[e.kind], seconds)
			return err
		})
	}
	err = g.Wait()
	return took, delays, err
}
