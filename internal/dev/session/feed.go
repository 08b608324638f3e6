package session

import (
	"context"
	"fmt"
	"math/rand/v2"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/firebreak-dev/firebreak/internal/dev/devfleet"
	"github.com/firebreak-dev/firebreak/internal/dev/load/trace"
	"github.com/firebreak-dev/firebreak/internal/dev/load/visitor"
	"github.com/firebreak-dev/firebreak/internal/dev/load/workload"
)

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
		model := workload.NewModel(s.Seed, len(s.world.Daemons), fmt.Sprintf("dev-%d", time.Now().UnixMilli()))
		for i := 0; s.warm && i < warmChanges*len(s.world.Daemons); i++ {
			worker, change := model.Next()
			if err := s.world.Offer(ctx, worker, change); err != nil {
				return err
			}
		}
		g.Go(func() error { return workload.Invent(ctx, model, s.Rate, s.world) })
	}
	if s.Requests > 0 {
		g.Go(func() error { return visitor.SendRequests(ctx, s.users()) })
	}
	if !s.throwAway {
		g.Go(func() error { return s.visitBadDeploy(ctx) })
	}
	if s.Replay != nil {
		g.Go(func() (err error) {
			s.reached, err = s.player().Run(ctx, s.world)
			if err == nil && s.Replay.Until != trace.Never {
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

func (s *session) player() workload.Replay {
	return workload.Replay{
		Events: s.events, Until: s.Replay.Until, Speed: s.Replay.Speed, Workers: len(s.world.Daemons),
		Progress: func(now trace.Time, done int) {
			waiting := 0
			for _, d := range s.world.Daemons {
				waiting += d.Waiting()
			}
			s.say.sayf("trace at %.0f s, %d of %d events, %d waiting for their node",
				now.Seconds(), done, len(s.events), waiting)
		},
	}
}

// upgradeWithin bounds one upgrade. After it, the node counts as lost.
const upgradeWithin = time.Minute

// upgradeNodes restarts one region node after the other, in an order of the
// seed.
func (s *session) upgradeNodes(ctx context.Context) error {
	nodes := s.fleet.Plan().Of(devfleet.Region)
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
		s.say.sayf("upgrading node %v; its machines keep running", n)
		// One that has begun is finished, so that the check finds every node.
		if err := s.upgrade(context.WithoutCancel(ctx), n); err != nil {
			return fmt.Errorf("upgrade node %v: %w", n, err)
		}
	}
}

// upgrade restarts a node as careful operators do: its daemon makes no calls meanwhile. The
// machines keep running.
func (s *session) upgrade(ctx context.Context, n devfleet.Node) error {
	ctx, cancel := context.WithTimeout(ctx, upgradeWithin)
	defer cancel()
	d := s.world.Daemons[n.Place()]
	defer s.faults.Upkeep(n)()
	if err := d.Hold(ctx); err != nil {
		return err
	}
	defer d.Release()
	if err := s.fleet.Stop(ctx, n); err != nil {
		return err
	}
	if err := s.fleet.Start(ctx, n); err != nil {
		return err
	}
	return s.fleet.WaitReady(ctx, n)
}
