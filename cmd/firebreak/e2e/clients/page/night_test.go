//go:build integration

package page

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/cmd/firebreak/internal/cli"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/testkit/inprocess/fleettest"
	"github.com/firebreak-dev/firebreak/region"
	"github.com/firebreak-dev/firebreak/region/worker"
	"github.com/firebreak-dev/firebreak/region/worker/check"
	"github.com/firebreak-dev/firebreak/router"
	"github.com/firebreak-dev/firebreak/router/monitor/history"
)

// site is a region of one node. Its daemon checks the machines of the app web over HTTP.
type site struct {
	daemon *worker.Daemon

	mu                sync.Mutex
	machines, failing int
	image             string
}

func startSite(t *testing.T, f *fleettest.Fleet, name, global string) *site {
	t.Helper()
	s := &site{machines: 3, image: "web:1"}
	var ports []int
	for i := range s.machines {
		machine := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			s.mu.Lock()
			defer s.mu.Unlock()
			if i < s.failing {
				w.WriteHeader(http.StatusServiceUnavailable)
			}
		}))
		t.Cleanup(machine.Close)
		ports = append(ports, machine.Listener.Addr().(*net.TCPAddr).Port)
	}
	node := f.Node(name, name+"-1", func(c *region.Config) {
		c.Globals = []string{global}
		c.AlarmsEarlier = time.Minute
	})
	list := func(context.Context) (out []worker.Machine, _ error) {
		s.mu.Lock()
		defer s.mu.Unlock()
		for i, port := range ports[:s.machines] {
			out = append(out, worker.Machine{
				ID: fmt.Sprint(name, "-web-", i), App: "web", Image: s.image, Addresses: []string{"127.0.0.1"}, Services: []worker.Service{{Port: port}},
				Check: check.Check{Kind: check.HTTP, Interval: 200 * time.Millisecond, Timeout: time.Minute},
			})
		}
		return out, nil
	}
	var err error
	s.daemon, err = worker.New(worker.Config{Socket: node.Socket, Sources: []worker.Source{{Name: "test", List: list, Trusted: true}}})
	if err != nil {
		t.Fatal(err)
	}
	f.Go(s.daemon.Run)
	return s
}

func (s *site) runs(machines, failing int, image string) {
	s.mu.Lock()
	s.machines = machines
	s.failing = failing
	s.image = image
	s.mu.Unlock()
	s.daemon.Changed()
}

// output is what a running command has printed so far.
type output struct {
	mu   sync.Mutex
	text bytes.Buffer
}

func (o *output) Write(p []byte) (int, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.text.Write(p)
}

func (o *output) String() string {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.text.String()
}

