//go:build integration

package homefirst

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/firebreak-dev/firebreak/internal/dev/verify/judge"
	"github.com/firebreak-dev/firebreak/internal/testkit/harness"
)

// outage stops some of Firebreak's processes. The machines and the proxies run on.
type outage struct {
	name string
	stop func(*probing)
}

const (
	allButEdges = "all but the edges"
	totalOutage = "all"
)

// Each outage includes those before it. So they can follow each other, or be played alone.
var outages = []outage{
	{"a short-lived host", stopShortLivedHost},
	{"the home", stopHome},
	{allButEdges, stopAllButEdges},
	{totalOutage, stopAll},
}

func stopShortLivedHost(p *probing) {
	p.shortLived.Stop("worker")
	p.shortLived.Stop("region")
}

func stopHome(p *probing) {
	stopShortLivedHost(p)
	p.permanent.KillAll()
}

func stopAllButEdges(p *probing) {
	stopHome(p)
	p.abroad.KillAll()
	p.global.KillAll()
}

func stopAll(p *probing) {
	stopAllButEdges(p)
	for _, e := range p.edges {
		e.Stop("edge")
	}
}

// endure sends requests while an outage begins, and then for some time.
func (p *probing) endure(o outage, d time.Duration) {
	routes := p.withHealthURLs(steadyRoutes(p.fronts, "web", "cart"))
	finish := p.startSteady(routes, succeeded)
	o.stop(p)
	finish()
	p.sendFor(d, routes, succeeded)
}

// startOnlyEdges follows a total outage, so the edges have only their files.
func (p *probing) startOnlyEdges() {
	finish := p.startSteady(p.withHealthURLs(steadyRoutes(p.fronts, "web", "cart")), succeeded)
	for _, e := range p.edges {
		e.Start(p.t, "edge")
	}
	for _, e := range p.edges {
		p.awaitMetric(e, `firebreak_catalog_probes_total\{result="open"\} ([3-9]|\d\d)`)
	}
	p.awaitNoFindings()
	finish()
}

// blipLength is the time for which a blip drops all packets.
const blipLength = 10 * time.Second

// blip disconnects some hosts, and waits until the home gets all requests again.
func (p *probing) blip(hosts ...*host) {
	for _, h := range hosts {
		p.disconnect(h)
	}
	tr := &traffic{}
	tr.stop = judge.Start(tr.Record, steadyRoutes(p.fronts, "web", "cart")...)
	defer tr.stop()
	for range blipLength / time.Second {
		p.pause()
	}
	for _, h := range hosts {
		p.reconnect(h)
	}
	p.t.Log("during the blip:", p.finish(tr, func(r judge.Result) bool { return !r.WrongApp() }))
	p.awaitNoFindings()
}

// awaitNoFindings waits until no edge has evidence against the home's workers, and b gets all requests. The
// machine of web on a stopped node may be only a backup.
func (p *probing) awaitNoFindings() {
	for _, e := range p.edges {
		harness.Await(p.t, e.Name+" has no finding about the home", func() error {
			findings := e.Read(findingsFile)
			if slices.ContainsFunc(p.home(), func(w *worker) bool { return strings.Contains(findings, strconv.Quote(w.IP)) }) {
				return errors.New(findings)
			}
			return nil
		})
	}
	p.awaitHome(p.fronts, "web")
	p.awaitHome(p.fronts, "cart")
}

// closePath makes a firewall drop the packets of all edges to the apps of region a. The result waits until
// status warns of it, and opens the path again.
func (p *probing) closePath() (awaitWarning func()) {
	p.iptables(p.abroad.host, "--append", "INPUT", "--in-interface", "eth0", "--protocol", "tcp", "--dport", "8000:8999", "--jump", "DROP")
	closedAt := time.Now()
	warning := fmt.Sprintf(`(?s)^Path closed: .* in b cannot reach a-1 in a at %s:%d .*firewall`, regexp.QuoteMeta(p.abroad.IP), appPorts["web"])
	return func() {
		p.Operator.Observe(p.t, warning, "status") // it fails unless the exit code is 0
		p.t.Logf("status warns after %.0f s", time.Since(closedAt).Seconds())
		p.reconnect(p.abroad.host)
	}
}

// awaitOpenPath waits until status has no warning about the path.
func (p *probing) awaitOpenPath() {
	harness.AwaitCommands(p.t, "the warning has ended", func() error {
		if r := p.Operator.Try(p.t, "status"); r.Code != 0 || strings.Contains(r.Out, "cannot reach a-1") {
			return errors.New(r.String())
		}
		return nil
	})
}

// addReportHost adds the only host of the app report, which is short-lived.
func (p *probing) addReportHost() *worker {
	w := p.addWorker("b", "b-3", []string{"--short-lived"}, "report")
	p.each(p.fronts, time.Now(), func(f front) error { return probe(f.route("report"), 2, w.answered) })
	return w
}

func unavailable(r judge.Result) bool {
	return r.Failed() && strings.Contains(r.Err.Error(), "status 503")
}

// awaitVanished waits until no proxy has the machine of a host without power. HAProxy's answers do not show
// that, but a proxy that serves a newer app has loaded it.
func (p *probing) awaitVanished(w *worker) {
	p.awaitFinding(w.host, "dead")
	p.addApp(p.permanent, "news")
	p.each(p.fronts, time.Now(), func(f front) error {
		return errors.Join(probe(f.route("news"), 4, succeeded), probe(f.route("report"), 4, unavailable))
	})
}

// admitStranger gives the address and port of a vanished host to a server outside the fleet. That must get
// no request, before and after a restart of the edges.
func (p *probing) admitStranger(w *worker) {
	stranger := judge.ParseMachine("stranger", "outside/vm/1")
	server := w.Serve(p.t, stranger, appPorts["report"])
	p.reconnect(w.host)
	address := fmt.Sprint(w.IP, ":", server.Port)
	for _, e := range p.edges {
		_, _, err := judge.Request{Client: e.client}.Do(p.t.Context(), address, "report")
		harness.Check(p.t, err)
	}
	routes := steadyRoutes(p.fronts, "report")
	unanswered := func(r judge.Result) bool { return r.Failed() && !r.WrongApp() }
	p.sendFor(3*time.Second, routes, unanswered)
	finish := p.startSteady(routes, unanswered)
	for _, e := range p.edges {
		e.Kill("edge")
		e.Start(p.t, "edge")
	}
	for _, e := range p.edges {
		e.AwaitReady(p.t, "edge")
	}
	finish()
	p.sendFor(3*time.Second, routes, unanswered)
}
