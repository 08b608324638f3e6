package alarm_test

import (
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/fleet/app/requestcount"
)

// machines maps the release of each machine to its share of errors.
type machines []struct {
	release string
	fails   float64
}

// shop plays the requests of one app at one edge, and a router that nobody watches.
type shop struct {
	rnd    *rand.Rand
	now    time.Time
	steps  []map[string]requestcount.Counts // of the last minute, the newest last
	warner alarm.Warner

	warnings []alarm.Alarm   // of the last round
	titles   map[string]bool // of all rounds; "" for a round without a warning
}

func newShop(seed uint64) *shop {
	return &shop{rnd: rand.New(rand.NewPCG(seed, 1)), now: time.Unix(1_800_000_000, 0), titles: map[string]bool{}}
}

// serve sends requests to machines at random. The router has a round every 14 s, and one at the end.
func (s *shop) serve(lasting time.Duration, perSecond float64, all machines) {
	const stepsPerRound = 7
	for left := int(lasting / requestcount.SendEvery); left > 0; left-- {
		step := map[string]requestcount.Counts{}
		for range int(perSecond*requestcount.SendEvery.Seconds() + s.rnd.Float64()) {
			m := all[s.rnd.IntN(len(all))]
			one := requestcount.Counts{Requests: 1}
			if s.rnd.Float64() < m.fails {
				one.Errors = 1
			}
			step[m.release] = step[m.release].Plus(one)
		}
		s.add(step)
		if left%stepsPerRound == 1 {
			s.round()
		}
	}
}

func (s *shop) add(step map[string]requestcount.Counts) {
	s.now = s.now.Add(requestcount.SendEvery)
	s.steps = append(s.steps, step)
	s.steps = s.steps[max(0, len(s.steps)-int(requestcount.Window/requestcount.SendEvery)):]
}

func (s *shop) round() {
	sums := requestcount.Table{}
	for i, step := range s.steps {
		for release, counts := range step {
			w := requestcount.Windows{Counts: counts}
			if len(s.steps)-i <= int(requestcount.RecentWindow/requestcount.SendEvery) {
				w.Recent = counts
			}
			sums.Add(requestcount.Key{App: "shop", Origin: requestcount.Origin{Region: "iad"}}, release, w)
		}
	}
	s.warnings = s.warner.Find(alarm.Fleet{Now: s.now, Requests: sums.Apps()})
	s.titles[s.title()] = true
}

func (s *shop) title() string {
	if len(s.warnings) == 0 {
		return ""
	}
	return s.warnings[0].Title
}

func (s *shop) restartRouter() {
	saved := s.warner.Failures()
	s.warner = alarm.Warner{}
	s.warner.RestoreFailures(saved, s.now)
}

const (
	blamesV2     = "Requests fail: shop (release v2) in iad"
	blamesNobody = "Requests fail: shop in iad"
)

func TestABadReleaseIsNamedWithinAMinute(t *testing.T) {
	for name, c := range map[string]struct {
		perSecond float64
		after     machines
		mayMiss   int // of 200 seeds: by chance, a quiet app's bad machine may get too few requests
	}{
		"all machines":            {50, machines{{"v2", 1}}, 0},
		"a fifth of its requests": {50, machines{{"v2", 0.2}}, 0},
		"one of ten machines":     {5, append(machines{{"v2", 1}}, nineGood()...), 1},
		"quiet, all machines":     {1, machines{{"v2", 1}}, 0},
		"quiet, one of two":       {1, machines{{"v1", 0}, {"v2", 1}}, 0},
		"quiet, one of four":      {1, machines{{"v1", 0}, {"v1", 0}, {"v1", 0}, {"v2", 1}}, 1},
	} {
		var missed []uint64
		for seed := range uint64(200) {
			s := newShop(seed)
			s.serve(20*time.Second, c.perSecond, machines{{"v1", 0}})
			s.serve(56*time.Second, c.perSecond, c.after)
			if s.title() != blamesV2 {
				missed = append(missed, seed)
			}
		}
		if len(missed) > c.mayMiss {
			t.Errorf("%s: the release is not named with the seeds %v", name, missed)
		}
	}
}

func nineGood() (all machines) {
	for range 9 {
		all = append(all, machines{{"v1", 0}}...)
	}
	return all
}

