//go:build idle

package homefirst

import (
	"flag"
	"fmt"
	"io"
	"slices"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/dev/verify/judge"
	"github.com/firebreak-dev/firebreak/internal/testkit/harness"
)

var outageLength = flag.Duration("outage", 15*time.Minute, "how long each outage of Firebreak lasts")

const (
	maxFailover = 15 * time.Second // from a power cut to the last request that may be slow or fail
	maxVanish   = 75 * time.Second
	maxWarning  = 90 * time.Second

	partitionLength = 2 * time.Minute
	restartLength   = 10 * time.Second
	maxRecovery     = 15 * time.Second // from the end of either to the last request that may fail
)

func TestProbesEndTheHarmOfAPowerCutIn15Seconds(t *testing.T) {
	p := newProbing(t)
	table := newTable(t)
	fmt.Fprintln(table, "routers\tproxy\trequests\tfailed\tslow\tthe last of those was sent after\tall had ended after\tback home after")
	p.step("with routers", func(p *probing) { p.measurePowerCut(table, "up") })
	p.step("without routers", func(p *probing) {
		p.stopRouters()
		p.measurePowerCut(table, "down")
	})
}

// measurePowerCut keeps the power off for over a minute, so that the short-lived host vanishes and returns.
func (p *probing) measurePowerCut(table io.Writer, routers string) {
	var routes []judge.Route
	for _, f := range p.fronts {
		route := f.uploads("web")
		route.Every = 200 * time.Millisecond
		routes = append(routes, *route)
	}
	p.sendFor(15*time.Second, routes, servedAtHome) // without a router, region a counts as silent by then
	var log judge.Log
	stop := judge.Start(log.Record, routes...)
	defer stop()
	p.pause()
	cut := time.Now()
	p.cutPower(p.home()...)
	for time.Since(cut) < 5*maxFailover {
		p.pause()
	}
	restored := time.Now()
	p.restorePower(p.home()...)
	back := p.each(p.fronts, restored, func(f front) error { return probe(f.route("web"), 10, servedAtHome) })
	p.awaitWholeHome()
	stop()
	for i, route := range routes {
		own := log.Results().Where(func(r judge.Result) bool { return r.Route.Proxy == route.Proxy })
		var sent, ended time.Duration
		for _, r := range own.Where(func(r judge.Result) bool { return !succeeded(r) || r.Slow() }) {
			if r.Sent.Before(restored) {
				sent = max(sent, r.Sent.Sub(cut))
				ended = max(ended, r.Sent.Add(r.Took).Sub(cut))
			}
			if r.Sent.Sub(cut) > maxFailover || r.WrongApp() {
				p.t.Errorf("%v after the cut, a request took %v: %v", r.Sent.Sub(cut), r.Took, describe(r))
			}
		}
		c := own.Count()
		fmt.Fprintf(table, "%s\t%s\t%d\t%d\t%d\t%.1f s\t%.1f s\t%.1f s\n",
			routers, p.fronts[i].name, c.Requests, c.Failed, c.Slow, sent.Seconds(), ended.Seconds(), back[i].Seconds())
	}
}

func TestProbesFindAVanishedHostAndAClosedPathInAboutAMinute(t *testing.T) {
	p := newProbing(t)
	w := p.addReportHost()
	began := time.Now()
	awaitWarning := p.closePath()
	p.cutPower(w)
	p.awaitVanished(w)
	vanished := time.Since(began)
	awaitWarning()
	if warned := time.Since(began); vanished > maxVanish || warned > maxWarning {
		t.Errorf("the host got no traffic after %v, and the warning came after %v", vanished, warned)
	}
	p.admitStranger(w)
}

// Each outage has a fleet of its own, and they mostly wait.
func TestProbesFailNoRequestInLongOutagesOfFirebreak(t *testing.T) {
	for _, o := range outages {
		t.Run(o.name, func(t *testing.T) {
			t.Parallel()
			p := newProbing(t)
			p.addApp(p.permanent, "news")
			p.awaitWholeHome()
			began := time.Now()
			p.endure(o, *outageLength/4)
			if o.name != totalOutage {
				p.blip(p.shortLived.host)
				p.blip(p.edgeHosts()...)
			}
			switch o.name {
			case totalOutage:
				p.partitionAndRestart(*outageLength/4, p.home()...)
			case allButEdges: // probes take a short-lived host for dead after a minute: see awaitVanished
				p.partitionAndRestart(*outageLength/4, p.permanent)
			}
			p.endure(o, max(*outageLength-time.Since(began), *outageLength/4))
			if o.name == totalOutage {
				p.startOnlyEdges()
			}
		})
	}
}

// partitionAndRestart cuts some workers off, and later restarts the only machine of news at its port.
// After each of them, it sends requests for some time.
func (p *probing) partitionAndRestart(after time.Duration, cutOff ...*worker) {
	p.interrupt("partition", partitionLength, after, func() {
		for _, w := range cutOff {
			p.disconnect(w.host)
		}
	}, func() {
		for _, w := range cutOff {
			p.reconnect(w.host)
		}
	})
	p.interrupt("restart", restartLength, after, func() {
		harness.Check(p.t, p.permanent.machines[slices.Index(p.permanent.apps, "news")].Close())
	}, func() { p.serve(p.permanent, "news") })
}

// interrupt sends requests during a fault and after it, and fails the test unless the proxies recover.
func (p *probing) interrupt(fault string, length, after time.Duration, begin, end func()) {
	fronts := p.fronts
	tr := &traffic{}
	tr.stop = judge.Start(tr.Record, steadyRoutes(fronts, "web", "cart", "news")...)
	defer tr.stop()
	defer p.startSteady(p.withHealthURLs(nil), succeeded)()
	begin()
	p.pauseUntil(time.Now().Add(length))
	end()
	over := time.Now()
	p.pauseUntil(over.Add(maxRecovery + after))
	p.finish(tr, func(r judge.Result) bool { return succeeded(r) || r.Sent.Sub(over) < maxRecovery && !r.WrongApp() })
	for _, f := range fronts {
		later := tr.Results().Where(func(r judge.Result) bool { return r.Route.Proxy == f.route("web").Proxy && r.Sent.After(over) })
		var last time.Duration
		for _, r := range later.Where(judge.Result.Failed) {
			last = max(last, r.Sent.Sub(over))
		}
		p.t.Logf("%s after the %s: %v; the last failure was sent after %.1f s", f.name, fault, later.Count(), last.Seconds())
	}
}

func (p *probing) pauseUntil(end time.Time) {
	for time.Now().Before(end) {
		p.pause()
	}
}

func (p *probing) edgeHosts() (hosts []*host) {
	for _, e := range p.edges {
		hosts = append(hosts, e.host)
	}
	return hosts
}
