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
)

// The limits that Canaries checks.
const (
	maxOtherAge = 3 * time.Second  // of all apps but one
	firstPause  = 10 * time.Second // before a router tries a waiting app on another proxy; it doubles
	roundTrips  = 2 * time.Second  // what that try may take in addition
)

// day is a fleet's proxies, and what happens to them.
type day struct {
	name      string
	routers   int           // that the proxies know; zero means 1
	proxies   int           // how many there are
	distance  time.Duration // round trip to the routers
	changes   float64       // a second; zero means 20
	failEvery int32         // one in so many checks of each proxy fails; zero for none
	starved   bool          // the router hardly runs, so ages are not judged
	badRow    bool          // one app gets a row at which proxies hang
	accident  bool          // two proxies crash as they get a harmless row
	crash     bool          // lost proxies crash, and do not hang

	every  time.Duration // between two calls of strike; the first is at the start
	strike func(ctx context.Context, r *dayRun) error
}

func (d day) rowPrefix() string {
	if d.accident {
		return unluckyPrefix
	}
	return badPrefix
}

// losesProxies reports whether a router can lose the connection of a proxy on this day.
func (d day) losesProxies() bool { return d.strike != nil || d.badRow || d.starved }

var days = []day{
	{name: "6 proxies, 300 ms away: the canary is killed", proxies: 6, distance: 300 * time.Millisecond,
		every:  10 * time.Second,
		strike: func(ctx context.Context, r *dayRun) error { return r.replaceQuickest(ctx, 1) }},
	{name: "12 proxies, 80 ms: half are replaced every 3 s", proxies: 12, distance: 80 * time.Millisecond,
		every:  3 * time.Second,
		strike: func(ctx context.Context, r *dayRun) error { return r.replaceQuickest(ctx, 6) }},
	{name: "12 proxies, 150 ms: rolling kill -9", proxies: 12, distance: 150 * time.Millisecond,
		every:  1250 * time.Millisecond,
		strike: func(ctx context.Context, r *dayRun) error { return r.restart(ctx, r.proxies[0]) }},
	{name: "12 proxies, 80 ms: two switch to the other router", routers: 2, proxies: 12, distance: 80 * time.Millisecond,
		every:  6 * time.Second,
		strike: func(ctx context.Context, r *dayRun) error { return r.resetQuickest(ctx, 2) }},
	{name: "12 proxies: two at a time lose power", proxies: 12, every: 12 * time.Second,
		strike: func(ctx context.Context, r *dayRun) error { return r.powerOffQuickest(ctx, 2) }},
	{name: "14 proxies: every tenth check fails", proxies: 14, failEvery: 10},
	{name: "6 proxies, 150 ms: two crash by chance, and are replaced", proxies: 6, distance: 150 * time.Millisecond,
		accident: true, crash: true, every: time.Second,
		strike: func(ctx context.Context, r *dayRun) error { return r.restartLost(ctx) }},
	{name: "14 proxies: a row hangs them, none returns", proxies: 14, badRow: true},
	{name: "14 proxies: a row crashes them, none returns", proxies: 14, badRow: true, crash: true},
	{name: "the same at 100 changes/s, and they return", proxies: 14, changes: 100, badRow: true, crash: true,
		every:  time.Second,
		strike: func(ctx context.Context, r *dayRun) error { return r.restartLost(ctx) }},
	{name: "6 proxies: the router is starved", proxies: 6, starved: true},
}

// Canaries shows that canaries stop a bad row, and do little harm on days without one.
func Canaries(ctx context.Context, cfg Config) (Table, error) {
	table := Table{{"scenario", "proxies lost", "stalest app", "stalest other app", "requests to stopped machines", "alarms"}}
	chosen := slices.DeleteFunc(slices.Clone(days), func(d day) bool { return !strings.Contains(d.name, cfg.Only) })
	if len(chosen) == 0 {
		return nil, fmt.Errorf("no scenario's name contains %q", cfg.Only)
	}
	var broken []error
	spec := devfleet.Spec{Regions: []fleet.Region{near}, Workers: 4, Globals: 1, Routers: 2}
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
	oldest   time.Duration     // the greatest age of an app; with a bad row, of that row's app
	other    time.Duration     // the greatest age of any other app at the same moment
	lookups  int               // of one app at one proxy
	stopped  float64           // the sum of their shares of stopped machines
	lost     map[string]bool   // names of the proxies that got the bad row
	tooMany  string            // says when more were lost than the pauses allow
	shownAge time.Duration     // the least Age of the bad row's app at any proxy, at the end of the fault
	lasted   time.Duration     // the fault
	alarms   map[string]string // texts by kind
}

// allowedLosses returns how many proxies a bad row may have cost after this time.
func allowedLosses(after time.Duration) int {
	allowed := 2
	for pause := firstPause; after >= pause; pause *= 2 {
		allowed, after = allowed+1, after-pause
	}
	return allowed
}

func (o outcome) row(d day) []string {
	seconds := func(age time.Duration) string { return fmt.Sprintf("%.1f s", age.Seconds()) }
	return []string{
		d.name, fmt.Sprint(len(o.lost)), seconds(o.oldest), seconds(o.other),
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
	broken(!d.starved && o.other > maxOtherAge, "a second app was %v old", o.other)
	broken(!d.starved && !d.badRow && o.oldest > firstPause+roundTrips, "an app was %v old", o.oldest)
	broken((d.badRow || d.accident) && len(o.lost) == 0, "the row reached no proxy")
	broken(o.tooMany != "", "%s", o.tooMany)
	broken(d.badRow && o.shownAge < o.lasted-maxOtherAge,
		"after %v, a proxy showed the held app with an Age of %v", o.lasted, o.shownAge)
	for kind, text := range o.alarms {
		isSo := d.badRow && kind == string(alarm.Held) && strings.Contains(text, dayApps[0]) ||
			d.starved && kind == string(alarm.RouterStarved)
		broken(!isSo, "unexpected alarm %s: %s", kind, text)
	}
	return errors.Join(errs...)
}
