//go:build integration

package homefirst

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"text/tabwriter"
	"time"

	"github.com/firebreak-dev/firebreak/internal/dev/realproxy"
	"github.com/firebreak-dev/firebreak/internal/dev/verify/judge"
	"github.com/firebreak-dev/firebreak/internal/host/timing/backoff"
	"github.com/firebreak-dev/firebreak/internal/testkit/harness"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

const (
	distantRoundTrip = 150 * time.Millisecond
	maxDeploys       = 80 // Transport watches so many new apps by name
)

// Each of these proxies has an edge of its own. With Transport, b has three canaries.
var distantKinds = []realproxy.Kind{realproxy.Envoy, realproxy.Nginx}

// distant is a fleet whose only router and global node are at the site of region a.
type distant struct {
	*world
	edges []*edge // one for each of distantKinds

	current *machine // of edgeApp
	deploys int
	goodDay delays
	rows    []string // of the table
}

// delays says how long each proxy took to follow two changes.
type delays struct {
	deploy, newApp []time.Duration
}

func newAppName(n int) string { return fmt.Sprint("new-", n) }

func newDistant(t *testing.T, roundTrip time.Duration) *distant {
	w := newSites(t, roundTrip, "a", "b")
	w.long = true
	d := &distant{world: w}
	w.addHost("a", "global-1").Init(t)
	w.a = w.addRegion("a", "east", 1)
	w.b = w.addRegion("b", localityOfB, 2)
	for _, h := range slices.Concat(w.a, w.b) {
		w.AwaitSeen(t, h.Host)
	}
	w.addMachines(w.a, "web", 12)
	w.addMachines(w.b, "web", 2)
	w.addMachines(w.b, "api", 2)
	d.current = w.newMachine(w.b[0], edgeApp)
	harness.Check(t, d.current.host.update(d.current.row))
	for _, kind := range distantKinds {
		e := w.joinEdge("b", "edge-"+string(kind), "b")
		w.startEdge(e, []realproxy.Kind{kind})
		d.edges = append(d.edges, e)
		w.fronts = append(w.fronts, e.fronts...)
	}
	apps := []string{"web", "api", edgeApp}
	for n := range maxDeploys {
		apps = append(apps, newAppName(n))
	}
	w.fronts = append(w.fronts, w.addTransport("transport", apps...))
	w.awaitHome(w.fronts, "api")
	w.awaitHome(w.fronts, edgeApp)
	w.Operator.Observe(t, fmt.Sprintf(`(?s)( ready .*){%d}`, len(w.fronts)), "canary", "list")
	d.goodDay = d.noDelays()
	return d
}

// awaitRouter waits until the edges hear the router, so that each condition begins with one that works.
func (d *distant) awaitRouter(during *world) {
	for _, e := range d.edges {
		during.awaitMetric(e, `firebreak_catalog_direct 0`)
	}
}

// deploy replaces the machine of edgeApp, and publishes a new app. Like a deploy tool, it stops the
// old machine after a fixed time, which is the limit for the slowest proxy. Then another app takes its port.
func (d *distant) deploy(during *world, limit time.Duration) (took delays) {
	old := d.current
	h := old.host
	d.current = d.newMachine(h, edgeApp)
	first := d.newMachine(h, newAppName(d.deploys))
	d.deploys++

	began := time.Now()
	harness.Check(during.t, h.update(d.current.row, first.row))
	harness.Check(during.t, h.withdraw(regionv1.EndWhy_END_WHY_DESTROYED, old.row))
	grace := limit + slices.Max(d.goodDay.deploy)
	stopped := make(chan error, 1)
	time.AfterFunc(grace-time.Since(began), func() { stopped <- old.server.Close() })

	var probes sync.WaitGroup
	took = d.noDelays()
	for i, f := range d.fronts {
		probes.Go(func() { took.deploy[i] = during.timeUntilOnly(d.current, f, began) })
		probes.Go(func() { took.newApp[i] = during.timeUntilOnly(first, f, began) })
	}
	probes.Wait()
	harness.Check(during.t, <-stopped)
	d.newMachineAt(h, "billing", h.IP, old.port())
	during.t.Log("deploy / new app:", took)
	return took
}

