package edgewait

import (
	"flag"
	"math"
	"math/rand/v2"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	regionpb "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

var deploys = flag.Int("deploys", 1000, "simulated deploys for each kind of good release")

// failure returns the probability that a request fails at a time of the deploy.
type failure func(at float64) float64

func always(p float64) failure { return func(float64) float64 { return p } }

// world is an app with one edge, and random arrivals.
type world struct {
	rate      float64 // requests a second
	fullShare float64
	old, new  failure
	newTakes  float64 // seconds until a request at a new machine ends
}

// played is the end of a simulated deploy.
type played struct {
	Verdict
	seconds int
	step    int
}

// play deploys with the shares of `firebreak deploy`.
func (w world) play(random *rand.Rand) (out played) {
	var t trial
	start := time.Unix(0, 0)
	counts := &regionpb.EdgeCounts{Series: 1}
	var open []float64 // when the requests at the new machines end
	next := random.ExpFloat64() / w.rate
	first := min(0.05, w.fullShare)
	for i, share := range []float64{first, max(first, w.fullShare/2), w.fullShare} {
		counts.Weight = share
		now := start.Add(time.Duration(out.seconds) * time.Second)
		s := step{begun: now, requests: t.total.own.Requests, last: i == 2}
		for t.observe(now, []*regionpb.EdgeCounts{proto.CloneOf(counts)}); !t.endStep(now, s); {
			out.seconds++
			for ; next < float64(out.seconds); next += random.ExpFloat64() / w.rate {
				if random.Float64() < share {
					open = append(open, next+w.newTakes)
					continue
				}
				counts.PeerRequests++
				counts.PeerErrors += draw(random, w.old(next))
			}
			for ; len(open) > 0 && open[0] < float64(out.seconds); open = open[1:] {
				counts.Requests++
				counts.Errors += draw(random, w.new(open[0]))
			}
			now = now.Add(time.Second)
			t.observe(now, []*regionpb.EdgeCounts{proto.CloneOf(counts)})
		}
		out.Verdict = t.verdict()
		out.step = i + 1
		if out.Outcome == Worse {
			break
		}
	}
	return out
}

func draw(random *rand.Rand, p float64) uint64 {
	if random.Float64() < p {
		return 1
	}
	return 0
}

func TestFewGoodReleasesGoBack(t *testing.T) {
	for name, fault := range map[string]func(*rand.Rand) failure{
		"always 2 %":  func(*rand.Rand) failure { return always(0.02) },
		"always 30 %": func(*rand.Rand) failure { return always(0.3) },
		"the database fails once": func(random *rand.Rand) failure {
			from := 25 * random.Float64()
			until := from + 20*random.Float64()
			return func(at float64) float64 { return failsIf(from < at && at < until) }
		},
		"the database flaps": func(random *rand.Rand) failure {
			period := 1 + 10*random.Float64()
			return func(at float64) float64 { return failsIf(math.Mod(at, period) > period/2) }
		},
	} {
		for _, rate := range []float64{1, 5, 50, 200} {
			back := 0
			for seed := range *deploys {
				random := rand.New(rand.NewPCG(uint64(seed), uint64(rate)))
				both := fault(random)
				w := world{rate: rate, fullShare: 1 / float64(2+seed%4), old: both, new: both}
				if w.play(random).Outcome == Worse {
					back++
				}
			}
			t.Logf("%s, %v requests a second: %d of %d went back", name, rate, back, *deploys)
			if 200*back >= *deploys {
				t.Error("want under 0.5 %")
			}
		}
	}
}

func failsIf(down bool) float64 {
	if down {
		return 1
	}
	return 0.02
}

func TestBadReleasesGoBack(t *testing.T) {
	const seeds = 200
	for name, c := range map[string]struct {
		world
		maxErrors, maxStep int // in 99 of 100 deploys
	}{
		"all fail":                     {world{rate: 50, old: always(0), new: always(1)}, 12, 1},
		"all fail, and 2 % of the old": {world{rate: 50, old: always(0.02), new: always(1)}, 12, 1},
		"all fail, and 30 % of old":    {world{rate: 50, old: always(0.3), new: always(1)}, 20, 1},
		"all fail, on a quiet night":   {world{rate: 1, old: always(0), new: always(1)}, 20, 3},
		"a fifth fails":                {world{rate: 50, old: always(0), new: always(0.2)}, 20, 3},
		"a fifth fails, 2 % of old":    {world{rate: 50, old: always(0.02), new: always(0.2)}, 60, 3},
		"clients give up after 5 s":    {world{rate: 50, old: always(0), new: always(1), newTakes: 5}, 12, 1},
		"the proxy gives up at 60 s":   {world{rate: 50, old: always(0), new: always(1), newTakes: 60}, 12, 1},
		"nobody gives up":              {world{rate: 50, old: always(0), new: always(1), newTakes: math.Inf(1)}, 0, 1},
		"nobody gives up, quietly":     {world{rate: 3, old: always(0), new: always(1), newTakes: math.Inf(1)}, 0, 3},
	} {
		c.fullShare = 0.5
		var missed []played
		for seed := range uint64(seeds) {
			if got := c.play(rand.New(rand.NewPCG(seed, 0))); got.Outcome != Worse || int(got.New.Errors) > c.maxErrors || got.step > c.maxStep {
				missed = append(missed, got)
			}
		}
		if len(missed) > seeds/100 {
			t.Errorf("%s: %d of %d did not go back in time, such as in step %d: %v", name, len(missed), seeds, missed[0].step, missed[0].Verdict)
		}
	}
}

func TestADeployLastsAsLongAsItsCountsNeed(t *testing.T) {
	for name, c := range map[string]struct {
		world
		want     Outcome
		from, to int // seconds
	}{
		"busy":                   {world{rate: 1000, old: always(0), new: always(0)}, Good, 9, 9},
		"idle":                   {world{rate: 1e-9, old: always(0), new: always(0)}, Unknown, 30, 30},
		"quiet":                  {world{rate: 1, old: always(0), new: always(0)}, Good, 31, 80},
		"nearly idle":            {world{rate: 0.2, old: always(0), new: always(0)}, Unknown, 80, 80},
		"requests of a minute":   {world{rate: 50, old: always(0), new: always(0), newTakes: 60}, Good, 90, 120},
		"a fix":                  {world{rate: 50, old: always(1), new: always(0)}, Good, 15, 25},
		"both fail":              {world{rate: 50, old: always(1), new: always(1)}, Unknown, 70, 80},
		"a little worse is good": {world{rate: 10000, old: always(0), new: always(0.005)}, Good, 9, 9},
		"one burst at the start": {world{rate: 200, old: always(0), new: func(at float64) float64 { return math.Floor(failsIf(at < 1)) }}, Good, 9, 80},
	} {
		c.fullShare = 0.5
		if got := c.play(rand.New(rand.NewPCG(1, 2))); got.Outcome != c.want || got.seconds < c.from || got.seconds > c.to {
			t.Errorf("%s: after %d s %v; want %s after %d to %d s", name, got.seconds, got.Verdict, c.want, c.from, c.to)
		}
	}
}

func TestOnlyPlausibleGrowthOfOneSeriesCounts(t *testing.T) {
	type round = []*regionpb.EdgeCounts
	var tr trial
	for _, r := range []round{
		{{Series: 1, Requests: 100, Errors: 100}, {Requests: 7}},                           // from before the trial
		{{Series: 1, Requests: 101, Errors: 100}, {Series: 1, Requests: 101, Errors: 100}}, // one edge with two connections
		{{Series: 2, Requests: 500, Errors: 500}, {Requests: 9}},                           // it has restarted
		{},
		{{Series: 2, Requests: 502, Errors: 501, PeerRequests: 3}},
		{{Series: 2, Requests: 503, Errors: 509, PeerRequests: 3}}, // more errors than requests
		{{Series: 2, Requests: 1 << 60, Errors: 1 << 59, PeerRequests: 1 << 60}},
		{{Series: 2, Requests: 1}},
	} {
		tr.observe(time.Time{}, r)
	}
	if want := (slice{own: Counts{Requests: 3, Errors: 1}, peers: Counts{Requests: 3, Errors: 0}}); tr.total != want {
		t.Errorf("got %+v, want %+v", tr.total, want)
	}
}
