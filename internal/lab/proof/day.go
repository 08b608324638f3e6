package proof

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
	"github.com/firebreak-dev/firebreak/internal/dev/fault/link"
	"github.com/firebreak-dev/firebreak/internal/dev/real"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/host/timing/backoff"
)

// dayApps are the apps of every day. A bad row is of the first.
var dayApps = appNames(10)

const (
	changesPerSecond = 20

	lookEvery   = 50 * time.Millisecond // at every app in every proxy
	statusEvery = time.Second
	current     = 2 * time.Second // an app of this age has only changes on their way, or on trial
)

// longStopped is how long after its end a machine counts as one that no proxy should choose, as
// in the report of firebreak dev.
const longStopped = 2 * time.Second

// dayRun is one day in progress. Only the goroutine of play uses it.
type dayRun struct {
	*stage
	day     day
	churn   *churn
	proxies []*proxy // that are switched on, the oldest first
	stops   []func() // of all proxies that were started
	outcome outcome
}

// play lets the day's fault last for Config.Hold. Then it ends the fault, and waits until every
// proxy is current and no alarm is left. Nobody releases or denies anything.
func (s *stage) play(ctx context.Context, d day, c *churn) (outcome, error) {
	r := &dayRun{stage: s, day: d, churn: c, outcome: newOutcome()}
	g, ctx := errgroup.WithContext(ctx)
	over := make(chan struct{})
	g.Go(func() error { return r.churn.run(ctx, changesPerSecond, over) })
	g.Go(func() error {
		defer close(over)
		defer r.stopAll()
		if err := r.prepare(ctx); err != nil {
			return fmt.Errorf("before the fault: %w", err)
		}
		alarms := map[string]string{}
		defer func() { r.outcome.alarms = alarms }()
		defer background(ctx, func(ctx context.Context) {
			for backoff.Wait(ctx, statusEvery) == nil {
				_ = r.alarms(ctx, alarms, func(string) bool { return !d.losesProxies() }) // a starved router may be silent
			}
		})()
		if err := r.suffer(ctx); err != nil {
			return err
		}
		return r.recover(ctx)
	})
	err := g.Wait()
	return r.outcome, err
}

// prepare starts the proxies, and waits until they are current.
func (r *dayRun) prepare(ctx context.Context) error {
	if err := await(ctx, patience, r.emptyRosters); err != nil {
		return err
	}
	for i := range r.day.proxies {
		if err := r.add(ctx, host{home: []fleet.Region{near, far}[i%2]}); err != nil {
			return err
		}
	}
	err := await(ctx, patience, func(ctx context.Context) error { return r.calm(ctx, current) })
	r.outcome = newOutcome()
	return err
}

// suffer carries out the fault, and looks at the proxies meanwhile.
func (r *dayRun) suffer(ctx context.Context) (err error) {
	if r.day.starved {
		pid := r.PID(r.Plan().Of(devfleet.Router)[0])
		defer background(ctx, func(ctx context.Context) { real.Starve(ctx, pid) })()
	}
	begun, writer, bad := time.Now(), r.Plan().In(near)[0], r.churn.machine(dayApps[0], badPrefix)
	if r.day.badRow {
		if err := r.tell(ctx, writer, bad); err != nil {
			return err
		}
	}
	for next := begun; time.Since(begun) < r.cfg.Hold || r.day.badRow && !r.homeWithholds(); {
		if time.Since(begun) > r.cfg.Hold+patience {
			return errors.New("the proxies at home do not settle without the bad row")
		}
		if r.day.strike != nil && time.Now().After(next) {
			err = r.day.strike(ctx, r)
			next = time.Now().Add(r.day.every)
		}
		if err := errors.Join(err, r.restartLost(ctx), backoff.Wait(ctx, lookEvery)); err != nil {
			return err
		}
		r.look()
	}
	if !r.day.badRow {
		return nil
	}
	return r.tell(ctx, writer, devfleet.Change{ID: bad.ID, Gone: true})
}

// homeWithholds reports whether every proxy at home has died of the bad row for the last time, and has served
// its app for so long that a further try would have come.
func (r *dayRun) homeWithholds() bool {
	return !slices.ContainsFunc(r.proxies, func(p *proxy) bool {
		view, _ := p.catalog.Lookup(dayApps[0])
		return p.home == near && (p.deaths < maxDeaths || p.lost() || len(view.Endpoints) == 0 || time.Since(p.begun) < maxRetry)
	})
}

