//go:build alone

package upgrade

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/dev/realproxy"
	"github.com/firebreak-dev/firebreak/internal/testkit/harness"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
)

// checkScript is the check of a template. It notes each bad machine in the file "tried", and refuses it.
const checkScript = `bad=$(grep -o '^bad-[0-9]*' "$1") || exit 0
echo "$bad" >> "$2/tried"
exit 1
`

// Protection may lapse while routers, nodes and edges differ. But every deploy must arrive.
func TestEdgesOfBothReleasesGetEveryDeployAndThenHaveABorder(t *testing.T) {
	previous, this := releases(t)
	t.Run("the router first", func(t *testing.T) {
		f := startWithEdges(t, previous, this)
		bad := f.hold(previous)
		harness.AwaitText(t, bad, func() string {
			holds, _ := os.ReadFile(filepath.Join(f.DB(f.router), "holds.json")) // the next try may work
			return string(holds)
		})
		f.replaceRouter(this, func() { f.withdraw(bad) })
		f.addEdges(this)
		f.deploy(f.all())
		f.restart(this, f.w1, f.w2, f.global)
		f.showBorder()
	})
	t.Run("the edges and nodes first", func(t *testing.T) {
		f := startWithEdges(t, previous, this)
		f.addEdges(this)
		f.deploy(f.all())
		f.restart(this, f.w1, f.w2, f.global)
		f.deploy(f.all())
		f.replaceRouter(this, func() {})
		f.showBorder()
	})
}

// fronted is a fleet with three edges of each release. All machines run in iad.
type fronted struct {
	*mixed
	cli      release
	atHome   []edge // in iad: one with a check, and one without
	foreign  []edge // at home in ams
	machines int    // published so far
	deployed string // the machine of the app web
}

// startWithEdges starts a fleet and edges of the previous release.
func startWithEdges(t *testing.T, previous, this release) *fronted {
	f := &fronted{mixed: start(t, previous, "ams"), cli: this}
	f.deployed = f.publish("good", "web")
	f.addEdges(previous)
	return f
}

func (f *fronted) addEdges(r release) {
	script := write(f.t, "check", checkScript)
	config := func(kind, home string) realproxy.Config {
		return realproxy.Config{Name: r.name + "-" + kind, Home: home, Dir: f.t.TempDir()}
	}
	withCheck := func(cfg realproxy.Config) edge {
		return f.startEdge(r, cfg, fmt.Sprintf("sh %s {} %s", script, cfg.Dir))
	}
	f.atHome = append(f.atHome, withCheck(config("canary", "iad")), f.startEdge(r, config("other", "iad"), ""))
	f.foreign = append(f.foreign, withCheck(config("foreign", "ams")))
}

func (f *fronted) all() []edge { return slices.Concat(f.atHome, f.foreign) }

// showBorder expects that a bad machine stays in iad, while another app deploys.
func (f *fronted) showBorder() {
	f.deploy(f.all())
	bad := f.hold(f.cli)
	f.deploy(f.all()[1:]) // the first is the canary of the previous release, whose file a refused row freezes
	for _, e := range f.foreign {
		if strings.Contains(e.read("tried")+e.read("list"), bad) {
			f.t.Errorf("%s has got %s", e.name, bad)
		}
	}
	f.withdraw(bad)
	f.deploy(f.all())
}

// replaceRouter restarts the router with a release. Meanwhile, a deploy must reach the edges at home.
func (f *fronted) replaceRouter(r release, meanwhile func()) {
	f.check(f.Stop(f.t.Context(), f.router))
	meanwhile()
	f.deploy(f.atHome)
	f.Install(r.firebreak, f.router)
	f.check(f.Start(f.t.Context(), f.router))
	f.check(f.WaitReady(f.t.Context(), f.router))
}

// publish publishes a machine, and returns its id.
func (f *fronted) publish(prefix, app string) string {
	f.machines++
	id := fmt.Sprintf("%s-%02d", prefix, f.machines)
	f.run("", f.cli, "machine", "publish", id, "--app", app, "--address", fmt.Sprint("10.0.0.", f.machines), "--port", "http=80", "--socket", f.Socket(f.w1))
	return id
}

func (f *fronted) withdraw(id string) {
	f.run("", f.cli, "machine", "withdraw", id, "--socket", f.Socket(f.w1))
}

// deploy replaces the machine of the app web, and waits until some edges have only the new one.
func (f *fronted) deploy(edges []edge) {
	old := f.deployed
	f.deployed = f.publish("good", "web")
	f.withdraw(old)
	for _, e := range edges {
		harness.Await(f.t, e.name+" has the deploy", func() error {
			if list := e.read("list"); !strings.Contains(list, f.deployed) || strings.Contains(list, old) {
				return fmt.Errorf("it lists %q, want %s for %s", list, f.deployed, old)
			}
			return nil
		})
	}
}

// hold publishes a bad machine of a new app, once the canary of a release works. It returns the id when the
// router holds it.
func (f *fronted) hold(r release) (bad string) {
	f.awaitRouter("the canary works", func(list *routerv1.ListCanariesResponse) bool {
		return slices.ContainsFunc(list.GetCanaries(), func(c *routerv1.Canary) bool {
			return c.GetName() == r.name+"-canary" && c.GetChecks() && c.GetState() == "ready"
		})
	})
	app := fmt.Sprint("app-", f.machines)
	lists(f.t, f.publish("good", app), f.all()...)
	bad = f.publish("bad", app)
	f.awaitRouter("the router holds "+bad, func(list *routerv1.ListCanariesResponse) bool {
		return slices.ContainsFunc(list.GetHolds(), func(h *routerv1.Hold) bool { return h.GetMachine() == bad })
	})
	return bad
}

func (f *fronted) awaitRouter(what string, holds func(*routerv1.ListCanariesResponse) bool) {
	harness.Await(f.t, what, func() error {
		list, err := f.Router(f.router).ListCanaries(f.t.Context(), &routerv1.ListCanariesRequest{})
		if err == nil && !holds(list) {
			err = fmt.Errorf("the router says %v", list)
		}
		return err
	})
}
