package proof

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/firebreak-dev/firebreak/internal/dev/devfleet"
	"github.com/firebreak-dev/firebreak/internal/dev/verify/judge"
	"github.com/firebreak-dev/firebreak/internal/engine/store/throttle"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/host/timing/backoff"
	"github.com/firebreak-dev/firebreak/internal/lab/uplink"
	"github.com/firebreak-dev/firebreak/internal/serve/config"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	"github.com/firebreak-dev/firebreak/router/catalog"
)

const (
	servedApp = "shop" // gets the judge's requests
	failures  = 50     // machines that fail during a storm
	maxHolds  = 4      // a storm that lacks CPU time lasts at most so many times Config.Hold
)

// stormRun is a storm among real nodes.
type stormRun struct {
	*stage
	storm   storm
	network *uplink.Network
	nodes   []devfleet.Node // the looping ones first; the gateways last
	proxy   *catalog.Client // has no home, so it learns everything through the router
	loops   []*loop
	result  stormResult
}

func (s storm) play(ctx context.Context, cfg Config, network *uplink.Network) (stormResult, error) {
	if s.nodes == simulatedNodes {
		return s.simulate(ctx, cfg.Hold)
	}
	r := &stormRun{storm: s, network: network}
	spec := devfleet.Spec{Regions: []fleet.Region{far}, Workers: s.nodes, Globals: 1, Routers: 1}
	cfg.edit = s.configure
	err := withMachines(ctx, cfg, spec, func(st *stage) (err error) {
		r.stage = st
		r.nodes = slices.Clone(st.Plan().In(far))
		slices.Reverse(r.nodes)
		r.proxy, err = catalog.New(catalog.Config{Routers: st.Plan().Addresses(devfleet.Router), TLS: st.EdgeTLS(), Metadata: true})
		if err != nil {
			return err
		}
		r.proxy.Watch(servedApp)
		r.proxy.Watch(loopApp)
		defer background(ctx, func(ctx context.Context) { st.runCatalog(ctx, r.proxy) })()
		for _, step := range []func(context.Context) error{r.prepare, r.limitUplinks, r.runLoops, r.awaitRecovery} {
			if err := step(ctx); err != nil {
				return err
			}
		}
		return nil
	})
	return r.result, err
}

func (s storm) configure(_ devfleet.Node, file config.File) {
	region, ok := file.(*config.Region)
	if !ok {
		return
	}
	region.Log.Level = "debug" // for failedProbes
	if s.fifth {
		region.RewriteMbit = s.scale(throttle.DefaultMbit)
	}
}

// prepare creates the table and the loops. It starts a machine on each node, and on the first node
// those that will fail.
func (r *stormRun) prepare(ctx context.Context) error {
	schema := &regionv1.AddSchemaRequest{Files: []*regionv1.SchemaFile{{Name: "jobs.sql", Sql: loopSchema}}}
	if _, err := r.Region(r.nodes[0]).AddSchema(ctx, schema); err != nil {
		return err
	}
	for _, n := range r.nodes[:r.storm.looping] {
		r.loops = append(r.loops, &loop{method: r.storm.method, node: n, client: r.Daemon(n), size: r.storm.size})
	}
	hosts := slices.Concat(slices.Repeat(r.nodes[:1], 1+failures), r.nodes)
	for number, n := range hosts {
		if err := r.tell(ctx, n, devfleet.Change{ID: servedMachine(number), App: servedApp}); err != nil {
			return err
		}
	}
	return await(ctx, patience, func(ctx context.Context) error {
		if view, _ := r.proxy.Lookup(servedApp); len(view.Endpoints) != len(hosts) {
			return fmt.Errorf("the proxy has %d of %d machines", len(view.Endpoints), len(hosts))
		}
		for _, n := range r.nodes {
			if _, err := r.storm.read(ctx, r.Region(n)); err != nil {
				return err
			}
		}
		return r.checkMembers(ctx)
	})
}

func servedMachine(number int) fleet.MachineID { return fleet.MachineID(fmt.Sprint("m", number)) }

// limitUplinks makes each node share one uplink with its machines.
func (r *stormRun) limitUplinks(ctx context.Context) error {
	view, _ := r.proxy.Lookup(servedApp)
	var hosts []uplink.Host
	for _, n := range r.nodes {
		h := uplink.Host{Listeners: []string{n.Gossip, n.GRPC}, IPs: []string{r.DialsFrom(n)}}
		for _, e := range view.Candidates {
			if e.Worker == string(n.Name) {
				h.IPs = append(h.IPs, e.Addresses...)
			}
		}
		hosts = append(hosts, h)
	}
	return r.network.Limit(ctx, r.storm.scale(uplinkMbit), hosts, r.DialsFrom(r.Plan().Of(devfleet.Router)[0]))
}

