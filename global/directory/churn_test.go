package directory_test

import (
	"cmp"
	"encoding/csv"
	"flag"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/global/directory"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/appreport"
	"github.com/firebreak-dev/firebreak/internal/fleet/appreport/brake"
)

// stay is the time during which an app is in a region. `end` is zero if it stays.
type stay struct {
	app      string
	from, to time.Duration
}

const day = 24 * time.Hour

// fleetLife generates the apps of a region: services that stay, jobs that start and end
// by the hundred, previews that live for hours or days, and environments that are shut
// down every evening.
func fleetLife(rnd *rand.Rand, services, days int) []stay {
	var out []stay
	name := func(kind string) string { return kind + "-" + strconv.Itoa(len(out)) }
	for range services {
		out = append(out, stay{name("service"), 0, 0})
	}
	for d := range time.Duration(days) {
		for range 4 { // pipeline runs, with one app per job
			begin := d*day + time.Duration(rnd.Int64N(int64(day)))
			lasts := time.Minute + time.Duration(rnd.Int64N(int64(5*time.Hour)))
			for range 50 + rnd.IntN(150) {
				out = append(out, stay{name("job"), begin, begin + lasts + time.Duration(rnd.Int64N(int64(time.Minute)))})
			}
		}
		for range 100 + rnd.IntN(100) { // previews, opened and closed during working hours
			begin := d*day + 9*time.Hour + time.Duration(rnd.Int64N(int64(8*time.Hour)))
			lasts := time.Duration(float64(2*day) * rnd.ExpFloat64())
			end := begin + lasts
			end = end.Truncate(day) + 9*time.Hour + (end%day)/3
			out = append(out, stay{name("preview"), begin, max(end, begin+time.Minute)})
		}
		for range 200 {
			out = append(out, stay{name("environment"), d*day + 8*time.Hour, d*day + 20*time.Hour})
		}
	}
	return out
}

// live replays stays on a core. It returns how many withdrawals the brake held back at
// some time, and the alarms.
func live(c *directory.Core, stays []stay) (braked int, alarms map[string]bool) {
	type change struct {
		at    time.Duration
		app   string
		class appreport.Class
	}
	var changes []change
	for _, s := range stays {
		changes = append(changes, change{s.from, s.app, 1})
		if s.to > 0 {
			changes = append(changes, change{s.to, s.app, 0})
		}
	}
	slices.SortStableFunc(changes, func(a, b change) int { return cmp.Compare(a.at, b.at) })
	alarms = map[string]bool{}
	for _, x := range changes {
		now := at(x.at)
		v := c.Judge(now, "iad-1", []appreport.Record{rec(x.app, x.class, now.UnixMilli())})
		braked += v.Braked
		store(c, v)
		if x.class == 0 {
			for _, a := range c.Alarms(now) {
				alarms[a.Text] = true
			}
		}
	}
	return braked, alarms
}

// The test replays random fleets of jobs, previews and environments, with and without
// services.
func TestOrdinaryChangesNeverTripTheBrake(t *testing.T) {
	for seed := range uint64(2) {
		for _, services := range []int{0, 40} {
			c := directory.New(directory.Config{Fleet: "test", Region: "iad", Age: brake.MinAge})
			c.PutGeneration(generation, "1")
			braked, alarms := live(c, fleetLife(rand.New(rand.NewPCG(seed, 1)), services, 3))
			if braked > 0 || len(alarms) > 0 {
				t.Errorf("seed %d, %d services: %d withdrawals are held; alarms %v", seed, services, braked, alarms)
			}
		}
	}
}

var realFleet = flag.String("fleet", "", "CSV of a real fleet's instances, with the columns instance_sn, app_name, creation_time and deletion_time in seconds")

