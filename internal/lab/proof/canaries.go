package proof

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/firebreak-dev/firebreak/internal/dev/devfleet"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	timers "github.com/firebreak-dev/firebreak/internal/fleet/patience"
)

// The limits that Canaries checks.
const (
	maxAge    = 3 * time.Second                               // of an app at a proxy; a new row's trial takes a second of that
	maxRetry  = timers.Retry + maxAge                         // at a proxy that has withheld good rows
	maxOutage = maxDeaths*(timers.Hang+timers.Retry) + maxAge // of a good row that was on trial beside a bad one
	maxDeaths = 2                                             // of one proxy by one row
)

// day is a fleet's proxies, and what happens to them. All machines run in region near. Every other proxy
// has its home there, and the rest abroad.
type day struct {
	name      string
	routers   int           // that the proxies know; zero means 1
	proxies   int           // how many there are
	distance  time.Duration // round trip to the routers
	failEvery int32         // one in so many checks of each proxy fails; zero for none
	withholds bool          // proxies at home withhold good rows, because they die by chance
	starved   bool          // the router hardly runs, so ages are not judged
	badRow    bool          // one app gets a row at which proxies hang, and a supervisor restarts them
	crash     bool          // they crash, and do not hang

	every  time.Duration // between two calls of strike; the first is at the start
	strike func(ctx context.Context, r *dayRun) error
}

// maxAges returns how old an app without a bad row may get.
func (d day) maxAges() (atHome, abroad time.Duration) {
	switch {
	case d.badRow:
		return maxOutage, maxOutage
	case d.withholds:
		return maxRetry, maxAge
	}
	return maxAge, maxAge
}

// losesProxies reports whether a router can lose the connection of a proxy on this day.
func (d day) losesProxies() bool { return d.strike != nil || d.badRow || d.starved }

var days = []day{
	{name: "6 proxies, 300 ms away: one is replaced every 10 s", proxies: 6, distance: 300 * time.Millisecond,
		every:  10 * time.Second,
		strike: func(ctx context.Context, r *dayRun) error { return r.replaceOldest(ctx, 1) }},
	{name: "12 proxies, 80 ms: half are replaced every 3 s", proxies: 12, distance: 80 * time.Millisecond,
		every:  3 * time.Second,
		strike: func(ctx context.Context, r *dayRun) error { return r.replaceOldest(ctx, 6) }},
	{name: "12 proxies, 150 ms: rolling kill -9", proxies: 12, distance: 150 * time.Millisecond, withholds: true,
		every:  1250 * time.Millisecond,
		strike: func(ctx context.Context, r *dayRun) error { return r.restart(ctx, r.proxies[0]) }},
	{name: "12 proxies, 80 ms: two switch to the other router", routers: 2, proxies: 12, distance: 80 * time.Millisecond,
		every:  6 * time.Second,
		strike: func(_ context.Context, r *dayRun) error { return r.resetTwo() }},
	{name: "12 proxies: two at a time lose power", proxies: 12, every: 12 * time.Second,
		strike: func(_ context.Context, r *dayRun) error { return r.powerOffTwo() }},
	{name: "12 proxies: every tenth check fails", proxies: 12, failEvery: 10},
	{name: "12 proxies: a row hangs them", proxies: 12, badRow: true},
	{name: "12 proxies: a row crashes them", proxies: 12, badRow: true, crash: true},
	{name: "6 proxies: the router is starved", proxies: 6, starved: true},
}

// Canaries shows that a bad row stays in its region, and that trials do little harm on days without one.
func Canaries(ctx context.Context, cfg Config) (Table, error) {
	table := Table{{"scenario", "deaths at home", "abroad", "stalest app at home", "abroad", "requests to stopped machines", "alarms"}}
	chosen := slices.DeleteFunc(slices.Clone(days), func(d day) bool { return !strings.Contains(d.name, cfg.Only) })
	if len(chosen) == 0 {
		return nil, fmt.Errorf("no scenario's name contains %q", cfg.Only)
	}
	var broken []error
	spec := devfleet.Spec{Regions: []fleet.Region{near, far}, Workers: 2, Globals: 1, Routers: 2}
	err := withMachines(ctx, cfg, spec, func(s *stage) error {
		c, err := newChurn(ctx, s)
		if err != nil {
			return err
		}
		for _, d := range chosen {
			cfg.Say(d.name)
			got, err := s.play(ctx, d, c)
			table = append(table, got.row(d))
			if err = errors.Join(err, got.check(d)); err == nil {
				continue
			}
			broken = append(broken, fmt.Errorf("%s: %w", d.name, err))
			if err := errors.Join(s.Stop(ctx, s.Plan().Of(devfleet.Router)...), s.heal(ctx)); err != nil { // so the next day starts clean
				return err
			}
		}
		return nil
	})
	return table, errors.Join(append(broken, err)...)
}

// outcome is what the working proxies showed during one day.
type outcome struct {
	oldest   map[fleet.Region]time.Duration // the greatest age of an app without a bad row, by the proxy's home
	deaths   map[fleet.Region]int           // by the bad row, likewise
	mostDied int                            // the most deaths of one proxy
	lookups  int                            // of one app at one proxy
	stopped  float64                        // the sum of their shares of stopped machines
	alarms   map[string]string              // texts by kind
}

func newOutcome() outcome {
	return outcome{oldest: map[fleet.Region]time.Duration{}, deaths: map[fleet.Region]int{}}
}

func (o outcome) row(d day) []string {
	seconds := func(age time.Duration) string { return fmt.Sprintf("%.1f s", age.Seconds()) }
	return []string{
		d.name, fmt.Sprint(o.deaths[near]), fmt.Sprint(o.deaths[far]), seconds(o.oldest[near]), seconds(o.oldest[far]),
		fmt.Sprintf("%.1f %%", 100*o.stopped/float64(max(1, o.lookups))),
		cmp.Or(strings.Join(slices.Sorted(maps.Keys(o.alarms)), ", "), "none"),
	}
}

// check returns the promises that were broken.
func (o outcome) check(d day) error {
	var errs []error
	broken := func(is bool, format string, args ...any) {
		if is {
			errs = append(errs, fmt.Errorf(format, args...))
		}
	}
	broken(o.lookups == 0, "no proxy was queried")
	atHome, abroad := d.maxAges()
	broken(!d.starved && o.oldest[near] > atHome, "an app was %v old at home", o.oldest[near])
	broken(!d.starved && o.oldest[far] > abroad, "an app was %v old abroad", o.oldest[far])
	broken(d.badRow && o.deaths[near] == 0, "the row reached no proxy")
	broken(o.deaths[far] > 0, "the row left its region")
	broken(o.mostDied > maxDeaths, "a proxy died %d times", o.mostDied)
	for kind, text := range o.alarms {
		isSo := d.badRow && kind == string(alarm.Held) || d.starved && kind == string(alarm.RouterStarved)
		broken(!isSo, "unexpected alarm %s: %s", kind, text)
	}
	return errors.Join(errs...)
}
