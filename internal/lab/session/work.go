package session

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"os/signal"
	"syscall"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/lab"
	"github.com/firebreak-dev/firebreak/internal/lab/edge"
	"github.com/firebreak-dev/firebreak/internal/lab/poison"
	"github.com/firebreak-dev/firebreak/internal/lab/propagation"
	"github.com/firebreak-dev/firebreak/internal/lab/real"
	"github.com/firebreak-dev/firebreak/internal/lab/trace"
	"github.com/firebreak-dev/firebreak/internal/lab/traffic"
	"github.com/firebreak-dev/firebreak/router/catalog"
)

// syncWithin bounds the wait for the first load and for the watches.
const syncWithin = 2 * time.Minute

// prepare makes everything that connects to the federation, which is ready. It starts nothing.
func (s *session) prepare(ctx context.Context) (err error) {
	plan := s.federation.Plan()
	routers := plan.Addresses(lab.Router)
	if s.catalog, err = catalog.New(catalog.Config{Routers: routers, TLS: s.federation.EdgeTLS(), Client: "dev", NoCanary: true}); err != nil {
		return fmt.Errorf("catalog: %w", err)
	}
	s.meter = &lab.Meter{Plan: plan, Ends: s.federation.Ends, Metrics: s.federation.Metrics, Told: func(p lab.Place) int64 { return s.world.Daemons[p].Told() }}
	s.watches, s.tracker = propagation.Watch(propagation.WatchConfig{Nodes: s.federation, Catalog: s.catalog, Apps: s.apps(), Row: s.meter.Row})
	if s.world, err = real.NewWorld(ctx, real.WorldConfig{Fleet: s.federation, Tracker: s.tracker, Shown: s.shown, Seed: s.Seed}); err != nil {
		return err
	}
	if err := s.openEdges(ctx, plan, routers); err != nil {
		return err
	}
	s.meter.Errors = func(r fleet.Region) int64 { return int64(s.tally.Report().Regions[r].Errors) }
	s.faults = lab.NewFaults(lab.FaultsConfig{World: s.world, Edges: s.edges, Routers: s.federation, Rate: s.Rate, Sample: s.meter.Sample})
	return nil
}

// work runs traffic through the federation, which is ready, and checks it.
func (s *session) work(ctx context.Context) error {
	defer s.close()
	if err := s.prepare(ctx); err != nil {
		return err
	}
	if err := s.load(ctx); err != nil {
		return err
	}
	background, stop := context.WithCancel(context.WithoutCancel(ctx))
	var g errgroup.Group
	for _, run := range []func(context.Context) error{s.world.Run, s.catalog.Run, s.pulse.Run, s.runEdges, s.watches.Run, s.ctl.Run} {
		g.Go(func() error { return run(background) })
	}
	err := s.live(ctx)
	stop()
	s.faults.Close()
	return errors.Join(err, g.Wait())
}

// apps lists the apps that are known beforehand.
func (s *session) apps() []fleet.App {
	out := []fleet.App{lab.StormApp, lab.BesideApp, poison.App, poison.HangApp, poison.CrashApp}
	if s.Rate > 0 {
		out = append(out, traffic.Apps()...)
	}
	seen := map[fleet.App]bool{}
	for _, e := range s.events {
		if !seen[e.App] {
			seen[e.App] = true
			out = append(out, e.App)
		}
	}
	return out
}

// load starts the first machines: those from before a trace, or those that the nodes have from a
// former run.
func (s *session) load(ctx context.Context) error {
	if s.Replay != nil {
		return s.player().Initial(ctx, s.world)
	}
	if !s.Resume {
		return nil
	}
	for _, d := range s.world.Daemons {
		if err := d.Adopt(ctx); err != nil {
			return err
		}
	}
	return nil
}

