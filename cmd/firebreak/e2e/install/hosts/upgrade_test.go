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

	"github.com/firebreak-dev/firebreak/internal/dev/verify/judge"
	fleetrelease "github.com/firebreak-dev/firebreak/internal/fleet/release"
	"github.com/firebreak-dev/firebreak/internal/testkit/external/hosttest"
)

// oldDeb is the package of the previous release, from .ci/previous-deb.
const oldDeb = repository + ".tools/previous/firebreak_OLD.deb"

// upgrade is a fleet that the previous release has set up, with an operator who reads the guide.
type upgrade struct {
	*world
	guide upgradeGuide
	ssh   string // defines a shell function
	old   string // the version of the previous release
}

func newUpgrade(t *testing.T) *upgrade {
	w := bootWorld(t, "iad", "fra")
	w.second = hosttest.New(t, "global-2")
	w.boot(w.second)
	w.installDeb(oldDeb, w.hosts()...)
	w.manual.edgeToken = "firebreak token create --role edge" // the guide adds the homes later
	w.setUp()
	for _, r := range w.regions {
		deploy(r, v1).play(w)
	}
	return &upgrade{world: w, guide: readUpgradeGuide(t), ssh: w.serveSSH(), old: run(t, w.first, "firebreak version")}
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

// operate pastes commands on the first host. Each pair of fill is a placeholder and its value.
func (u *upgrade) operate(commands string, fill ...string) {
	u.t.Helper()
	commands = strings.NewReplacer(fill...).Replace(commands)
	u.t.Logf("# %s\n%s", commands, run(u.t, u.first, u.ssh+u.guide.function+commands))
}

// restart restarts each role of a host, and checks which release its process then runs.
func (u *upgrade) restart(h *hosttest.Host, want string) {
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
			u.install(h)
			u.restart(h, fleetrelease.Number)
		}
	}}
}

func (u *upgrade) down(hosts []*hosttest.Host) event {
	return event{"roll back " + names(hosts), func(*world) {
		for _, h := range hosts {
			u.upload(h, oldDeb, "firebreak_OLD.deb")
			u.operate(u.guide.downgrade, "iad-2", h.Name)
			u.restart(h, u.old)
		}
	}}
}

// stage plays events, in which no request may fail.
func (u *upgrade) stage(name string, events ...event) judge.Results {
	u.t.Log(name)
	routes := u.awaitRoutes(shopApps)
	for i := range routes {
		routes[i].Every *= 2 // a stage takes minutes
	}
	results := u.judgeRoutes(routes, events...)
	if err := results.Check(); err != nil {
		u.t.Errorf("%s: %v", name, err)
		u.logJournals(results[0].Sent)
	}
	u.awaitHealthy()
	return results
}

// A proxy with frozen routes would fail no request either. So each stage has a deploy, while the
// routers, the edges and the nodes of iad run both releases.
func TestAFleetOfThePreviousReleaseGoesUpAndKeepsHomesAndRoutesOnTheWayBack(t *testing.T) {
	u := newUpgrade(t)
	iad := u.regions[0]
	fra := u.regions[1]
	early := []*hosttest.Host{u.first, iad.workers[0].Host, iad.workers[1].Host, fra.edge}
	late := slices.DeleteFunc(u.hosts(), func(h *hosttest.Host) bool { return slices.Contains(early, h) })
	u.stage("up", u.up(early), deploy(iad, v2), u.up(late))
	if counts := u.stage("no homes").Count(); counts.LeftRegion < counts.Requests/3 {
		t.Errorf("the upgrade alone has moved traffic: %v", counts)
	}
	u.stage("homes", event{"add homes", func(*world) {
		for _, r := range u.regions {
			u.operate(u.guide.home, "edge-1", r.edge.Name, "iad", string(r.name))
		}
	}})
	results := u.stage("routes, and a reboot with the hooks",
		event{"add routes", func(*world) { u.addRoutes() }},
		swapping(fra.workers[:1], reboot(fra.workers[0].Host)))
	if counts := results.Count(); counts.LeftRegion > 0 {
		t.Errorf("with homes: %v", counts)
	}
	u.stage("back", u.down(early), deploy(iad, v1), u.down(late))
	u.awaitBlog()
	if counts := u.stage("homes at the previous release").Count(); counts.LeftRegion > 0 {
		t.Errorf("after the rollback: %v", counts)
	}
	u.stage("up again",
		event{"install everywhere", func(*world) { u.install(u.hosts()...) }},
		deploy(iad, v2), // the previous release renders the new template
		event{"restart everything", func(*world) {
			for _, h := range slices.Backward(u.hosts()) {
				u.restart(h, fleetrelease.Number)
			}
		}})
	u.awaitBlog()
}

func (u *upgrade) addRoutes() {
	for _, r := range u.regions {
		u.operate(u.guide.proxy, "edge-1", r.edge.Name)
	}
	u.operate(u.guide.dockerRun, "IMAGE", u.image(u.regions[0].workers[0], "blog", v1))
	u.awaitBlog()
}

// awaitBlog waits until each edge serves the route of addRoutes.
func (u *upgrade) awaitBlog() {
	for _, r := range u.regions {
		u.await(u.first, strings.ReplaceAll(u.guide.curl, "edge-1", r.edge.IP), "blog iad/")
	}
	u.await(u.first, "firebreak status", "shop-api") // is exposed without a route
}
