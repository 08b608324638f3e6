//go:build integration

package hosts

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/dev/verify/judge"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/host/timing/backoff"
	"github.com/firebreak-dev/firebreak/internal/testkit/exectest"
)

const (
	weekRequestEvery = 500 * time.Millisecond // on each route
	printedPerRound  = 20                     // bad requests; the others are only counted
)

// week is a fleet from setUpWithRoutes under traffic, with three regions and two routers.
type week struct {
	*world
	traffic []judge.Route
	outages *outages
	spared  *region // in this round

	all, unexcused judge.Log
	bad            atomic.Int64 // requests of this round that have broken a promise
}

// in returns a copy of the world that reports to a subtest.
func (w *world) in(t *testing.T) *world {
	sub := *w
	sub.t = t
	return &sub
}

// play plays a round, and waits until the next is due. It reports whether all containers serve again.
func (k *week) play(t *testing.T, r round, next time.Time) (serves bool) {
	begun := time.Now()
	before := len(k.unexcused.Results())
	t.Logf("at %s: %v", begun.Format(time.TimeOnly), r)
	k.spared = k.region(r.spared)
	var effects, steps sync.WaitGroup
	effects.Add(len(r.steps))
	for _, s := range r.steps {
		steps.Go(func() { k.playStep(t, s, &effects) })
	}
	steps.Wait()
	serves = t.Run("all containers serve", k.awaitServing)
	k.outages.endAll(time.Now())
	t.Run("the fleet is whole", k.awaitWhole)
	must(t, backoff.Wait(t.Context(), time.Until(next)))

	spared := k.unexcused.Results()[before:].Where(through(k.spared)).Where(forApps(shopApps...))
	t.Logf("shop in %s: %v", r.spared, spared.Count())
	const proxiesPerEdge = 2
	if due := proxiesPerEdge * len(shopApps) * int(time.Since(begun)/weekRequestEvery); len(spared) < due*9/10 {
		t.Errorf("only %d of %d requests were judged", len(spared), due)
	}
	if bad := k.bad.Swap(0); bad > 0 {
		t.Errorf("%d bad requests", bad)
	}
	if t.Failed() {
		k.in(t).logJournals(begun)
	}
	return serves
}

func (k *week) region(name fleet.Region) *region { return k.regions[slices.Index(weekRegions, name)] }

func (k *week) playStep(t *testing.T, planned step, effects *sync.WaitGroup) {
	hadEffect := sync.OnceFunc(effects.Done)
	defer hadEffect() // the others go on if this step fails
	t.Run(planned.name, func(t *testing.T) {
		s := &scene{world: k.in(t), week: k}
		s.hold = func() {
			t.Logf("at %s: has had its effect", time.Now().Format(time.TimeOnly))
			hadEffect()
			effects.Wait()
			must(t, backoff.Wait(t.Context(), planned.lasts))
			t.Logf("at %s: ends", time.Now().Format(time.TimeOnly))
		}
		if planned.place != "" {
			s.region = k.region(planned.place)
			s.regions = []*region{s.region} // other steps change the others
			s.victim = s.region.workers[planned.victim]
		}
		must(t, backoff.Wait(t.Context(), planned.after))
		if planned.outage {
			k.outages.begin(planned.place)
		}
		planned.play(s)
	})
}

// awaitServing waits until each container gets requests, and each route works ten times in a row.
func (k *week) awaitServing(t *testing.T) {
	for _, r := range k.regions {
		for _, h := range r.workers {
			k.in(t).awaitContainers(h)
		}
	}
	k.in(t).awaitAtHome(k.traffic)
}

// awaitWhole waits until the alarms have ended, no machine is missing or left over, and the nodes of each
// region have equal data.
func (k *week) awaitWhole(t *testing.T) {
	w := k.in(t)
	w.awaitNoAlarmButCrashes()
	workers := len(k.regions) * workersPerRegion
	w.await(w.first, `firebreak query --merged "SELECT '<' || count(*) || '>' FROM fleet_current WHERE state = 'started'"`,
		fmt.Sprintf("<%d>", workers*(len(shopApps)+1)))
	poll.Until(t, "the nodes of each region are equal", func() error {
		type node struct{ Region, Root string }
		var status struct{ Nodes []node }
		out, err := w.first.Run(t.Context(), "firebreak status --json") // fails with any alarm
		if json.Unmarshal([]byte(out), &status) != nil {
			return fmt.Errorf("the status is %q, with the error %v", out, err)
		}
		equal := map[node]int{}
		for _, n := range status.Nodes {
			if n.Root != "" {
				equal[n]++
			}
		}
		if len(equal) != len(k.regions) {
			return fmt.Errorf("their hashes are %v", equal)
		}
		return nil
	})
}

// awaitNoAlarmButCrashes allows the alarm that lasts for ten minutes after a process's third kill or power
// cut. That alarm could hide a real crash, so the journals must show none.
func (w *world) awaitNoAlarmButCrashes() {
	exectest.Poll{Within: poll.Within, Every: time.Second}.Until(w.t, "no alarm is left", func() error {
		out, err := w.first.Run(w.t.Context(), "firebreak status --json")
		var status struct{ Attention []alarm.Alarm }
		if err == nil || json.Unmarshal([]byte(out), &status) != nil || len(status.Attention) == 0 {
			return err
		}
		for _, a := range status.Attention {
			if a.Cause != alarm.Crashes || len(a.Effects) > 0 {
				return errors.New(a.Title + ": " + a.What)
			}
		}
		return nil
	})
	for _, h := range w.hosts() {
		const crashes = `journalctl -q -u 'firebreak-*' | { grep -E ': (panic|fatal error): |code=dumped' || true; }`
		if out := run(w.t, h, crashes); out != "" {
			w.t.Errorf("a process on %s has crashed:\n%s", h.Name, out)
		}
	}
}

func newWeek(t *testing.T) *week {
	w := bootWithSecond(t, weekRegions...)
	w.install(w.hosts()...)
	k := &week{world: w, outages: newOutages(), traffic: w.setUpWithRoutes(weekRequestEvery)}
	k.awaitServing(t)
	k.awaitWhole(t)
	return k
}

// record judges a request as soon as it has ended.
func (k *week) record(r judge.Result) {
	k.all.Record(r)
	excused := k.outages.excuse(r)
	if !excused {
		k.unexcused.Record(r)
	}
	if err := verdict(r, excused); err != nil && k.bad.Add(1) <= printedPerRound {
		k.t.Errorf("BAD REQUEST, after %v: %v", r.Took.Round(time.Millisecond), err)
	}
}