// live is the run from the first load to the report.
func (s *session) live(ctx context.Context) error {
	if err := s.settle(ctx); err != nil {
		if ctx.Err() != nil {
			return nil
		}
		return err
	}
	if s.Proxy != "" {
		if err := s.startProxy(ctx); err != nil {
			return err
		}
		defer s.proxyHost.Close()
	}
	if !s.throwAway {
		s.sayReady()
	}
	if err := s.feed(ctx); err != nil {
		return err
	}
	if ctx.Err() != nil && s.Report == "" {
		return nil // after Ctrl-C there is a check only for a report
	}
	// From here on the next Ctrl-C ends it.
	ctx, cancel := signal.NotifyContext(context.WithoutCancel(ctx), syscall.SIGINT, syscall.SIGTERM)
	defer cancel()
	return s.judge(ctx)
}

// settle waits until all nodes know the first machines, and all watches are complete.
func (s *session) settle(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, syncWithin)
	defer cancel()
	if n := len(s.world.Truth().Snapshot()); n > 0 {
		s.say.sayf("loading %d machines", n)
	}
	for _, d := range s.world.Daemons {
		if err := d.Asked(ctx); err != nil {
			return err
		}
	}
	if err := s.world.Idle(ctx); err != nil {
		return err
	}
	if err := s.watches.Synced(ctx); err != nil {
		return err
	}
	if err := lab.Listed(ctx, s.world); err != nil {
		return err
	}
	s.tracker.Resume()
	return nil
}

// exampleApp returns the app that the printed commands ask for.
func (s *session) exampleApp() fleet.App {
	if s.Rate == 0 && len(s.events) > 0 {
		return s.events[0].App
	}
	return "web"
}

// sayReady prints commands to try.
func (s *session) sayReady() {
	plan, bin, hint := s.federation.Plan(), os.Args[0], ""
	if s.Given["data"] {
		hint = " (with FIREBREAK_DEV=" + s.Data + ")"
	}
	app := s.exampleApp()
	s.say.say("see all of it in a browser: http://" + plan.Of(lab.Router)[0].HTTP)
	s.say.sayf("ready: %d regions with %d workers each, %d global nodes, %d routers", len(plan.Spec.Regions), plan.Spec.Workers, plan.Spec.Globals, plan.Spec.Routers)
	s.say.say("try, in another terminal" + hint + ":")
	for _, line := range []string{
		bin + " status",
		bin + " where " + string(app),
		bin + " watch " + string(app),
		bin + ` query "SELECT app, count(*) FROM fleet_current GROUP BY app"`,
		"curl -H 'Host: " + string(app) + "' " + "http://" + s.edges[0].Addr() + "/",
		"sqlite3 -readonly " + s.federation.DB(plan.In(plan.Spec.Regions[0])[0]) + ` "SELECT * FROM fleet_machines LIMIT 3"`,
	} {
		s.say.say("  " + line)
	}
	if s.ExitAfter == 0 && (s.Replay == nil || s.Replay.Until == trace.Never) {
		s.say.say("Ctrl-C ends it")
	}
}

// warmChanges is how many invented changes for each worker give a fleet its apps.
const warmChanges = 100

// feed makes traffic until it is time to end.
func (s *session) feed(ctx context.Context) error {
	if s.ExitAfter > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, s.ExitAfter)
		defer cancel()
	}
	g, ctx := errgroup.WithContext(ctx)
	ctx, end := context.WithCancel(ctx)
	defer end()
	if s.Rate > 0 {
		model := traffic.NewModel(s.Seed, len(s.world.Daemons), fmt.Sprintf("dev-%d", time.Now().UnixMilli()))
		for i := 0; s.warm && i < warmChanges*len(s.world.Daemons); i++ {
			worker, change := model.Next()
			if err := s.world.Offer(ctx, worker, change); err != nil {
				return err
			}
		}
		g.Go(func() error { return traffic.Invent(ctx, model, s.Rate, s.world) })
	}
	if s.Requests > 0 {
		g.Go(func() error { return edge.SendRequests(ctx, s.users()) })
	}
	if s.Replay != nil {
		g.Go(func() (err error) {
			if s.reached, err = s.player().Run(ctx, s.world); err == nil && s.Replay.Until != trace.Never {
				end()
			}
			return err
		})
	}
	if s.Moves > 0 {
		g.Go(func() error { return s.world.Platform.Migrate(ctx, s.Moves) })
	}
	if s.Upgrades > 0 {
		g.Go(func() error { return s.upgradeNodes(ctx) })
	}
	if s.drive != nil {
		g.Go(func() error {
			defer end()
			return s.drive(ctx, s)
		})
	}
	if s.proxyHost != nil {
		g.Go(func() error { s.sayProxy(ctx, s.exampleApp()); return nil })
	}
	g.Go(func() error { return s.view(ctx) })
	g.Go(func() error { return s.runScript(ctx) })
	g.Go(func() error {
		<-ctx.Done()
		return nil
	})
	return g.Wait()
}

