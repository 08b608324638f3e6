package fakeworker

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/firebreak-dev/firebreak/internal/dev/devfleet"
	"github.com/firebreak-dev/firebreak/internal/fleet"
)

// maxMoves bounds the machines that move at one time.
const maxMoves = 64

// PlatformConfig of a Platform.
type PlatformConfig struct {
	Places  []devfleet.Place
	Daemons map[devfleet.Place]*Daemon
	Truth   *devfleet.Truth
	Shown   func(context.Context, devfleet.Machine) error // returns once every edge shows a machine
	Fixed   []fleet.App                                   // apps whose machines stay where they are
	Seed    uint64
}

// Platform decides where the machines of a fleet run, as an orchestrator does: it moves
// them between workers and regions while they serve, and brings changes of a machine to
// the worker that has it.
//
// Within a region it has the new worker take the machine over: the old copy is
// told to stop by its own node. To another region it names the new worker first, and
// ends the old copy itself, once every edge shows the new one. Safe for concurrent use.
type Platform struct {
	// Set by New, then constant.
	cfg  PlatformConfig
	jobs chan func(context.Context) // moves, which Run carries out

	offers sync.RWMutex // held while changes are offered to daemons, so that a move begins after them

	mu      sync.Mutex
	changed *sync.Cond // a move has ended
	routes  map[fleet.MachineID]*route
	moving  int // machines that move at present
	moved   int // machines that have moved so far
}

// route says where a machine that has moved, or moves, is.
type route struct {
	at      devfleet.Place
	epoch   uint64 // 1, or that of its last take-over: the next worker may not have heard of it
	moves   bool
	waiting []devfleet.Change // changes that wait until the move is over
}

// NewPlatform makes a platform. Run carries out its moves.
func NewPlatform(cfg PlatformConfig) *Platform {
	p := &Platform{cfg: cfg, jobs: make(chan func(context.Context)), routes: map[fleet.MachineID]*route{}}
	p.changed = sync.NewCond(&p.mu)
	return p
}

// Offer makes p a workload.Sink: changes reach the worker that has the machine.
func (p *Platform) Offer(ctx context.Context, worker int, changes ...devfleet.Change) error {
	p.offers.RLock()
	defer p.offers.RUnlock()
	of := map[devfleet.Place][]devfleet.Change{}
	p.mu.Lock()
	for _, c := range changes {
		at := p.cfg.Places[worker]
		r := p.routes[c.ID]
		if r != nil {
			at = r.at
		}
		if r != nil && r.moves {
			r.waiting = append(r.waiting, c)
		} else {
			of[at] = append(of[at], c)
		}
	}
	p.mu.Unlock()
	for at, changes := range of {
		if err := p.cfg.Daemons[at].Offer(ctx, changes...); err != nil {
			return err
		}
	}
	return nil
}

// Run carries out moves until ctx ends.
func (p *Platform) Run(ctx context.Context) error {
	var g errgroup.Group
	g.SetLimit(maxMoves)
	defer func() { _ = g.Wait() }() // moves return no errors
	for {
		select {
		case move := <-p.jobs:
			g.Go(func() error {
				move(ctx)
				return nil
			})
		case <-ctx.Done():
			return nil
		}
	}
}

// Move moves a machine to another worker, and returns once that one serves. If ctx ends
// before, the move goes on.
func (p *Platform) Move(ctx context.Context, m devfleet.Machine, to devfleet.Place) error {
	result := make(chan error, 1)
	select {
	case p.jobs <- func(ctx context.Context) { result <- p.move(ctx, m, to) }:
	case <-ctx.Done():
		return ctx.Err()
	}
	select {
	case err := <-result:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}

// ErrMoves is returned for a machine that cannot be moved now.
var ErrMoves = errors.New("the machine is already moving or was removed")

func (p *Platform) move(ctx context.Context, m devfleet.Machine, to devfleet.Place) error {
	if !p.begin(m) {
		return fmt.Errorf("move %v: %w", m, ErrMoves)
	}
	err := p.handOver(ctx, m, to)
	if err != nil {
		to = m.Place
	}
	return errors.Join(err, p.end(ctx, m.ID, to, err == nil))
}

// begin makes later changes of a machine wait, if the machine is still at its place.
func (p *Platform) begin(m devfleet.Machine) bool {
	p.offers.Lock()
	defer p.offers.Unlock()
	here := slices.ContainsFunc(p.movable(), func(o devfleet.Machine) bool { return o.Place == m.Place && o.ID == m.ID })
	p.mu.Lock()
	defer p.mu.Unlock()
	return here && p.leave(m)
}

// leave notes that a machine is on its way, and reports whether it was at its place before.
// Called with mu held.
func (p *Platform) leave(m devfleet.Machine) bool {
	r := p.routes[m.ID]
	if r == nil {
		r = &route{at: m.Place, epoch: 1}
		p.routes[m.ID] = r
	}
	if r.moves || r.at != m.Place {
		return false
	}
	r.moves = true
	p.moving++
	return true
}

func (p *Platform) handOver(ctx context.Context, m devfleet.Machine, to devfleet.Place) error {
	if m.Region == to.Region {
		return p.takeOver(ctx, m, to, 0)
	}
	epoch, err := p.cfg.Daemons[m.Place].Move(ctx, m.ID, to)
	if err != nil {
		return err
	}
	if err := p.takeOver(ctx, m, to, epoch); err != nil {
		return err
	}
	m.Place = to
	if err := p.cfg.Shown(ctx, m); err != nil {
		return err
	}
	// End all other copies, also one on a worker that was cut off when the machine left its region.
	for _, other := range p.cfg.Truth.Snapshot() {
		if d := p.cfg.Daemons[other.Place]; other.ID == m.ID && other.Place != to && d != nil {
			d.Supersede(m.ID)
		}
	}
	return nil
}

// takeOver makes a worker take a machine over, with an epoch above all earlier ones.
func (p *Platform) takeOver(ctx context.Context, m devfleet.Machine, to devfleet.Place, above uint64) error {
	p.mu.Lock()
	r := p.routes[m.ID]
	above = max(above, r.epoch)
	p.mu.Unlock()
	epoch, err := p.cfg.Daemons[to].TakeOver(ctx, m.ID, m.App, above)
	if err == nil {
		p.mu.Lock()
		r.epoch = epoch
		p.mu.Unlock()
	}
	return err
}

// end passes the changes that waited during a move to the machine's worker.
func (p *Platform) end(ctx context.Context, id fleet.MachineID, at devfleet.Place, moved bool) error {
	for {
		p.mu.Lock()
		r := p.routes[id]
		waiting := r.waiting
		r.at, r.waiting = at, nil
		if len(waiting) == 0 {
			r.moves = false
			p.moving--
			if moved {
				p.moved++
			}
			p.changed.Broadcast()
			p.mu.Unlock()
			return nil
		}
		p.mu.Unlock()
		if err := p.cfg.Daemons[at].Offer(ctx, waiting...); err != nil {
			return err
		}
	}
}

// Moved returns how many machines have moved.
func (p *Platform) Moved() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.moved
}

