package contain

import (
	"fmt"
	"slices"
	"strings"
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
	Pools    int             // versions of healthy pools compared at proxies whose home is the observed region

	inside []measure
}

func newRow(k kind) Row {
	return Row{Kind: k.name, Measures: map[measure]int{}, Touched: map[stream]int{}, inside: k.inside}
}

// measure fills the row from one pair of runs.
func (r *Row) measure(with, without *log) {
	r.Seeds, r.Compared = 1, max(len(with.outside), len(without.outside))
	r.Pools = with.homes.pools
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
	r.Pools += o.Pools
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

// String returns the table in Markdown.
func (t Table) String() string {
	var b strings.Builder
	b.WriteString("| event in r0 | seeds | effect in r0, per seed | r1 records compared | differed | r1 pools compared | r0 records changed elsewhere, per seed |\n|---|---|---|---|---|---|---|\n")
	for _, r := range t {
		fmt.Fprintf(&b, "| %s |\n", strings.Join(r.cells(), " | "))
	}
	return b.String()
}
