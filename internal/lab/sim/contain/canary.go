package contain

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet"
)

// How long the two runs may disagree about a machine at a proxy behind canaries.
const (
	maxLag     = 500 * ms        // a change waits 250 ms for a busy canary, and then for round trips
	maxLagHung = 3 * time.Second // if proxies hang: the promise for "other apps" in docs/claims.md
)

// topic is an app of the observed region at a router with canaries. The empty app stands for the
// status messages of the gateway.
type topic struct {
	router string
	app    fleet.App
}

// history is what one run has recorded about a topic.
type history struct {
	exchanges []exchange
	routes    map[string][]record // the versions of each machine at each proxy; empty data means gone
}

// exchange is a message between a router and a gateway, or the state in which a proxy connects.
type exchange struct {
	record
	mayDiffer bool // see feed.mayDiffer, router.recordNaming and proxy.loseConnection
}

func (l *log) history(t topic) *history {
	if l.topics[t] == nil {
		l.topics[t] = &history{routes: map[string][]record{}}
	}
	return l.topics[t]
}

// compareTopics compares the routers with canaries and their proxies, and adds the counts to r.
func (r *Row) compareTopics(with, without *log) error {
	limit := maxLag
	if with.measures[hung] > 0 {
		limit = maxLagHung
	}
	byName := func(a, b topic) int { return cmp.Or(cmp.Compare(a.router, b.router), cmp.Compare(a.app, b.app)) }
	for _, t := range keysOfBoth(with.topics, without.topics, byName) {
		a := with.history(t)
		b := without.history(t)
		until, err := r.compareExchanges(a.exchanges, b.exchanges, with.now())
		if err != nil {
			return err
		}
		for _, route := range keysOfBoth(a.routes, b.routes, cmp.Compare) {
			since, lag := longestDisagreement(a.routes[route], b.routes[route], until)
			if lag > limit {
				return fmt.Errorf("[%s] the runs disagree about %s for %v, and the limit is %v; at %v it is\n%s",
					atCanaries, route, lag, limit, since, sideBySide(dataAt(a.routes[route], since), dataAt(b.routes[route], since)))
			}
			r.Lag = max(r.Lag, lag)
		}
	}
	return nil
}

// compareExchanges returns until when the messages of a topic are equal. It fails unless the first
// difference is a request that may differ. All later messages depend on that request.
func (r *Row) compareExchanges(with, without []exchange, end time.Duration) (until time.Duration, err error) {
	get := func(all []exchange, i int) exchange {
		if i < len(all) {
			return all[i]
		}
		return exchange{record: record{at: end, stream: atCanaryRouters, what: "no more records"}}
	}
	total := max(len(with), len(without))
	for i := range total {
		a := get(with, i)
		b := get(without, i)
		if a.equal(b.record) {
			r.Compared++
			continue
		}
		if a.mayDiffer && a.at <= b.at || b.mayDiffer && b.at <= a.at {
			r.Skipped += total - i
			return min(a.at, b.at), nil
		}
		return 0, fmt.Errorf("a message of a router with canaries differs:\n%s", sideBySide(a.String(), b.String()))
	}
	return end, nil
}

// hasTopicAfter reports whether an app has messages and changed endpoints after a time.
func (l *log) hasTopicAfter(at time.Duration) bool {
	for _, h := range l.topics { // in any order
		for _, versions := range h.routes {
			if versions[len(versions)-1].at >= at && slices.ContainsFunc(h.exchanges, func(e exchange) bool { return e.at >= at && !e.mayDiffer }) {
				return true
			}
		}
	}
	return false
}

// longestDisagreement returns the longest period before until in which two lists of versions
// differ without a break.
func longestDisagreement(a, b []record, until time.Duration) (since, length time.Duration) {
	times := []time.Duration{until}
	for _, r := range slices.Concat(a, b) {
		times = append(times, min(r.at, until))
	}
	slices.Sort(times)
	start := times[0]
	for i, next := range times[1:] {
		if x, y := dataAt(a, times[i]), dataAt(b, times[i]); x == y || x == anyData || y == anyData {
			start = next
		} else if next-start > length {
			since = start
			length = next - start
		}
	}
	return since, length
}

// anyData marks a version that agrees with every other.
const anyData = "any"

// dataAt returns the version that is current at a time.
func dataAt(versions []record, at time.Duration) string {
	for _, r := range slices.Backward(versions) {
		if r.at <= at {
			return r.data
		}
	}
	return ""
}

func keysOfBoth[K comparable, A, B any](a map[K]A, b map[K]B, compare func(K, K) int) []K {
	keys := slices.AppendSeq(slices.Collect(maps.Keys(a)), maps.Keys(b))
	slices.SortFunc(keys, compare)
	return slices.Compact(keys)
}
