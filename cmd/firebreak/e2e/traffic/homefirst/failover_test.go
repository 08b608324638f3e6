//go:build integration

package homefirst

import (
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/firebreak-dev/firebreak/internal/dev/verify/judge"
	"github.com/firebreak-dev/firebreak/internal/testkit/harness"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

// failoverApp has ten machines in each region.
const failoverApp = "pay"

const (
	passing = regionv1.HealthStatus_HEALTH_STATUS_PASSING
	failing = regionv1.HealthStatus_HEALTH_STATUS_FAILING
)

// failover is a fault in b, after which other regions must take its traffic.
type failover struct {
	name string
	play func(*world) outcome
}

var failovers = []failover{
	{"failover: all machines die", allDie},
	{"failover: nine of ten fail", nineFail},
	{"failover: b is drained", drain},
}

func succeeded(r judge.Result) bool { return r.Check() == nil }

// addFailoverApp returns the machines in b, once every proxy has them.
func (w *world) addFailoverApp() []*machine {
	for _, h := range []*host{w.a[0], w.c[0]} {
		server := *h
		if !w.long { // a stall of this process stops the links between sites, and proxies give up after 1 s
			server.Host = w.edge.Host // it is at b's site, and a proxy refuses the address of a node there
		}
		last := w.addMachines([]*host{&server}, failoverApp, 10)[9]
		harness.AwaitText(w.t, " "+last.row.Id+" ", w.list)
	}
	machines := w.addMachines(w.b, failoverApp, 10)
	w.each(w.fronts, time.Now(), func(f front) error {
		route := f.route(failoverApp)
		return probe(route, 30, func(r judge.Result) bool {
			return succeeded(r) && slices.ContainsFunc(machines, func(m *machine) bool { return m.Machine == r.Machine })
		})
	})
	return machines
}

// awaitTakeover returns how long after a time each proxy had its first answer from abroad.
func (w *world) awaitTakeover(tr *traffic, known time.Time) []time.Duration {
	times := w.each(w.fronts, known, func(f front) error {
		name := f.route(failoverApp).Proxy
		return harness.Eventually(func() error {
			if slices.ContainsFunc(tr.Results(), func(r judge.Result) bool { return r.Route.Proxy == name && servedAbroad(r) }) {
				return nil
			}
			return fmt.Errorf("no other region answers through %s", name)
		})
	})
	for i, took := range times {
		if w.long && took > maxTakeover {
			w.t.Errorf("the next region took over at %s after %v", w.fronts[i].name, took)
		}
	}
	return times
}

// awaitShare waits until b answers between least and most of 200 requests through each proxy, and
// other regions answer the rest. It returns b's share of all these requests, in percent.
func (w *world) awaitShare(least, most int) int {
	const clients, requests = 20, 200
	var total atomic.Int64
	w.each(w.fronts, time.Now(), func(f front) error {
		route := f.route(failoverApp)
		return harness.Eventually(func() error {
			var log judge.Log
			var sending sync.WaitGroup
			for range clients {
				sending.Go(func() {
					for range requests / clients {
						log.Record(route.Try(w.t.Context()))
					}
				})
			}
			sending.Wait()
			atHome := len(log.Results().Where(servedAtHome))
			if atHome < least || atHome > most || log.Results().Check() != nil {
				return fmt.Errorf("%s: %v", route.Proxy, log.Results().Count())
			}
			total.Add(int64(atHome))
			return nil
		})
	})
	return 100 * int(total.Load()) / (requests * len(w.fronts))
}

// awaitAbroad waits until other regions get the requests.
func (w *world) awaitAbroad() {
	w.each(w.fronts, time.Now(), func(f front) error { return probe(f.route(failoverApp), 5, servedAbroad) })
}

func allDie(w *world) outcome {
	machines := w.addFailoverApp()
	tr := w.startTraffic(w.fronts, failoverApp)
	for _, m := range machines {
		harness.Check(w.t, m.server.Close())
	}
	known := time.Now()
	w.setHealth(machines, failing)
	times := w.awaitTakeover(tr, known)
	w.awaitAbroad()
	excusedUntil := time.Now()
	if w.long {
		excusedUntil = known.Add(maxTakeover)
	}
	for _, m := range machines {
		w.listen(m)
	}
	w.setHealth(machines, passing)
	w.awaitHome(w.fronts, failoverApp)
	counts := w.finish(tr, func(r judge.Result) bool { return succeeded(r) || r.Sent.Before(excusedUntil) && !r.WrongApp() })
	return outcome{counts, times, "requests fail until the takeover; traffic returns"}
}

func nineFail(w *world) outcome {
	machines := w.addFailoverApp()
	tr := w.startTraffic(w.fronts, failoverApp)
	known := time.Now()
	w.setHealth(machines[1:], failing)
	times := w.awaitTakeover(tr, known)
	share := w.awaitShare(25, 55)
	w.awaitMetric(w.edge, "firebreak_catalog_spilling_apps 1")
	w.setHealth(machines[1:], passing)
	w.awaitHome(w.fronts, failoverApp)
	w.awaitMetric(w.edge, "firebreak_catalog_spilling_apps 0")
	return outcome{w.finish(tr, succeeded), times, fmt.Sprintf("%d %% stay in b; traffic returns", share)}
}

func drain(w *world) outcome {
	w.addFailoverApp()
	tr := w.startTraffic(w.fronts, failoverApp, "api")
	undrain := sync.OnceFunc(func() { w.Operator.Run(w.t, "region", "undrain", "b") })
	defer undrain()
	known := time.Now()
	w.Operator.Run(w.t, "region", "drain", "b")
	times := w.awaitTakeover(tr, known)
	w.awaitAbroad()
	undrain()
	w.awaitHome(w.fronts, failoverApp)
	w.awaitHome(w.fronts, "web")
	return outcome{w.finish(tr, succeeded), times, "api, which runs only in b, stays; traffic returns"}
}
