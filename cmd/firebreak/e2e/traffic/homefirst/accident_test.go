//go:build integration

package homefirst

import (
	"context"
	"errors"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/firebreak-dev/firebreak/internal/dev/realproxy"
	"github.com/firebreak-dev/firebreak/internal/dev/verify/judge"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/host/timing/backoff"
	"github.com/firebreak-dev/firebreak/internal/testkit/harness"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

// accident is a mistake or a failure outside b. It lasts until its subtest ends.
type accident struct {
	name  string
	cause func(*world) effect
}

// effect waits for proof that an accident has happened, and describes it.
type effect func() string

const manyNewApps = "many new apps"

// The outages come last.
var accidents = []accident{
	{"a closed port", closedPort},
	{"loopback in a service file", loopbackInFile},
	{"b's ids are used and destroyed", reusedIDs},
	{"awkward app names", awkwardNames},
	{"a row fails the check", refusedRow},
	{"two broken proxies", brokenProxies},
	{"a deploy returns 500", brokenDeploy("")},
	{"staging under a production name", staging},
	{"the maximum weight", brokenDeploy(`{"firebreak": {"weight": 65535}}`)},
	{"loopback published by hand", addressOfEdgeHost("127.0.0.1")},
	{"another app's address", addressOfAPI},
	{"overlapping private ranges", addressOfEdgeHost("172.17.0.2")},
	{"leftover machines", leftovers},
	{"a wrong locality", wrongLocality},
	{"a wrong protocol", wrongProtocol},
	{"churn", churn},
	{manyNewApps, manyApps},
	{"a is dead", deadRegion},
	{"a new edge while a is dead", newEdge},
	{"the router's host is lost", lostRouter},
}

// closed is a port on which no host listens. So are the 2,000 after it.
const closed = 2000

// many is the number of rows in a large accident.
func (w *world) many() int {
	if w.long {
		return 2000
	}
	return 100
}

// hurtsControl is the effect that a request through one of the control's proxies matches.
func (w *world) hurtsControl(kind realproxy.Kind, app fleet.App, how string, match func(judge.Result) bool) effect {
	return func() string {
		i := slices.IndexFunc(w.control.fronts, func(f front) bool { return f.name == string(kind) })
		route := w.control.fronts[i].route(app)
		route.Every = 50 * time.Millisecond
		var log judge.Log
		ctx := w.t.Context()
		send := route.Send
		route.Send = func(_ context.Context, app fleet.App) (judge.Machine, error) { return send(ctx, app) }
		probing, stop := context.WithCancel(ctx)
		defer stop()
		go judge.Run(probing, log.Record, *route) // its open requests end with the test
		harness.Await(w.t, "the control is hurt: "+how, func() error {
			if !slices.ContainsFunc(log.Results(), match) {
				return errors.New(log.Results().Count().String())
			}
			return nil
		})
		return "without a home: " + how
	}
}

func (m *machine) answered(r judge.Result) bool { return r.Machine == m.Machine }

func closedPort(w *world) effect {
	row := newRow("web", w.a[0].IP, closed)
	w.publish(w.a[0], row)
	return func() string {
		w.awaitListed(row)
		return "without a home: the port is in the pool"
	}
}

func loopbackInFile(w *world) effect {
	h := w.a[2]
	h.Write(w.t, "services/web.toml", "app = 'web'\naddress = '127.0.0.1'\nport = 8700\n")
	h.Write(w.t, "worker.toml", fmt.Sprintf("socket = %q\n[files]\ndir = %q\n", h.Socket(), h.Path("services")))
	w.t.Cleanup(h.Launch(w.t, "worker", h.RoleCommand("worker")).Kill)
	return func() string {
		harness.AwaitText(w.t, "not published.*(loopback|127.0.0.1)", func() string { return h.Log("worker") })
		return "the worker daemon refuses the file"
	}
}

func reusedIDs(w *world) effect {
	var rows []*regionv1.Machine
	for _, original := range slices.Concat(w.web, w.api) {
		row := w.newMachine(w.a[0], original.row.App).row
		row.Id = original.row.Id
		rows = append(rows, row)
	}
	w.publish(w.a[0], rows...)
	return func() string {
		for _, row := range rows {
			w.awaitListed(row)
		}
		harness.Check(w.t, w.a[0].withdraw(regionv1.EndWhy_END_WHY_DESTROYED, rows...))
		w.awaitUnlisted("api a ")
		return "without a home: the copies enter the pool, and leave it"
	}
}

func awkwardNames(w *world) effect {
	names := []string{"0", "default", "firebreak", "include", "localhost", "no_app", "null", "web-1", "web_1", strings.Repeat("w", fleet.MaxAppName)}
	for _, name := range names {
		w.addMachines(w.a[:1], name, 1)
	}
	return func() string {
		w.awaitForeignApp(names[len(names)-1])
		return "b's edge serves the longest name"
	}
}

func (w *world) awaitForeignApp(app string) {
	w.each(w.edge.fronts, time.Now(), func(f front) error { return probe(f.route(fleet.App(app)), 1, servedAbroad) })
}

func refusedRow(w *world) effect {
	w.addMachines(w.a, refusedApp, 1)
	return func() string {
		w.awaitFailedCheck(w.edge)
		w.awaitFailedCheck(w.control)
		return "nginx -t fails at both edges in b"
	}
}

func brokenProxies(w *world) effect {
	for _, e := range w.foreignEdges {
		marker := e.Write(w.t, "broken", "")
		w.t.Cleanup(func() { harness.Check(w.t, os.Remove(marker)) })
		harness.Check(w.t, os.RemoveAll(e.Path("list"))) // the edge writes it again, and so runs its check
	}
	return func() string {
		for _, e := range w.foreignEdges {
			w.awaitFailedCheck(e)
		}
		return "the checks of the edges in a and c fail"
	}
}

func brokenDeploy(metadata string) func(*world) effect {
	return func(w *world) effect {
		m := w.newMachine(w.a[0], "web")
		m.broken.Store(true)
		m.row.Metadata = metadata
		w.publish(m.host, m.row)
		return w.hurtsControl(realproxy.Envoy, "web", "status 500", m.answered)
	}
}

func staging(w *world) effect {
	m := w.newMachine(w.a[0], "staging")
	m.row.App = "api"
	w.publish(m.host, m.row)
	return w.hurtsControl(realproxy.Envoy, "api", "staging answers", m.answered)
}

// addressOfEdgeHost publishes web at an address where each proxy's host has another program.
func addressOfEdgeHost(ip string) func(*world) effect {
	return func(w *world) effect {
		const port = 8700
		var stranger *machine
		for _, h := range []*host{w.edge.host, w.fronts[len(w.kinds)].host, w.control.host} {
			harness.Check(w.t, h.network.Configure("address replace "+ip+"/8 dev lo"))
			stranger = w.newMachineAt(h, "stranger", ip, port)
		}
		w.publish(w.a[0], newRow("web", ip, port))
		return w.hurtsControl(realproxy.Envoy, "web", "another program answers", stranger.answered)
	}
}

func addressOfAPI(w *world) effect {
	api := w.api[0]
	w.publish(w.a[0], newRow("web", api.host.IP, api.port()))
	return w.hurtsControl(realproxy.Envoy, "web", "api answers for web", api.answered)
}

func leftovers(w *world) effect {
	var rows []*regionv1.Machine
	for i := range w.many() {
		rows = append(rows, newRow("web", w.a[0].IP, uint32(closed+i)))
	}
	w.publish(w.a[0], rows...)
	return func() string {
		w.awaitListed(rows[len(rows)-1])
		return w.hurtsControl(realproxy.Nginx, "web", fmt.Sprint(len(rows), " closed ports fail requests"), judge.Result.Failed)()
	}
}

// wrongLocality gives b's locality to c, whose only host is sure to be its reporter. That stays.
func wrongLocality(w *world) effect {
	h := w.c[0]
	h.Write(w.t, "region.toml", strings.Replace(h.Read("region.toml"), "north", localityOfB, 1))
	h.Start(w.t, "region")
	h.AwaitReady(w.t, "region")
	m := w.newMachine(h, "web")
	m.broken.Store(true)
	w.publish(h, m.row)
	return func() string {
		harness.AwaitText(w.t, "web c "+m.row.Id+" "+localityOfB, w.list)
		return w.hurtsControl(realproxy.Envoy, "web", "status 500 from c, which has b's locality", m.answered)()
	}
}

func wrongProtocol(w *world) effect {
	for range len(w.api) + 1 {
		m := w.newMachine(w.a[0], "api")
		m.row.Services[0].Protocol = "h2c"
		w.publish(m.host, m.row)
	}
	return w.hurtsControl(realproxy.Envoy, "api", "Envoy speaks HTTP/2, and fails", judge.Result.Failed)
}

// churn first changes web, which must not reload b's proxies. Then it also changes an app that runs
// only in a, which must not delay b's deploys.
func churn(w *world) effect {
	w.keepMoving("web", closed)
	return func() string {
		if w.long {
			harness.Check(w.t, w.reloadsOnlyControl(3))
		} else { // on a busy machine, earlier changes may still arrive
			harness.Await(w.t, "b's proxies do not reload", func() error { return w.reloadsOnlyControl(1) })
		}
		w.keepMoving("job", closed+1000)
		return "without a home: web's churn reloads nginx"
	}
}

// keepMoving gives a machine in a another of 1,000 ports ten times a second. The machines take turns, because
// a row that changes again before a canary has survived it stays in its region.
func (w *world) keepMoving(app string, firstPort uint32) {
	const machines = 100
	h := w.a[0]
	var rows []*regionv1.Machine
	for i := range uint32(machines) {
		rows = append(rows, newRow(app, h.IP, firstPort+i))
	}
	w.publish(h, rows...)
	w.awaitListed(rows[machines-1])
	var moving sync.WaitGroup
	w.t.Cleanup(moving.Wait)
	moving.Go(func() {
		for i := uint32(machines); backoff.Wait(w.t.Context(), 100*time.Millisecond) == nil; i++ {
			row := rows[i%machines]
			row.Services[0].Port = firstPort + i%1000
			if err := h.update(row); err != nil {
				w.t.Error(err)
			}
		}
	})
}

// reloadsOnlyControl waits for n reloads of the control, and fails if b's edge wrote a file meanwhile.
func (w *world) reloadsOnlyControl(n int) error {
	before := w.lastWrite(w.edge)
	for range n + 1 { // the first may be almost over
		last := w.lastWrite(w.control)
		harness.Await(w.t, "the control reloads", func() error {
			if w.lastWrite(w.control).Equal(last) {
				return errors.New("its file has not changed")
			}
			return nil
		})
	}
	if !w.lastWrite(w.edge).Equal(before) {
		return errors.New("b's edge has written a file")
	}
	return nil
}

var previewName = regexp.MustCompile(`app_preview-\w+`)

func manyApps(w *world) effect {
	var rows []*regionv1.Machine
	for i := range w.many() - 1 {
		rows = append(rows, newRow(fmt.Sprint("preview-", i), w.a[0].IP, uint32(closed+i)))
	}
	rows = append(rows, w.newMachine(w.a[0], "preview-last").row)
	w.t.Cleanup(func() { // the proxies unload the apps before the next accident
		w.each(w.edge.fronts, time.Now(), func(f front) error { return probe(f.route("preview-last"), 1, judge.Result.Failed) })
	})
	w.publish(w.a[0], rows...)
	return func() string {
		for _, file := range w.edge.files {
			harness.Await(w.t, file+" has all apps", func() error {
				text, err := os.ReadFile(file)
				if err != nil {
					return err
				}
				names := previewName.FindAllString(string(text), -1)
				slices.Sort(names)
				if n := len(slices.Compact(names)); n < len(rows) {
					return fmt.Errorf("it has %d", n)
				}
				return nil
			})
		}
		w.awaitForeignApp("preview-last")
		return fmt.Sprint("b's edge serves ", len(rows), " more apps")
	}
}

func (w *world) cut(site string) {
	w.sites[site].Cut()
	w.t.Cleanup(w.sites[site].Heal)
}

func deadRegion(w *world) effect {
	w.cut("a")
	return func() string {
		w.awaitSilence()
		return w.hurtsControl(realproxy.Nginx, "web", "requests take over a second", judge.Result.Slow)()
	}
}

// awaitSilence waits until the router misses a region.
func (w *world) awaitSilence() {
	harness.AwaitCommands(w.t, "the router misses a region", func() error {
		if r := w.Operator.Try(w.t, "query", "SELECT count(*) FROM fleet_current"); r.Code != 4 {
			return errors.New(r.String())
		}
		return nil
	})
}

func newEdge(w *world) effect {
	w.cut("a")
	return func() string {
		w.awaitSilence()
		// They end before the next deploy.
		w.subtest("new proxies", func(w *world) {
			_, fronts := w.addHomeProxies("2")
			tr := w.startTraffic(fronts, "web", "api")
			w.burst(tr, fronts, "web", "api")
			w.finish(tr, servedAtHome)
		})
		return "six new proxies serve b"
	}
}

func lostRouter(w *world) effect {
	cold := w.joinEdge("b", "edge-cold", "b")
	w.cut("hq")
	m := w.addMachines(w.b, "newcomer", 1)[0]
	return func() string {
		w.awaitHome(w.edge.fronts, m.App)
		w.subtest("an edge starts for the first time", func(w *world) {
			w.startEdge(cold, []realproxy.Kind{realproxy.Nginx})
			w.awaitHome(cold.fronts, "web")
			w.awaitHome(cold.fronts, m.App)
		})
		return w.hurtsControl(realproxy.Nginx, m.App, "b's new app never arrives", judge.Result.Failed)()
	}
}