// Idle waits until no machine moves.
func (p *Platform) Idle(ctx context.Context) error {
	if err := devfleet.WaitFor(ctx, p.changed, func() bool { return p.moving == 0 }); err != nil {
		return fmt.Errorf("machines are still moving: %w", err)
	}
	return nil
}

// Migrate moves machines all the time, rate of them per second, until ctx ends: one of
// four to another region.
func (p *Platform) Migrate(ctx context.Context, rate float64) error {
	rnd := rand.New(rand.NewPCG(p.cfg.Seed, 0x6d696772617465))
	t := time.NewTicker(time.Duration(float64(time.Second) / rate))
	defer t.Stop()
	for {
		select {
		case <-t.C:
		case <-ctx.Done():
			return nil
		}
		all := p.movable()
		if len(all) == 0 {
			continue
		}
		m := all[rnd.IntN(len(all))]
		abroad := rnd.IntN(4) == 0
		others := slices.DeleteFunc(slices.Clone(p.cfg.Places), func(at devfleet.Place) bool { return at == m.Place || (at.Region != m.Region) != abroad })
		if len(others) == 0 || p.cfg.Daemons[m.Place].isHeld() { // a held daemon could miss the whole take-over
			continue
		}
		to := others[rnd.IntN(len(others))]
		select {
		case p.jobs <- func(ctx context.Context) { _ = p.move(ctx, m, to) }: // the check finds what went wrong
		case <-t.C: // too many machines are moving: this one stays
		case <-ctx.Done():
			return nil
		}
	}
}

// movable returns the machines that can be moved now.
func (p *Platform) movable() []devfleet.Machine {
	all := p.cfg.Truth.Snapshot()
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.DeleteFunc(all, func(m devfleet.Machine) bool {
		r := p.routes[m.ID]
		return r != nil && (r.moves || r.at != m.Place) || slices.Contains(p.cfg.Fixed, m.App) || p.cfg.Daemons[m.Place] == nil
	})
}

// Find returns the machines of an app, or the machine with that id.
func (p *Platform) Find(name string) []devfleet.Machine {
	return slices.DeleteFunc(p.movable(), func(m devfleet.Machine) bool { return string(m.App) != name && string(m.ID) != name })
}

// Target returns the worker of a region that has the fewest machines, but not the one
// that has the machine.
func (p *Platform) Target(m devfleet.Machine, region fleet.Region) (out devfleet.Place, ok bool) {
	all, least := p.cfg.Truth.Snapshot(), 0
	for _, place := range p.cfg.Places {
		if place.Region != region || place == m.Place {
			continue
		}
		if n := len(all.Of(place)); !ok || n < least {
			out, least, ok = place, n, true
		}
	}
	return out, ok
}

// Evacuate runs the machines of a host that is gone elsewhere in its region. Nobody
// tells the host.
func (p *Platform) Evacuate(ctx context.Context, gone devfleet.Place) error {
	if _, ok := p.Target(devfleet.Machine{Place: gone}, gone.Region); !ok {
		return fmt.Errorf("region %s has no worker other than %v", gone.Region, gone)
	}
	p.offers.Lock()
	lost := p.cfg.Daemons[gone].Lose()
	p.mu.Lock()
	lost = slices.DeleteFunc(lost, func(m devfleet.Machine) bool { return !p.leave(m) }) // others are on their way already
	p.mu.Unlock()
	p.offers.Unlock()
	var g errgroup.Group
	g.SetLimit(maxMoves)
	for _, m := range lost {
		g.Go(func() error {
			to, _ := p.Target(m, gone.Region)
			return errors.Join(p.takeOver(ctx, m, to, 0), p.end(ctx, m.ID, to, true))
		})
	}
	return g.Wait()
}
