package contain

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// touchable lists the streams that may have records about the faulted region.
var touchable = []stream{atGlobal, atRouters, atCatalogs, atQueries}

// Row has the sums over the seeds of one kind.
type Row struct {
	Kind     string
	Seeds    int
	Compared int // records outside
	Differed int
	Measures map[measure]int // with the event, less those without it
	Touched  map[stream]int  // records outside, about the faulted region, that the event added, changed or removed
	Skipped  int             // messages of routers with canaries, from a request that may differ onwards
	Lag      time.Duration   // the longest time for which the runs disagreed about a machine behind canaries
	Pools    int             // versions of healthy pools compared at proxies whose home is the observed region
	HomeLag  time.Duration   // the longest time for which the runs disagreed about such a pool

	inside []measure
}

func newRow(k kind) Row {
	return Row{Kind: k.name, Measures: map[measure]int{}, Touched: map[stream]int{}, inside: k.inside}
}

// measure fills the row from one pair of runs.
func (r *Row) measure(with, without *log) {
	r.Seeds, r.Compared = 1, max(len(with.outside), len(without.outside))
	r.Differed = len(differing(with.outside, without.outside))
	for m, n := range with.measures {
		r.Measures[m] = n - without.measures[m]
	}
	for _, s := range touchable {
		r.Touched[s] = touched(with.touches[s], without.touches[s])
	}
}

func (r *Row) add(o Row) {
	r.Seeds += o.Seeds
	r.Compared += o.Compared
	r.Differed += o.Differed
	r.Skipped += o.Skipped
	r.Lag = max(r.Lag, o.Lag)
	r.Pools += o.Pools
	r.HomeLag = max(r.HomeLag, o.HomeLag)
	for m, n := range o.Measures {
		r.Measures[m] += n
	}
	for s, n := range o.Touched {
		r.Touched[s] += n
	}
}

// mean returns a sum for each seed. It rounds up, so that only nothing is shown as 0.
func (r Row) mean(sum int) int { return (sum + r.Seeds - 1) / r.Seeds }

func (r Row) cells() []string {
	var inside, touched []string
	for _, m := range r.inside {
		inside = append(inside, fmt.Sprint(r.mean(r.Measures[m]), " ", m))
	}
	for _, s := range touchable {
		if n := r.Touched[s]; n > 0 {
			touched = append(touched, fmt.Sprint(s, " ", r.mean(n)))
		}
	}
	if n := r.Measures[contested]; n > 0 && slices.Contains(r.inside, forgedClaims) {
		touched = append(touched, fmt.Sprint("contested ", r.mean(n)))
	}
	return []string{r.Kind, fmt.Sprint(r.Seeds), strings.Join(inside, ", "), fmt.Sprint(r.Compared), fmt.Sprint(r.Differed), fmt.Sprint(r.Pools), strings.Join(touched, ", ")}
}

// Table has a row for each kind.
type Table []Row

// String returns the table in Markdown, and how long the runs differed behind canaries.
func (t Table) String() string {
	var b strings.Builder
	b.WriteString("| event in r0 | seeds | effect in r0, per seed | r1 records compared | differed | r1 pools compared | r0 records changed elsewhere, per seed |\n|---|---|---|---|---|---|---|\n")
	var slowest, slowestAtHome Row
	skipped := 0
	for _, r := range t {
		fmt.Fprintf(&b, "| %s |\n", strings.Join(r.cells(), " | "))
		skipped += r.Skipped
		if r.Lag >= slowest.Lag {
			slowest = r
		}
		if r.HomeLag >= slowestAtHome.HomeLag {
			slowestAtHome = r
		}
	}
	fmt.Fprintf(&b, "\nWith a home, a pool differed for at most %v (%s).\n", slowestAtHome.HomeLag.Round(time.Millisecond), slowestAtHome.Kind)
	fmt.Fprintf(&b, "Without, a machine of %s differed for at most %v (%s), and %d messages were skipped.\n",
		observed, slowest.Lag.Round(time.Millisecond), slowest.Kind, skipped)
	return b.String()
}