// timeUntilOnly returns how long after a time a proxy sent all requests of an app to one machine.
func (w *world) timeUntilOnly(m *machine, f front, since time.Time) time.Duration {
	route := f.route(m.App)
	for inARow := 0; inARow < 5; inARow++ {
		r := route.Try(w.t.Context())
		if m.answered(r) {
			continue
		}
		if time.Since(since) > harness.Patience || backoff.Wait(w.t.Context(), 10*time.Millisecond) != nil {
			w.t.Error(describe(r))
			break
		}
		inARow = -1
	}
	return time.Since(since)
}

func (d *distant) noDelays() delays {
	return delays{make([]time.Duration, len(d.fronts)), make([]time.Duration, len(d.fronts))}
}

// measureGoodDay takes the median of three deploys.
func (d *distant) measureGoodDay() {
	d.awaitRouter(d.world)
	tr := d.startTraffic(d.fronts, edgeApp, "api")
	var samples []delays
	for range 3 {
		samples = append(samples, d.deploy(d.world, maxDeployDelay))
	}
	d.goodDay = d.summarize(samples, median)
	d.addRow("a good day (median)", len(samples), d.goodDay, d.finish(tr, servedAtHome))
}

// measure plays a condition under traffic, and judges its slowest deploy and every request.
func (d *distant) measure(during *world, c condition) {
	tr := during.startTraffic(d.fronts, edgeApp, "api")
	var samples []delays
	c.play(during, d, func() { samples = append(samples, d.deploy(during, c.limit)) })
	slowest := d.summarize(samples, slices.Max)
	d.addRow(c.name, len(samples), slowest, during.finish(tr, servedAtHome))
	for i, f := range d.fronts {
		if slowest.deploy[i] > d.goodDay.deploy[i]+c.limit {
			during.t.Errorf("a deploy reached %s after %v, and on a good day after %v", f.name, slowest.deploy[i], d.goodDay.deploy[i])
		}
		if slowest.newApp[i] > d.goodDay.newApp[i]+c.limit {
			during.t.Errorf("a new app reached %s after %v, and on a good day after %v", f.name, slowest.newApp[i], d.goodDay.newApp[i])
		}
	}
}

func median(sorted []time.Duration) time.Duration { return sorted[len(sorted)/2] }

// summarize picks one time from the samples, for each proxy and kind of change.
func (d *distant) summarize(samples []delays, pick func(sorted []time.Duration) time.Duration) delays {
	summary := d.noDelays()
	for i := range d.fronts {
		var deploys, newApps []time.Duration
		for _, sample := range samples {
			deploys = append(deploys, sample.deploy[i])
			newApps = append(newApps, sample.newApp[i])
		}
		slices.Sort(deploys)
		slices.Sort(newApps)
		summary.deploy[i] = pick(deploys)
		summary.newApp[i] = pick(newApps)
	}
	return summary
}

// String returns a cell for each proxy.
func (ds delays) String() string {
	var cells []string
	for i := range ds.deploy {
		cells = append(cells, fmt.Sprintf("%.2f / %.2f", ds.deploy[i].Seconds(), ds.newApp[i].Seconds()))
	}
	return strings.Join(cells, "\t")
}

func (d *distant) addRow(name string, deploys int, took delays, counts judge.Counts) {
	d.rows = append(d.rows, fmt.Sprintf("%s\t%v\t%d\t%d\t%d", name, took, deploys, counts.Requests, counts.Failed))
}

func (d *distant) table() string {
	var text strings.Builder
	table := tabwriter.NewWriter(&text, 0, 0, 2, ' ', 0)
	for _, f := range d.fronts {
		fmt.Fprint(table, "\t", f.name)
	}
	fmt.Fprintln(table, "\tdeploys\trequests\tfailed")
	fmt.Fprintln(table, strings.Join(d.rows, "\n"))
	_ = table.Flush() // a Builder never fails
	return text.String()
}
