package session

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/firebreak-dev/firebreak/internal/dev/devfleet"
	"github.com/firebreak-dev/firebreak/internal/dev/fault"
	"github.com/firebreak-dev/firebreak/internal/dev/load/fakeworker"
	"github.com/firebreak-dev/firebreak/internal/dev/load/visitor"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/host/timing/backoff"
	"github.com/firebreak-dev/firebreak/router/catalog"
)

const (
	migrateWithin = time.Minute           // for the machines of one command
	lookEvery     = 20 * time.Millisecond // whether edges show a machine
	atOnce        = 8                     // machines of one command that move side by side
)

// shown returns once every edge that runs and serves a machine's app has it.
func (s *session) shown(ctx context.Context, m devfleet.Machine) error {
	for _, e := range s.edges {
		for !e.Lost() && !shows(e, m) {
			if err := backoff.Wait(ctx, lookEvery); err != nil {
				return err
			}
		}
	}
	return nil
}

// shows reports whether an edge would choose a machine, or knows nothing of its app.
func shows(e visitor.Catalog, m devfleet.Machine) bool {
	view, known := e.Lookup(string(m.App))
	m.Failing = false // endpoints of failing machines count too
	return !known || slices.ContainsFunc(view.Candidates, func(ep catalog.Endpoint) bool { return devfleet.MachineOf(ep) == m })
}

// migrate moves an app's machines, or one, to other workers: of a region, or of their own
// if that is empty.
func (s *session) migrate(ctx context.Context, name string, to fleet.Region, say func(string)) error {
	ctx, cancel := context.WithTimeout(ctx, migrateWithin)
	defer cancel()
	machines := s.world.Platform.Find(name)
	if len(machines) == 0 {
		return fmt.Errorf("no app or machine named %q can be moved", name)
	}
	places := make([]devfleet.Place, len(machines))
	for i, m := range machines {
		region := cmp.Or(to, m.Region)
		place, ok := s.world.Platform.Target(m, region)
		places[i] = place
		if !ok {
			return fmt.Errorf("region %q has no worker other than %v: 'firebreak status' lists the workers", region, m.Place)
		}
	}
	var mu sync.Mutex
	var g errgroup.Group
	g.SetLimit(atOnce)
	for i, m := range machines {
		place := places[i]
		g.Go(func() error {
			began := time.Now()
			err := s.world.Platform.Move(ctx, m, place)
			mu.Lock()
			defer mu.Unlock()
			if errors.Is(err, fakeworker.ErrMoves) {
				say(err.Error())
				return nil
			}
			if err != nil {
				return err
			}
			say(fmt.Sprintf("%s moved to %v in %v; its old copy on %v is stopping",
				m.ID, place, time.Since(began).Round(time.Millisecond), m.Place))
			return nil
		})
	}
	return g.Wait()
}

// loseHost takes a host away, with its node and machines, and starts the machines elsewhere. A
// heal brings the host back.
func (s *session) loseHost(ctx context.Context, name string, say func(string)) error {
	kill, err := fault.Parse([]string{string(fault.Kill), "node", name})
	if err != nil {
		return err
	}
	nodes, err := kill.Target.Resolve(s.fleet.Plan())
	if err != nil || len(nodes) != 1 || s.world.Daemons[nodes[0].Place()] == nil {
		return fmt.Errorf("%s is not a worker: 'firebreak status' lists the workers", name)
	}
	place := nodes[0].Place()
	s.world.Hosts.SetLost(place, true)
	if err := s.inject(ctx, kill, say); err != nil {
		return err
	}
	if err := s.world.Platform.Evacuate(ctx, place); err != nil {
		return err
	}
	say("the host's machines now run on other workers")
	return nil
}

// arrive waits until no machine is moving.
func (s *session) arrive(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, migrateWithin)
	defer cancel()
	if n := s.world.Platform.Moved(); n > 0 {
		s.say.sayf("%d machines moved while serving requests", n)
	}
	return s.world.Platform.Idle(ctx)
}