// runLoops runs the loops under the judge, and fills in the result.
func (r *stormRun) runLoops(ctx context.Context) (err error) {
	if r.result.usual, err = r.failMachine(ctx, failures); err != nil {
		return err
	}
	start, err := r.network.Sample(ctx)
	if err != nil {
		return err
	}
	client := &http.Client{Transport: r.proxy.Transport()}
	defer client.CloseIdleConnections()
	route := judge.Route{
		Proxy: "the catalog", App: servedApp, Every: 20 * time.Millisecond,
		Send: judge.HTTP(servedApp, judge.Request{Client: client}),
	}
	defer judge.Start(func(request judge.Result) { r.result.requests = append(r.result.requests, request) }, route)()

	g, ctx := errgroup.WithContext(ctx)
	storming, stop := context.WithCancel(ctx)
	defer stop()
	for _, l := range r.loops {
		g.Go(func() error { return l.run(ctx, storming) })
	}
	g.Go(func() error { return r.failMachines(ctx) })
	g.Go(func() error {
		r.result.suspicion = r.watchMembers(ctx, storming)
		return nil
	})
	g.Go(func() error {
		defer stop()
		return r.measure(ctx, start)
	})
	return g.Wait()
}

// measure takes the rates, and returns when the loops should stop.
func (r *stormRun) measure(ctx context.Context, start uplink.Sample) error {
	_ = backoff.Wait(ctx, stormOnset) // if ctx ends, the sample fails
	onset, err := r.network.Sample(ctx)
	if err != nil {
		return err
	}
	_ = backoff.Wait(ctx, r.cfg.Hold)
	if r.storm.alarm && !r.cfg.Busy {
		if err := r.awaitAlarm(ctx, true); err != nil {
			return err
		}
	}
	end, err := r.network.Sample(ctx)
	// Without spare CPU time, the onset ends late. It adds a fixed number of bytes, so a longer run
	// brings the mean below the target, unless the node keeps sending too much.
	mayExtend := r.storm.lacksCPU() && !r.cfg.Busy
	for holds := 1; mayExtend && holds < maxHolds && err == nil && end.Since(onset).Busiest > maxNodeMbit; holds++ {
		_ = backoff.Wait(ctx, r.cfg.Hold)
		end, err = r.network.Sample(ctx)
	}
	if err != nil {
		return err
	}
	r.result.onset = onset.Since(start)
	r.result.steady = end.Since(onset)
	r.result.whole = end.Since(start)
	return nil
}

// failMachines spreads the failures over the storm, its onset included.
func (r *stormRun) failMachines(ctx context.Context) error {
	var g errgroup.Group
	took := make([]time.Duration, failures)
	for number := range failures {
		g.Go(func() (err error) {
			_ = backoff.Wait(ctx, (stormOnset+r.cfg.Hold)*time.Duration(number)/failures) // if ctx ends, the write fails
			took[number], err = r.failMachine(ctx, number)
			return err
		})
	}
	err := g.Wait()
	r.result.slowest = slices.Max(took)
	return err
}

// failMachine reports a failed check at the first node, and returns how long the proxy still uses the machine.
func (r *stormRun) failMachine(ctx context.Context, number int) (time.Duration, error) {
	begun := time.Now()
	id := servedMachine(number)
	if err := r.tell(ctx, r.nodes[0], devfleet.Change{ID: id, Health: regionv1.HealthStatus_HEALTH_STATUS_FAILING}); err != nil {
		return 0, err
	}
	err := await(ctx, patience, func(context.Context) error {
		view, _ := r.proxy.Lookup(servedApp)
		if slices.ContainsFunc(view.Endpoints, func(e catalog.Endpoint) bool { return e.Machine == string(id) }) {
			return fmt.Errorf("the proxy still uses the failing machine %s", id)
		}
		return nil
	})
	return time.Since(begun), err
}

// awaitAlarm waits until the first node has an alarm that names the loop's table, or until it has none.
func (r *stormRun) awaitAlarm(ctx context.Context, raised bool) error {
	return await(ctx, patience, func(ctx context.Context) error {
		status, err := r.Daemon(r.nodes[0]).Status(ctx, &regionv1.StatusRequest{})
		if err != nil {
			return err
		}
		i := slices.Index(status.AlarmKinds, string(alarm.WriteStorm))
		if !raised && i < 0 || raised && i >= 0 && strings.Contains(status.Alarms[i], r.storm.table) {
			return nil
		}
		return errors.Join(fmt.Errorf("the alarms are %q; want one for the loop: %t", status.Alarms, raised), backoff.Wait(ctx, time.Second))
	})
}

// awaitRecovery waits until the alarm has cleared, and all nodes and the proxy have the last values.
func (r *stormRun) awaitRecovery(ctx context.Context) error {
	for _, n := range r.nodes {
		if err := r.awaitValues(ctx, func() (map[string]string, error) { return r.storm.read(ctx, r.Daemon(n)) }); err != nil {
			return fmt.Errorf("at %v: %w", n, err)
		}
	}
	if r.storm.table == byPublish.table {
		if err := r.awaitValues(ctx, r.readProxy); err != nil {
			return fmt.Errorf("at the proxy: %w", err)
		}
	}
	return r.awaitAlarm(ctx, false)
}

func (r *stormRun) readProxy() (map[string]string, error) {
	values := map[string]string{}
	view, _ := r.proxy.Lookup(loopApp)
	for _, e := range view.Candidates {
		values[e.Machine] = e.Metadata
	}
	return values, nil
}

func (r *stormRun) awaitValues(ctx context.Context, read func() (map[string]string, error)) error {
	return await(ctx, patience, func(context.Context) error {
		values, err := read()
		for _, l := range r.loops {
			if err == nil {
				err = l.check(values)
			}
		}
		return err
	})
}