// recover waits until the fleet is well again. A supervisor restarts the proxies that are lost.
func (r *dayRun) recover(ctx context.Context) error {
	begun := time.Now()
	return await(ctx, patience, func(ctx context.Context) error {
		if err := errors.Join(r.restartLost(ctx), backoff.Wait(ctx, lookEvery)); err != nil {
			return err
		}
		// Every change from the time of the fault must have arrived.
		if err := r.calm(ctx, min(current, time.Since(begun))); err != nil {
			return fmt.Errorf("%v after the fault: %w", time.Since(begun).Round(time.Second), err)
		}
		return nil
	})
}

// calm returns an error unless every proxy has every app, at most this old, and no router names an
// alarm.
func (r *dayRun) calm(ctx context.Context, within time.Duration) error {
	if age := r.look(); age > within {
		return fmt.Errorf("an app is %v old", age)
	}
	for _, p := range r.proxies {
		for _, app := range dayApps {
			if view, _ := p.catalog.Lookup(app); !view.Whole || len(view.Endpoints) == 0 {
				return fmt.Errorf("%s is missing %s", p.name, app)
			}
		}
	}
	left := map[string]string{}
	runs := func(name string) bool {
		return slices.ContainsFunc(r.proxies, func(p *proxy) bool { return p.name == name })
	}
	if err := r.alarms(ctx, left, runs); err != nil || len(left) == 0 {
		return err
	}
	return fmt.Errorf("unexpected alarms: %v", left)
}

// look adds what the working proxies show now to the outcome. It returns the greatest age.
func (r *dayRun) look() (oldest time.Duration) {
	o := &r.outcome
	for _, p := range r.proxies {
		if p.lost() {
			continue
		}
		for i, app := range dayApps {
			longAgo := time.Now().Add(-longStopped)
			view, lag := r.lookup(p.catalog, app)
			age := min(lag.Age, time.Since(p.begun))
			oldest = max(oldest, age)
			if i > 0 || !r.day.badRow {
				o.oldest[p.home] = max(o.oldest[p.home], age)
			}
			stopped := r.Hosts.Judge(fleet.App(app), view.Endpoints, longAgo).Returned
			o.stopped += float64(stopped) / float64(max(1, len(view.Endpoints)))
			o.lookups++
		}
	}
	return oldest
}

// add starts a proxy. A host without a name gets a new one.
func (r *dayRun) add(ctx context.Context, h host) error {
	h.name = cmp.Or(h.name, fmt.Sprint("proxy-", len(r.stops)))
	p, err := r.startProxy(ctx, h)
	if err == nil {
		r.proxies, r.stops = append(r.proxies, p), append(r.stops, p.stop)
	}
	return err
}

func (r *dayRun) stopAll() {
	var g sync.WaitGroup
	for _, stop := range r.stops {
		g.Go(stop)
	}
	g.Wait()
}

func (r *dayRun) kill(p *proxy) {
	r.remove(p)
	p.stop()
}

func (r *dayRun) remove(p *proxy) {
	r.proxies = slices.DeleteFunc(r.proxies, func(o *proxy) bool { return o == p })
}

// restart kills a proxy, and starts it on the same host.
func (r *dayRun) restart(ctx context.Context, p *proxy) error {
	h, err := p.remains()
	if err != nil {
		return err
	}
	r.outcome.deaths[h.home] += h.deaths - p.deaths
	r.outcome.mostDied = max(r.outcome.mostDied, h.deaths)
	r.kill(p)
	return r.add(ctx, h)
}

// restartLost is a supervisor. It restarts the proxies that have crashed, or have exited after a hang.
func (r *dayRun) restartLost(ctx context.Context) (err error) {
	for _, p := range slices.Clone(r.proxies) {
		if p.lost() && (r.day.crash || p.exited.Load()) {
			err = errors.Join(err, r.restart(ctx, p))
		}
	}
	return err
}

// replaceOldest kills some proxies, and starts as many on new hosts.
func (r *dayRun) replaceOldest(ctx context.Context, count int) (err error) {
	for _, p := range slices.Clone(r.proxies[:count]) {
		r.kill(p)
		err = errors.Join(err, r.add(ctx, host{home: p.home}))
	}
	return err
}

// powerOffTwo silences one proxy of each region for good, as long as others are left.
func (r *dayRun) powerOffTwo() error {
	if len(r.proxies) < 4 {
		return nil
	}
	for _, p := range slices.Clone(r.proxies[:2]) {
		p.each((*link.Relay).Silence)
		r.remove(p)
	}
	return nil
}

// resetTwo resets the connections of one proxy of each region. Their catalogs dial the next router.
func (r *dayRun) resetTwo() error {
	for _, p := range r.proxies[:2] {
		p.each((*link.Relay).Reset)
	}
	return nil
}