func (s *session) player() traffic.Replay {
	return traffic.Replay{
		Events: s.events, Until: s.Replay.Until, Speed: s.Replay.Speed, Workers: len(s.world.Daemons),
		Progress: func(now trace.Time, done int) {
			waiting := 0
			for _, d := range s.world.Daemons {
				waiting += d.Waiting()
			}
			s.say.sayf("trace at %.0f s, %d of %d events, %d waiting for their node", now.Seconds(), done, len(s.events), waiting)
		},
	}
}

// upgradeWithin bounds one upgrade. After it, the node counts as lost.
const upgradeWithin = time.Minute

// upgradeNodes restarts one region node after the other, in an order of the
// seed.
func (s *session) upgradeNodes(ctx context.Context) error {
	nodes := s.federation.Plan().Of(lab.Region)
	rnd := rand.New(rand.NewPCG(s.Seed, 0x75706772616465))
	rnd.Shuffle(len(nodes), func(i, j int) { nodes[i], nodes[j] = nodes[j], nodes[i] })
	t := time.NewTicker(s.Upgrades)
	defer t.Stop()
	for i := 0; ; i++ {
		select {
		case <-t.C:
		case <-ctx.Done():
			return nil
		}
		n := nodes[i%len(nodes)]
		s.say.sayf("upgrading node %v; its machines run on", n)
		// One that has begun is finished, so that the check finds every node.
		if err := s.upgrade(context.WithoutCancel(ctx), n); err != nil {
			return fmt.Errorf("upgrade node %v: %w", n, err)
		}
	}
}

// upgrade restarts a node as careful operators do: its daemon makes no calls meanwhile. The
// machines keep running.
func (s *session) upgrade(ctx context.Context, n lab.Node) error {
	ctx, cancel := context.WithTimeout(ctx, upgradeWithin)
	defer cancel()
	d := s.world.Daemons[n.Place()]
	defer s.faults.Upkeep(n)()
	if err := d.Hold(ctx); err != nil {
		return err
	}
	defer d.Release()
	if err := s.federation.Stop(ctx, n); err != nil {
		return err
	}
	if err := s.federation.Start(ctx, n); err != nil {
		return err
	}
	return s.federation.WaitReady(ctx, n)
}

// judge checks the federation, prints the results, and writes the report.
func (s *session) judge(ctx context.Context) error {
	if s.beforeCheck != nil {
		s.beforeCheck(s.world.Truth())
	}
	if err := s.mend(ctx); err != nil {
		return err
	}
	if err := s.arrive(ctx); err != nil {
		return err
	}
	s.federation.StopProbes()
	s.say.say("traffic has stopped; checking")
	result := lab.CheckAll(ctx, lab.CheckConfig{World: s.world, Apps: s.apps(), More: s.checkEdges, Within: s.checkWithin, Progress: s.say.say})
	if ctx.Err() != nil {
		return errors.New("the check was interrupted, and says nothing")
	}
	verdicts := s.faults.Judge(ctx, s.say.start)
	for _, v := range verdicts {
		result.Checks = append(result.Checks, lab.Check{Name: "fault " + v.Fault, OK: v.OK, Detail: v.Detail})
	}
	s.result = s.makeReport(ctx, result, verdicts)
	for _, c := range result.Checks {
		word := "ok"
		if !c.OK {
			word = "FAILED"
		}
		fmt.Fprintf(s.Out, "%-7s %-24s %s\n", word, c.Name, c.Detail)
	}
	if s.Report != "" {
		if err := s.result.write(s.Report); err != nil {
			return err
		}
	}
	if err := result.Err(); err != nil {
		return fmt.Errorf("self-check: %w", err)
	}
	return nil
}
