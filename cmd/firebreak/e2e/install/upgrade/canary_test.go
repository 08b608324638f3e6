//go:build alone

package upgrade

import (
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/dev/realproxy"
	"github.com/firebreak-dev/firebreak/internal/host/timing/backoff"
	"github.com/firebreak-dev/firebreak/internal/testkit/harness"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
)

// checkScript is the check of a template. It notes each bad machine in the file "tried", and refuses
// it. It hangs while the directory $3 has a file with that machine's name.
const checkScript = `bad=$(grep -o '^bad-[0-9]*' "$1") || exit 0
echo "$bad" >> "$2/tried"
while test -e "$3/$bad"; do sleep 0.1; done
exit 1
`

// heldFor outlasts the second after which an edge applies a change without a verdict, and its rendering.
const heldFor = 2 * time.Second

func TestNodesRoutersAndEdgesOfBothReleasesKeepTheirCanaries(t *testing.T) {
	previous, this := releases(t)
	t.Run("the router first", func(t *testing.T) {
		f := startWithEdges(t, previous, this)
		f.awaitCanaries()
		bad := f.hold(fails)
		harness.AwaitText(t, bad, func() string {
			holds, _ := os.ReadFile(filepath.Join(f.DB(f.router), "holds.json")) // the next try may work
			return string(holds)
		})
		f.replaceRouter(this, func() { f.withdraw(bad) })
		f.play(fails, hangs)
	})
	t.Run("the nodes first", func(t *testing.T) {
		f := startWithEdges(t, previous, this)
		f.restart(this, f.w1, f.w2, f.global)
		f.play(fails, hangs)
	})
}

// harm is what a bad machine does to the check of an edge.
type harm string

const (
	fails harm = "fails"
	hangs harm = "hangs"
)

// fronted is a fleet with three edges of each release. All machines run in iad.
type fronted struct {
	*mixed
	cli      release
	canaries []edge // at home in iad
	others   []edge // at home in iad, without a check
	foreign  []edge // at home in ams
	hanging  string // the last argument of checkScript
	machines int    // published so far
	deployed string // the machine of the app web
}

func startWithEdges(t *testing.T, previous, this release) *fronted {
	f := &fronted{mixed: start(t, previous, "ams"), cli: this, hanging: t.TempDir()}
	f.deployed = f.publish("good", "web")
	script := write(t, "check", checkScript)
	for _, r := range []release{previous, this} {
		config := func(kind, home string) realproxy.Config {
			return realproxy.Config{Name: r.name + "-" + kind, Home: home, Dir: t.TempDir()}
		}
		withCheck := func(cfg realproxy.Config) edge {
			return f.startEdge(r, cfg, fmt.Sprintf("sh %s {} %s %s", script, cfg.Dir, f.hanging))
		}
		f.canaries = append(f.canaries, withCheck(config("canary", "iad")))
		f.others = append(f.others, f.startEdge(r, config("other", "iad"), ""))
		f.foreign = append(f.foreign, withCheck(config("foreign", "ams")))
	}
	return f
}

func (f *fronted) atHome() []edge { return slices.Concat(f.canaries, f.others) }

func (f *fronted) all() []edge { return slices.Concat(f.atHome(), f.foreign) }

// play deploys, and then publishes and withdraws a bad machine for each harm.
func (f *fronted) play(harms ...harm) {
	f.awaitCanaries()
	f.deploy(f.all())
	for _, h := range harms {
		bad := f.hold(h)
		f.withdraw(bad)
		f.check(os.RemoveAll(filepath.Join(f.hanging, bad)))
		f.awaitCanaries()
	}
}

// replaceRouter restarts the router with a release. Meanwhile, a deploy must reach the edges at home.
func (f *fronted) replaceRouter(r release, meanwhile func()) {
	f.check(f.Stop(f.t.Context(), f.router))
	meanwhile()
	f.deploy(f.atHome())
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

// hold publishes a bad machine, and returns its id once the router has held it for a while. Only the
// canaries at home may have got it. Its app is new, because a router remembers the trials of an app.
func (f *fronted) hold(h harm) (bad string) {
	app := fmt.Sprint(h, "-", f.machines)
	lists(f.t, f.publish("good", app), f.all()...)
	if h == hangs {
		f.check(os.WriteFile(filepath.Join(f.hanging, fmt.Sprintf("bad-%02d", f.machines+1)), nil, 0o600))
	}
	bad = f.publish("bad", app)
	f.awaitHold(bad)
	f.check(backoff.Wait(f.t.Context(), heldFor))
	hold := f.awaitHold(bad)
	f.t.Logf("%s %s, and is held after %q", bad, h, hold.GetProxies())
	for _, e := range f.all() {
		got := strings.Contains(e.read("tried")+e.read("list"), bad)
		isCanary := slices.Contains(f.canaries, e)
		if got != slices.Contains(hold.GetProxies(), e.name) || got && !isCanary || !got && isCanary && h == fails {
			f.t.Errorf("%s has got %s, which %s: %v; the hold names %q", e.name, bad, h, got, hold.GetProxies())
		}
	}
	return bad
}

func (f *fronted) awaitHold(machine string) (hold *routerv1.Hold) {
	harness.Await(f.t, "the router holds "+machine, func() error {
		list := f.listCanaries()
		i := slices.IndexFunc(list.GetHolds(), func(h *routerv1.Hold) bool { return h.GetMachine() == machine })
		if i < 0 {
			return fmt.Errorf("it says %v", list)
		}
		hold = list.GetHolds()[i]
		return nil
	})
	return hold
}

func (f *fronted) listCanaries() *routerv1.ListCanariesResponse {
	list, _ := f.Router(f.router).ListCanaries(f.t.Context(), &routerv1.ListCanariesRequest{}) // callers try again
	return list
}

// awaitCanaries waits until nothing is held, each edge with a check is a canary, and each edge at home
// listens to the router.
func (f *fronted) awaitCanaries() {
	harness.Await(f.t, "all canaries work", func() error {
		list := f.listCanaries()
		working := 0
		for _, c := range list.GetCanaries() {
			if c.GetChecks() && c.GetState() == "ready" {
				working++
			}
		}
		if working != len(f.canaries)+len(f.foreign) || len(list.GetHolds()) > 0 {
			return fmt.Errorf("the router says %v", list)
		}
		return nil
	})
	for _, e := range f.atHome() {
		harness.AwaitText(f.t, `(?m)^firebreak_catalog_direct(\{.*\})? 0`, e.metrics)
	}
}

// metrics returns the edge's metrics, or why it cannot.
func (e edge) metrics() string {
	resp, err := http.Get("http://" + e.Admin + "/metrics")
	if err != nil {
		return err.Error()
	}
	defer resp.Body.Close()
	text, _ := io.ReadAll(resp.Body) // callers try again
	return string(text)
}