// The trace of a real fleet must not be copied into the repository, so its path is an
// argument: go test ./global/directory -run '^$' -bench RealFleet -benchtime 1x -fleet FILE.
// The benchmark replays it twice, with its apps and with one app per instance, and counts
// what the brake holds.
func BenchmarkTheBrakeOnARealFleet(b *testing.B) {
	if *realFleet == "" {
		b.Skip("-fleet FILE replays a recorded fleet")
	}
	file, err := os.Open(*realFleet)
	if err != nil {
		b.Fatal(err)
	}
	defer func() { _ = file.Close() }()
	rows, err := csv.NewReader(file).ReadAll()
	if err != nil {
		b.Fatal(err)
	}
	of := func(row []string, column string) string { return row[slices.Index(rows[0], column)] }
	when := func(text string) time.Duration {
		seconds, _ := strconv.ParseFloat(text, 64) // an empty text means from the start, or without an end
		return time.Duration(seconds * float64(time.Second))
	}
	apps, instances := map[string][]stay{}, []stay(nil)
	for _, row := range rows[1:] {
		s := stay{of(row, "instance_sn"), when(of(row, "creation_time")), when(of(row, "deletion_time"))}
		instances = append(instances, s)
		apps[of(row, "app_name")] = append(apps[of(row, "app_name")], s)
	}
	for name, stays := range map[string][]stay{"its apps": merge(apps), "an app for each instance": instances} {
		c := directory.New(directory.Config{Fleet: "test", Region: "iad", Age: brake.MinAge})
		c.PutGeneration(generation, "1")
		braked, alarms := live(c, stays)
		all := c.Present()
		admitted := withdrawAll(c, 32*day)
		b.Logf("%s: %d stays, %d held, %d alarms; then all %d are withdrawn at once: %d held", name, len(stays), braked, len(alarms), all, all-admitted)
		if braked > 0 || len(alarms) > 0 {
			b.Errorf("%s: %d withdrawals are held; alarms %v", name, braked, alarms)
		}
	}
}

// merge returns for each app the times during which it has at least one instance.
func merge(apps map[string][]stay) (out []stay) {
	for app, all := range apps {
		slices.SortFunc(all, func(a, b stay) int { return cmp.Compare(a.from, b.from) })
		now := stay{app, all[0].from, all[0].to}
		for _, s := range all[1:] {
			switch {
			case now.to > 0 && s.from > now.to:
				out, now = append(out, now), stay{app, s.from, s.to}
			case s.to == 0, now.to == 0:
				now.to = 0
			default:
				now.to = max(now.to, s.to)
			}
		}
		out = append(out, now)
	}
	return out
}

// withdrawAll reports the withdrawal of every app and returns how many the brake lets
// through.
func withdrawAll(c *directory.Core, when time.Duration) int {
	var offers []appreport.Record
	for _, e := range c.ChangesSince(0, 1<<30) {
		if e.Presence != nil && e.Presence.Class > 0 {
			offers = append(offers, rec(string(e.Presence.App), 0, at(when).UnixMilli()))
		}
	}
	v := c.Judge(at(when), "iad-1", offers)
	store(c, v)
	return len(v.Write)
}

func TestAMassWithdrawalIsHeldAmongJobsAndPreviews(t *testing.T) {
	for seed := range uint64(2) {
		c := directory.New(directory.Config{Fleet: "test", Region: "iad", Age: brake.MinAge})
		c.PutGeneration(generation, "1")
		live(c, fleetLife(rand.New(rand.NewPCG(seed, 1)), 100, 7))
		withdrawAll(c, 7*day)
		services := 0
		for i := range 100 {
			if c.Class(fleet.App("service-"+strconv.Itoa(i))) > 0 {
				services++
			}
		}
		if services < 40 {
			t.Errorf("seed %d: %d of 100 services are left", seed, services)
		}
	}
}

// Stored rows may have no time of arrival. They have the time when the app's
// class last changed.
func TestTheBrakeCountsAppsThatCameBeforeThatWasNoted(t *testing.T) {
	c := directory.New(directory.Config{Fleet: "test", Region: "iad", Age: brake.MinAge})
	c.PutGeneration(generation, "1")
	for i := range 60 {
		c.Put(rec("app-"+strconv.Itoa(i), 1, at(0).UnixMilli()), "1")
	}
	if n := withdrawAll(c, time.Minute); n != 30 {
		t.Errorf("%d of 60 withdrawals go through, want 30", n)
	}
}