// The fleet has no edge, so nobody watches the app. By the morning it is healthy, and has left fra.
func TestAnOperatorFindsWhichRegionFailedLastNightWhenAndWhy(t *testing.T) {
	b := openBrowser(t)
	f := fleettest.New(t)
	global, _ := f.Global("g1")
	me := f.Files(identity.ID{Role: identity.Operator, Name: "me"})
	for name, value := range map[string]string{"CERT": me.Cert, "KEY": me.Key, "CA": me.CA} {
		t.Setenv("FIREBREAK_"+name, value)
	}
	t.Setenv("XDG_CONFIG_HOME", t.TempDir())
	prints(t, 1, `"ready": ?true`, "status", "--json", "--node", global.GRPC)
	for _, name := range []string{"fra", "iad"} {
		if out := succeeds(t, "region", "add", name, "--generation", "1-0000000000000007", "--node", global.GRPC); strings.Contains(out, "firebreak:") {
			t.Errorf("region add complains: %s", out)
		}
	}
	r, err := router.New(t.Context(), router.Config{
		Fleet: fleettest.Name, Node: "r1", Identity: f.Source(identity.ID{Role: identity.Router, Name: "r1"}), Version: "test",
		Data: t.TempDir(), GRPC: "127.0.0.1:0", HTTP: "127.0.0.1:0", Globals: []string{global.GRPC},
	})
	if err != nil {
		t.Fatal(err)
	}
	f.Go(r.Run)
	t.Setenv("FIREBREAK_ROUTER", r.Addresses().GRPC)
	playTheNight(t, f, startSite(t, f, "fra", global.GRPC), startSite(t, f, "iad", global.GRPC))

	var failedAt string
	for line := range strings.Lines(prints(t, 1, `"image":"web:2"`, "events", "--app", "web", "--region", "fra", "--json")) {
		var c history.Change
		if json.Unmarshal([]byte(line), &c) == nil && c.What == "health" && !c.Good && failedAt == "" {
			failedAt = time.UnixMilli(c.AtMS).UTC().Format("15:04:05Z")
		}
	}
	b.look(1240, 900, "light")
	for _, clicks := range [][]string{{"nav a[href=apps]", "table a[href='app/web']"}, {"[data-key=alarmed] a"}} {
		b.open("http://" + r.Addresses().HTTP)
		b.shows("Apps with alarms or warnings in the last 24 hours: web.")
		for _, link := range clicks {
			b.until(link, fmt.Sprintf("document.querySelector(%s) !== null", quote(link)))
			b.click(link)
		}
		b.shows("3 machines in 1 region. All of them can take traffic.")
		story := failedAt + "criticalfra fell to 0 of 3 healthy: checks fail on 3 (HTTP 503)"
		b.until(story, fmt.Sprintf("document.querySelector('.events').textContent.includes(%s)", quote(story)))
	}
	b.hasTexts(".track:has(strong) > p", "fra0 of 0", "iad3 of 3")
	if *shots != "" {
		b.shoot(filepath.Join(*shots, "night.png"), true)
	}
	for _, err := range b.alarms() {
		t.Errorf("the page complains: %s", err)
	}
}

// playTheNight lets the checks fail on five of six machines, and then on all. Each step waits until
// 'events --app' has it.
func playTheNight(t *testing.T, f *fleettest.Fleet, fra, iad *site) {
	t.Helper()
	events := []string{"events", "--app", "web"}
	var all []string
	hasAll := func(out string) (string, bool) {
		return out, !slices.ContainsFunc(all, func(line string) bool { return !strings.Contains(out, line) })
	}
	await := func(lines ...string) {
		t.Helper()
		all = append(all, lines...)
		eventually(t, fmt.Sprintf("events has %q", lines), func() (string, bool) {
			out, _ := command(t.Context(), events...)
			return hasAll(out)
		})
	}
	prints(t, 2, "has 3 of 3 machines healthy", events...)
	var followed output
	stop := f.Go(func(ctx context.Context) error { // it also makes the router look for alarms more often
		cli.Main(ctx, cli.Config{Args: append(events, "--follow"), In: strings.NewReader(""), Out: &followed, Err: &followed, Version: "test"})
		return nil
	})
	defer stop()

	fra.runs(3, 0, "web:2")
	await("  app web began to deploy web:2 in fra")
	fra.runs(3, 3, "web:2")
	iad.runs(3, 2, "web:1")
	await("! app web has 0 of 3 machines healthy in fra: checks fail on 3 (HTTP 503)",
		"! app web has 1 of 3 machines healthy in iad: checks fail on 2 (HTTP 503)")
	iad.runs(3, 3, "web:1")
	await("! app web has 0 of 3 machines healthy in iad", "! App not ready: web in fra", "! App not ready: web in iad")
	fra.runs(0, 3, "web:2")
	iad.runs(3, 0, "web:1")
	await("  app web has no machine in service in fra", "cleared: App not ready: web in fra", "cleared: App not ready: web in iad")
	prints(t, 2, "has 3 of 3 machines healthy in iad", events...)
	await("app web left fra")
	eventually(t, "--follow prints the same", func() (string, bool) { return hasAll(followed.String()) })
}
