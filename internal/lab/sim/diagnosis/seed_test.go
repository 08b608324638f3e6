package diagnosis

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
	"github.com/firebreak-dev/firebreak/router/monitor/health"
)

const (
	namedWithin     = 70 * time.Second
	slowNamedWithin = 135 * time.Second
)

func TestAFaultIsNamedAndNothingElse(t *testing.T) { playSeeds(t, 1, 100) }

func playSeeds(t *testing.T, first, count uint64) {
	// A round starts a goroutine for each call. The model answers faster than a thread wakes.
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	named, failed := map[string]int{}, 0
	for seed := first; seed < first+count && failed < 10; seed++ {
		r := &run{t: t, rng: rand.New(rand.NewPCG(seed, 0)), verbose: count == 1}
		if err := r.play(); err != nil {
			failed++
			t.Errorf("seed %d, with %v: %v\n%s", seed, r.drawn, err, describe(r.view.Troubles))
		}
		for _, f := range r.drawn {
			if f.seen {
				named[f.name]++
			}
		}
	}
	for _, k := range faultKinds {
		if count >= 1000 && failed == 0 && named[k.name] == 0 {
			t.Errorf("no seed saw %q named by its own kind", k.name)
		}
	}
}

// run is the course of one seed.
type run struct {
	t       *testing.T
	rng     *rand.Rand
	verbose bool

	*world
	drawn     []*fault
	collector *health.Collector
	listsR2   bool // the observer's configuration has the other router
	rounds    int
	view      *health.View
}

// play adds the faults one after the other, restarts the observer, and heals the fleet.
func (r *run) play() error {
	r.world, r.listsR2 = newWorld(r.rng), r.rng.IntN(2) == 0
	r.departed = func(e *process, goodbye bool) { r.collector.Departed(r.observer.name, r.edgeReport(e), goodbye) }
	r.startObserver(nil)
	if err := errors.Join(r.pass(3*tick, nil), r.isQuiet()); err != nil {
		return fmt.Errorf("at the start: %w", err)
	}
	for range 1 + r.rng.IntN(3) {
		f := drawFault(r.rng, r.world)
		r.faults, r.drawn = append(r.faults, f), append(r.drawn, f)
		wait := namedWithin
		if slices.ContainsFunc(r.faults, func(f *fault) bool { return f.slow }) {
			wait = slowNamedWithin
		}
		if err := r.pass(wait, r.noneHasEnded); err != nil {
			return fmt.Errorf("after %v: %w", f, err)
		}
		if err := r.namesTheFaults(); err != nil {
			return fmt.Errorf("%v after %v: %w", wait, f, err)
		}
	}
	r.restartObserver()
	if err := errors.Join(r.pass(namedWithin, r.noneHasEnded), r.namesTheFaults()); err != nil {
		return fmt.Errorf("after the router's restart: %w", err)
	}
	if err := errors.Join(r.heal(), r.pass(namedWithin, nil), r.isQuiet()); err != nil {
		return fmt.Errorf("after healing: %w", err)
	}
	return nil
}

func (r *run) startObserver(roster []byte) {
	cfg := health.Config{
		Now: func() time.Time { return r.now }, Ask: r.ask, AskRegion: r.askRegion,
		Self: func() *routerv1.StatusResponse { return r.routerStatus(r.observer) },
	}
	for _, p := range r.all {
		if p.role == alarm.RoleGlobal || p.role == alarm.RoleRouter && r.listsR2 {
			cfg.Seeds = append(cfg.Seeds, health.Target{Role: p.role, Address: p.address})
		}
	}
	r.collector, r.rounds = health.New(cfg), 0
	if roster != nil {
		if err := r.collector.Decode(roster); err != nil {
			r.t.Fatal(err)
		}
	}
}

func (r *run) restartObserver() {
	roster, _ := r.collector.Encode()
	r.faults = append(r.faults, &fault{faultKind: faultKind{apply: sets(func(c *condition) { c.stopped = true })}, hit: []*process{r.observer}})
	for range 1 + r.rng.IntN(3) {
		r.step()
	}
	r.faults = r.faults[:len(r.faults)-1]
	r.startObserver(roster)
}

// heal ends all faults. If the only fault is that one process has ended, it may be taken out instead.
func (r *run) heal() error {
	if f := r.faults[0]; len(r.faults) == 1 && slices.Equal(f.named, gone) && r.rng.IntN(2) == 0 {
		if p := f.hit[0]; !p.isNode() {
			p.takenOut = true
			if err := r.collector.Forget(p.role, p.name); err != nil {
				return err
			}
		} else if p.takenOut = true; p.gateway && !slices.ContainsFunc(r.peers(p), func(o *process) bool { return o.gateway }) {
			p.takenOut = false
		}
	}
	r.faults = nil
	r.step()
	r.step()
	r.now = r.now.Add(window) // crashes and deaths count for that long
	return nil
}

// pass lets time pass, with a round and a check after each second or third tick.
func (r *run) pass(d time.Duration, check func() error) error {
	for end := r.now.Add(d); r.now.Before(end); {
		r.step()
		for range min(r.rounds, r.rng.IntN(3)) {
			r.step()
		}
		r.collector.Round(r.t.Context(), r.rounds%2 == 0 || !r.now.Before(end))
		r.view = r.collector.Judge(false)
		if r.rounds++; r.verbose {
			r.t.Logf("%v %v\n%s", r.now.UTC().Format(time.TimeOnly), r.faults, describe(r.view.Troubles))
		}
		if check != nil {
			if err := check(); err != nil {
				return err
			}
		}
	}
	return nil
}

func describe(all []alarm.Alarm) string {
	var out []string
	for _, t := range alarm.Lines(all) {
		out = append(out, "\t"+t.Title)
		for _, e := range t.Effects {
			out = append(out, "\t\t"+e.Title)
		}
	}
	return strings.Join(out, "\n")
}
