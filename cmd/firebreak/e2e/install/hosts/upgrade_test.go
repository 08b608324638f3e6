//go:build idle

package hosts

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/dev/verify/judge"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	fleetrelease "github.com/firebreak-dev/firebreak/internal/fleet/release"
	"github.com/firebreak-dev/firebreak/internal/testkit/external/hosttest"
)

const (
	oldDeb              = repository + ".tools/previous/firebreak_OLD.deb" // from .ci/previous-deb
	upgradeRequestEvery = 200 * time.Millisecond                           // on each route
)

// upgrade is a fleet that the previous release has set up, with an operator who reads the guide.
type upgrade struct {
	*world
	traffic []judge.Route
	shell   string // defines the shell functions ssh and restart
	old     string // the version of the previous release
}

func newUpgrade(t *testing.T) *upgrade {
	w := bootWithSecond(t, "iad", "fra")
	w.installDeb(oldDeb, w.hosts()...)
	restart := find(t, section(t, "docs/guides/upgrade.md", "## Restart one host after another"), `(restart\(\) \{.*?\n\}\n)`)
	u := &upgrade{world: w, shell: w.serveSSH() + restart, old: run(t, w.first, "firebreak version")}
	if strings.HasPrefix(u.old, fleetrelease.Number) {
		t.Fatalf("%s has release %s, which is this one", oldDeb, u.old)
	}
	u.traffic = w.setUpWithRoutes(upgradeRequestEvery)
	u.traffic = append(u.traffic, u.addHAProxy()...)
	w.awaitAtHome(u.traffic)
	w.awaitHealthy()
	return u
}

// addHAProxy gives iad a second edge, on the host of the second router.
func (u *upgrade) addHAProxy() []judge.Route {
	run(u.t, u.second, "systemctl enable --now haproxy")
	u.paste(u.second, u.paste(u.first, u.manual.edgeToken)+" --acme off --proxy haproxy")
	return u.routesThrough(u.regions[0], u.second.Name+"/haproxy", u.second.IP+":80", upgradeRequestEvery)
}

// serveSSH returns a shell function that stands in for ssh, which the hosts lack. It asks the test
// process to run the command.
func (w *world) serveSSH() string {
	mux := http.NewServeMux()
	for _, h := range w.hosts() {
		mux.HandleFunc("POST /root@"+h.Name, func(answer http.ResponseWriter, r *http.Request) {
			script, _ := io.ReadAll(r.Body) // after an error, the context has ended too
			out, err := h.Run(r.Context(), string(script))
			if err != nil {
				http.Error(answer, err.Error(), http.StatusInternalServerError)
				return
			}
			fmt.Fprintln(answer, out)
		})
	}
	listener, err := net.Listen("tcp", internet+":0")
	must(w.t, err)
	w.t.Cleanup(func() { listener.Close() })
	go http.Serve(listener, mux)
	return fmt.Sprintf(`ssh() { curl -s --fail-with-body --data-raw "${*:2}" "http://%s/$1"; }`+"\n", listener.Addr())
}

// operate pastes commands on the first host.
func (u *upgrade) operate(commands string) {
	u.t.Helper()
	u.t.Logf("# %s\n%s", commands, run(u.t, u.first, u.shell+commands))
}

// restart restarts each role of a host, and checks which release its process then runs.
func (u *upgrade) restart(h *hosttest.Host) {
	const want = fleetrelease.Number
	for role := range strings.FieldsSeq(run(u.t, h, "basename -s .toml /etc/firebreak/*.toml")) {
		u.operate("restart " + role + " " + h.Name)
		if got := run(u.t, h, "/proc/$(systemctl show --value -p MainPID firebreak-"+role+")/exe version"); !strings.HasPrefix(got, want) {
			u.t.Fatalf("the %s on %s runs %s, want %s", role, h.Name, got, want)
		}
	}
}

func (u *upgrade) up(hosts []*hosttest.Host) event {
	return event{"upgrade " + names(hosts), func(*world) {
		for _, h := range hosts {
			u.restart(h)
		}
	}}
}

// joinAgain repeats join --proxy, which must accept the files of the previous release.
func (u *upgrade) joinAgain() event {
	return event{"join each proxy again", func(*world) {
		u.paste(u.second, "firebreak join --proxy haproxy")
		for _, r := range u.regions {
			u.paste(r.edge, "firebreak join --proxy "+r.kind)
		}
	}}
}

// addRoute starts an app with a new route on a worker, and waits until each proxy serves it.
func (u *upgrade) addRoute(h worker, app fleet.App) event {
	return event{fmt.Sprint("start ", app, " on ", h.Name), func(*world) {
		u.dockerRunForGood(h, app)
		u.awaitRoute(app)
	}}
}

func (u *upgrade) awaitRoute(app fleet.App) {
	for _, route := range u.traffic {
		route.App = app
		poll.Until(u.t, fmt.Sprint(route.Proxy, " routes ", app), func() error { return route.Try(u.t.Context()).Check() })
	}
}

// stage plays events, in which no request may fail, reach the wrong app or leave a healthy home.
func (u *upgrade) stage(name string, events ...event) {
	results := u.judgeRoutes(u.traffic, events...)
	u.t.Logf("%s, in %v: %v", name, time.Since(results[0].Sent).Round(time.Second), results.Count())
	bad := results.Where(func(r judge.Result) bool { return verdict(r, false) != nil })
	for _, r := range bad[:min(len(bad), printedPerRound)] {
		u.t.Errorf("%s: %v", name, verdict(r, false))
	}
	if len(bad) > 0 {
		u.logJournals(bad[0].Sent.Add(-10 * time.Second))
	}
	u.awaitHealthy()
}

// A proxy with frozen routes would fail no request either. So there is a deploy and a new route while the
// previous release runs beside the new package, and again while the fleet runs both releases.
func TestAFleetOfThePreviousReleaseGoesUpHostByHost(t *testing.T) {
	u := newUpgrade(t)
	iad := u.regions[0]
	fra := u.regions[1]
	early := []*hosttest.Host{u.first, iad.workers[0].Host, iad.workers[1].Host, fra.edge}
	late := slices.DeleteFunc(u.hosts(), func(h *hosttest.Host) bool { return slices.Contains(early, h) })
	install := event{"install everywhere", func(*world) { u.install(u.hosts()...) }}
	u.stage("with the new package", install, deploy(iad, v2), u.addRoute(iad.workers[2], "wiki"))
	u.stage("up", u.up(early), deploy(iad, v1), u.addRoute(iad.workers[0], "blog"), u.up(late))
	u.stage("at this release", u.joinAgain(), withNewPorts(fra.workers[:1], reboot(fra.workers[0].Host)))
	u.awaitRoute("blog")
	u.awaitRoute("wiki")
}
