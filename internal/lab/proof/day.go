package proof

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/firebreak-dev/firebreak/internal/dev/devfleet"
	"github.com/firebreak-dev/firebreak/internal/dev/fault/link"
	"github.com/firebreak-dev/firebreak/internal/dev/real"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/host/timing/backoff"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
)

// dayApps are the apps of every day. A bad row is of the first.
var dayApps = appNames(10)

const (
	lookEvery   = 50 * time.Millisecond // at every app in every proxy
	statusEvery = time.Second
	current     = time.Second // an app of this age has only changes on their way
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

	accidents atomic.Int32 // proxies that have got the unlucky row; they count themselves
}

// play lets the day's fault last for Config.Hold. Then it ends the fault, and waits until every
// proxy is current and no alarm is left. Nobody releases or denies anything.
func (s *stage) play(ctx context.Context, d day, c *churn) (outcome, error) {
	r := &dayRun{stage: s, day: d, churn: c, outcome: outcome{lost: map[string]bool{}}}
	g, ctx := errgroup.WithContext(ctx)
	over := make(chan struct{})
	g.Go(func() error { return r.churn.run(ctx, cmp.Or(d.changes, 20), over) })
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
	for range r.day.proxies {
		if err := r.add(ctx, ""); err != nil {
			return err
		}
	}
	err := await(ctx, patience, func(ctx context.Context) error { return r.calm(ctx, current) })
	r.outcome = outcome{lost: map[string]bool{}}
	return err
}

// suffer carries out the fault, and looks at the proxies meanwhile.
func (r *dayRun) suffer(ctx context.Context) (err error) {
	if r.day.starved {
		pid := r.PID(r.Plan().Of(devfleet.Router)[0])
		defer background(ctx, func(ctx context.Context) { real.Starve(ctx, pid) })()
	}
	begun, writer, bad := time.Now(), r.Plan().In(near)[0], r.churn.machine(dayApps[0], r.day.rowPrefix())
	if r.day.badRow || r.day.accident {
		if err := r.tell(ctx, writer, bad); err != nil {
			return err
		}
	}
	o := &r.outcome
	for next := begun; o.lasted < r.cfg.Hold; o.lasted = time.Since(begun) {
		if r.day.strike != nil && time.Now().After(next) {
			err = r.day.strike(ctx, r)
			next = time.Now().Add(r.day.every)
		}
		if err := errors.Join(err, backoff.Wait(ctx, lookEvery)); err != nil {
			return err
		}
		r.look()
		if after := time.Since(begun); len(o.lost) > allowedLosses(after) && o.tooMany == "" {
			o.tooMany = fmt.Sprintf("the row cost %d proxies within %v", len(o.lost), after)
		}
	}
	if !r.day.badRow {
		return nil
	}
	o.shownAge = o.lasted
	for _, p := range r.proxies {
		if view, _ := p.catalog.Lookup(dayApps[0]); !p.lost() && p.begun.Before(begun) {
			o.shownAge = min(o.shownAge, view.Age)
		}
	}
	return r.tell(ctx, writer, devfleet.Change{ID: bad.ID, Gone: true})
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
func (r *dayRun) look() time.Duration {
	o, ages := &r.outcome, make([]time.Duration, len(dayApps))
	for _, p := range r.proxies {
		if p.lost() {
			o.lost[p.name] = true
			continue
		}
		for i, app := range dayApps {
			longAgo := time.Now().Add(-longStopped)
			view, lag := r.lookup(p.catalog, app)
			ages[i] = max(ages[i], min(lag.Age, time.Since(p.begun)))
			stopped := r.Hosts.Judge(fleet.App(app), view.Endpoints, longAgo).Returned
			o.stopped += float64(stopped) / float64(max(1, len(view.Endpoints)))
			o.lookups++
		}
	}
	if !r.day.badRow { // any one app may wait
		slices.Sort(ages)
		slices.Reverse(ages)
	}
	o.oldest, o.other = max(o.oldest, ages[0]), max(o.other, slices.Max(ages[1:]))
	return slices.Max(ages)
}

// add starts a proxy. An empty name makes a new one.
func (r *dayRun) add(ctx context.Context, name string) error {
	p, err := r.startProxy(ctx, cmp.Or(name, fmt.Sprint("proxy-", len(r.stops))))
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

func (r *dayRun) kill(p *proxy) { r.remove(p, (*link.Relay).Close) }

func (r *dayRun) remove(p *proxy, how func(*link.Relay)) {
	p.each(how)
	r.proxies = slices.DeleteFunc(r.proxies, func(o *proxy) bool { return o == p })
}

// restart kills a proxy, and starts it under the same name.
func (r *dayRun) restart(ctx context.Context, p *proxy) error {
	r.kill(p)
	return r.add(ctx, p.name)
}

// restartLost restarts the lost proxies. After an accident they get new names.
func (r *dayRun) restartLost(ctx context.Context) (err error) {
	for _, p := range slices.Clone(r.proxies) {
		if !p.lost() {
			continue
		}
		name := p.name
		r.outcome.lost[name] = true
		if r.day.accident {
			name = ""
		}
		r.kill(p)
		err = errors.Join(err, r.add(ctx, name))
	}
	return err
}

// replaceQuickest kills the first canaries, and starts as many proxies with new names.
func (r *dayRun) replaceQuickest(ctx context.Context, count int) error {
	victims, err := r.quickest(ctx, count)
	for _, p := range victims {
		r.kill(p)
	}
	for range victims {
		err = errors.Join(err, r.add(ctx, ""))
	}
	return err
}

// powerOffQuickest silences the first canaries for good, as long as others are left.
func (r *dayRun) powerOffQuickest(ctx context.Context, count int) error {
	if len(r.proxies) < 2*count {
		return nil
	}
	victims, err := r.quickest(ctx, count)
	for _, p := range victims {
		r.remove(p, (*link.Relay).Silence)
	}
	return err
}

// resetQuickest resets the connections of the first canaries. Their catalogs dial the next router.
func (r *dayRun) resetQuickest(ctx context.Context, count int) error {
	victims, err := r.quickest(ctx, count)
	for _, p := range victims {
		p.each((*link.Relay).Reset)
	}
	return err
}

// quickest returns the proxies that the router with the most proxies chooses first.
func (r *dayRun) quickest(ctx context.Context, count int) (most []*proxy, err error) {
	for _, n := range r.Plan().Of(devfleet.Router) {
		list, err := r.Router(n).ListCanaries(ctx, &routerv1.ListCanariesRequest{})
		if err != nil {
			return nil, fmt.Errorf("canaries of %v: %w", n, err)
		}
		var own []*proxy
		for _, c := range list.GetCanaries() {
			if i := slices.IndexFunc(r.proxies, func(p *proxy) bool { return p.name == c.GetName() }); i >= 0 {
				own = append(own, r.proxies[i])
			}
		}
		if len(own) > len(most) {
			most = own
		}
	}
	if len(most) < count {
		return nil, fmt.Errorf("no router has %d canaries", count)
	}
	return most[:count], nil
}