func TestAnAppThatAlwaysHasAFewErrorsIsNoWarning(t *testing.T) {
	for _, perSecond := range []float64{0.1, 1, 5, 20} {
		for _, fails := range []float64{0.005, 0.02, 0.05} {
			for seed := range uint64(4) {
				s := newShop(seed)
				s.serve(3*time.Hour, perSecond, machines{{"v1", fails}})
				s.restartRouter()
				s.serve(3*time.Hour, perSecond, machines{{"v1", fails}, {"v1", fails}, {"v2", fails}})
				if len(s.titles) > 1 {
					t.Errorf("seed %d: at %v requests a second, a share of %v raises %v", seed, perSecond, fails, s.titles)
				}
			}
		}
	}
}

func TestAHandfulOfErrorsIsNoWarning(t *testing.T) {
	for seed := range uint64(50) {
		for _, perSecond := range []float64{0, 0.05, 1, 20} {
			s := newShop(seed)
			s.serve(2*time.Minute, perSecond, machines{{"v1", 0}})
			s.add(map[string]requestcount.Counts{"v1": {Requests: 9, Errors: 9}})
			s.round()
			s.serve(2*time.Minute, perSecond, machines{{"v1", 0}, {"v2", 0}})
			s.add(map[string]requestcount.Counts{"v2": {Requests: 5, Errors: 5}})
			s.round()
			if len(s.titles) > 1 {
				t.Errorf("seed %d: at %v requests a second, a client that gives up raises %v", seed, perSecond, s.titles)
			}
		}
	}
}

func TestAFaultOfAllReleasesBlamesNone(t *testing.T) {
	for seed := range uint64(50) {
		for _, fails := range []float64{0.3, 1} {
			s := newShop(seed)
			s.serve(time.Minute, 20, machines{{"v1", 0}})
			s.serve(14*time.Second, 20, machines{{"v1", 0}, {"v2", 0}})
			s.serve(2*time.Minute, 20, machines{{"v1", fails}, {"v2", fails}})
			if s.title() != blamesNobody || len(s.titles) != 2 || strings.Contains(s.warnings[0].What, "--rollback") {
				t.Errorf("seed %d: a share of %v raises %v, and at last %v", seed, fails, s.titles, s.warnings)
			}
		}
	}
}

func TestAWarningLastsAsLongAsItsReleaseFails(t *testing.T) {
	for name, c := range map[string]struct {
		perSecond, fails float64
	}{
		"below the limit of an unknown app": {50, 0.08},
		"a quiet app":                       {1, 1},
	} {
		s := newShop(1)
		bad := machines{{"v2", c.fails}}
		s.serve(10*time.Minute, c.perSecond, machines{{"v1", 0}})
		s.serve(90*time.Second, c.perSecond, bad)
		clear(s.titles)
		since := s.warner.Failures()

		s.serve(2*time.Hour, c.perSecond, bad)
		s.restartRouter()
		s.steps = nil // so does the edge
		s.serve(30*time.Second, 0, bad)
		if text := s.warnings[0].Text; !strings.Contains(text, "too few have succeeded") {
			t.Errorf("%s: without counts, the warning says %q", name, text)
		}
		s.serve(time.Hour, c.perSecond, bad)
		if len(s.titles) != 1 || s.title() != blamesV2 || s.warnings[0].SinceMS != since[0].SinceMS {
			t.Errorf("%s: the rounds had %v, and the last %v", name, s.titles, s.warnings)
		}

		s.serve(16*time.Second, c.perSecond, machines{{"v1", 0}})
		clear(s.titles)
		s.serve(5*time.Minute, c.perSecond, machines{{"v1", 0}})
		if len(s.titles) != 1 || s.title() != "" {
			t.Errorf("%s: after the rollback, the rounds had %v", name, s.titles)
		}
	}
}

func TestAWarningEndsWhenItsAppGetsNoMoreRequests(t *testing.T) {
	s := newShop(1)
	s.serve(time.Minute, 5, machines{{"v1", 0}, {"v2", 1}})
	if s.title() != blamesV2 || s.warnings[0].Commands[0] != "firebreak deploy --rollback" {
		t.Fatalf("the warnings are %v", s.warnings)
	}
	s.serve(4*time.Minute, 0, nil)
	if s.title() != "" {
		t.Errorf("after four silent minutes: %s", s.title())
	}
}
