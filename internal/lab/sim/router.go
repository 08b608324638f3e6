package sim

import (
	"fmt"
	"slices"

	global "github.com/firebreak-dev/firebreak/global/directory"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/appreport"
	"github.com/firebreak-dev/firebreak/internal/fleet/coverage"
	"github.com/firebreak-dev/firebreak/internal/fleet/instant"
	"github.com/firebreak-dev/firebreak/internal/lab/sim/kernel"
	"github.com/firebreak-dev/firebreak/router/directory"
	"github.com/firebreak-dev/firebreak/router/plan"
)

// router drives the copies that one router has of the directories. It follows each region at
// the first global node that it can reach.
type router struct {
	fleet   *simulation
	life    *kernel.Life // nil while it is down
	regions []*followed
	ticks   int
}

// followed is a router's copy of one region.
type followed struct {
	name fleet.Region
	copy *directory.Region
	from *subscription // nil: none
}

const routerName = "router-1"

func newRouter(f *simulation) *router {
	t := &router{fleet: f}
	for _, name := range f.plan.Spec.Regions {
		t.regions = append(t.regions, &followed{name: name, copy: directory.NewRegion(fleetName, name, t.now())})
	}
	return t
}

func (t *router) start() {
	if t.life == nil {
		t.life = &kernel.Life{}
		t.tick()
	}
}

func (t *router) stop() {
	if t.life != nil {
		t.life.End()
		t.life = nil
	}
}

func (t *router) crash() { t.stop() }

// Up reports whether the router runs.
func (t *router) Up() bool { return t.life != nil }

func (t *router) now() instant.Instant {
	now := t.fleet.world.Now()
	return instant.Of(t.fleet.world.Epoch.Add(now), now)
}

func (t *router) tick() {
	t.ticks++
	for _, c := range t.regions {
		t.follow(c)
		c.copy.Trim(t.now())
	}
	t.fleet.world.After(pathEvery, t.life, t.tick)
}

// follow keeps the session with a global node, and asks it for changes and confirmations.
func (t *router) follow(c *followed) {
	if c.from != nil && c.from.Broken() {
		c.from = nil
	}
	for _, g := range t.fleet.globals {
		if c.from == nil {
			c.from = g.subscribe(routerName, t.life, string(c.name))
		}
	}
	if c.from == nil {
		return
	}
	c.from.changes(func(entries []global.Entry, first bool, _ []fleet.Worker) {
		if first {
			c.copy.BeginSnapshot(string(c.from.directory.replica.proc.Name), false)
		}
		for _, e := range entries {
			c.copy.Merge(directory.Entry{Region: c.name, Presence: e.Presence, Record: e.Region, Generation: e.Generation, Rank: e.Rank, Braked: e.Braked}, t.now())
			t.note(c, "entry", fmt.Sprint(e.Presence, e.Region, []byte(e.Rank), e.Braked))
		}
		if first {
			c.copy.EndSnapshot(t.now())
		}
	})
	if t.ticks%tokenEvery == 0 {
		t.confirm(c)
	}
}

// confirm asks whether the copy of a region still holds.
func (t *router) confirm(c *followed) {
	sent, from := t.now(), c.from
	from.Send(false, func() {
		all := from.directory.core.Confirmations(from.directory.now())
		from.Send(true, func() {
			for _, a := range all {
				c.copy.Confirm(directory.Confirmation{
					Region: c.name, Generation: a.Generation, Reporter: a.Reporter, Digest: a.Digest, Algorithm: appreport.DigestAlgorithm,
					Withheld: a.Withheld, At: sent.Add(-a.Age),
				}, t.now())
				t.note(c, "confirmation", fmt.Sprint(a))
			}
		})
	})
}

func (t *router) note(c *followed, what, text string) {
	t.fleet.world.Note(what, routerName+"/"+string(c.name), []byte(text))
}

// checkRouter compares the router's answers about every app with the machines that the regions have.
func (f *simulation) checkRouter() error {
	for i := range 3 {
		if f.router == nil {
			return nil
		}
		if err := f.router.checkApp(fleet.App(fmt.Sprint("row", i))); err != nil {
			return err
		}
	}
	return nil
}

// checkApp returns the first error in what the router shows of an app. While the brake holds the
// app's withdrawal, the app is shown as present, with its old class.
func (t *router) checkApp(app fleet.App) error {
	var all []directory.AppStatus
	var run []fleet.Region
	for _, c := range t.regions {
		s := c.copy.AppStatus(app, t.now())
		all = append(all, s)
		want := appreport.ClassOf(t.fleet.of(string(c.name))[0].reporter.machines()[app])
		if want > 0 {
			run = append(run, c.name)
		}
		state, braked := s.Part.State, s.Braked || slices.ContainsFunc(t.fleet.globals, func(g *process) bool { return g.shard(string(c.name)).directory.core.Braked(app) })
		switch {
		case want > 0 && s.MayPrune(), want == 0 && state == coverage.Live && !braked,
			!braked && (s.Class != want || want > 0 && state != coverage.Live || want == 0 && !s.MayPrune()):
			return fmt.Errorf("%s has %s, of class %d, as %v of class %d", c.name, app, want, state, s.Class)
		}
	}
	asked := plan.ForApp(all).Ask
	for _, r := range run {
		if !slices.Contains(asked, r) {
			return fmt.Errorf("%s runs %s and is not asked", r, app)
		}
	}
	return nil
}
