//go:build alone

package spot

import (
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/dev/loopback"
	"github.com/firebreak-dev/firebreak/internal/dev/verify/judge"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/testkit/harness"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

// These tests run alone, because a host that gets no processor would expire.

const (
	newHostsOnly = "New hosts lack the earlier hosts' machines"
	tablesLost   = "Region started again without its tables"
)

func newLease() *lease { return &lease{ip: loopback.Host()} }

func TestNewHostsServeAtOnceAndEndOnlyTheMachinesWhosePortsTheyTake(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.joinFlags = []string{"--checkpoints", filepath.Join(w.Dir, "checkpoints")}
	a, b := w.bootPairWithTable()
	w.joinFlags = nil // later hosts do not know these checkpoints
	a.deploy("report", 8010)
	w.startEdge()
	w.awaitAnswer("report", a)
	w.awaitText("1 of 1 machines", "explain", "report") // a new host misses only apps that the global nodes know

	a.Kill("region", "worker") // their apps run on
	b.Kill("region", "worker")
	c := w.boot(2, "spot", newLease())
	w.awaitAnswer("web", c)
	w.awaitText(newHostsOnly, "status")
	w.checkNoOutage()
	w.awaitExpired(a, b)
	harness.Check(t, w.route("report").Try(t.Context()).Check())

	a.Start(t, "region", "worker")
	w.Operator.Observe(t, "", "status")
	w.Operator.Observe(t, "kept", "query", "SELECT * FROM notes", "--node", c.lease.ip+":7401")

	w.Operator.Stop("router") // so that only the edge can notice the swap
	a.kill()
	c.kill()
	d := w.boot(3, "spot", c.lease)
	e := w.boot(4, "spot", a.lease)
	for _, app := range apps {
		w.awaitAnswer(app, d)
		w.awaitAnswer(app, e)
		w.awaitNoWrongApp(app)
	}
	w.Operator.Start(t, "router")
	w.awaitText(tablesLost, "status")
	b.Start(t, "region", "worker") // the alarm's first remedy
	w.Operator.Observe(t, "kept", "query", "SELECT * FROM notes")
	w.Operator.Observe(t, "", "status")
}

func TestAGroupScalesToZeroAndARestoreBringsBackRowsButNoHosts(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.joinFlags = []string{"--checkpoints", filepath.Join(w.Dir, "checkpoints")}
	a, b := w.bootPairWithTable()
	a.shutDown()
	b.shutDown()
	w.awaitText("All hosts were shut down", "status")
	w.checkNoOutage()

	c := w.boot(2, "spot", newLease())
	w.awaitText(tablesLost, "status")
	w.Operator.Run(t, "region", "restore", region)
	status, err := c.DialNode(t).Status(t.Context(), &regionv1.StatusRequest{})
	harness.Check(t, err)
	for _, m := range status.GetMembers() {
		if m.GetState() != alarm.Expired {
			t.Errorf("after the restore, %s is %s", m.GetNode(), m.GetState())
		}
	}
	w.Operator.Observe(t, "kept", "query", "SELECT * FROM notes")
	w.Operator.Observe(t, "", "status")

	c.deploy("report", 8010)
	w.awaitText("1 of 1 machines", "explain", "report")
	c.kill()
	w.boot(3, "spot", newLease())
	w.awaitText(newHostsOnly, "status")
	w.Operator.Run(t, "region", "start-over", region) // the alarm's remedy
	w.Operator.Observe(t, "", "status")
}

// bootPairWithTable starts two hosts, which both have a row in the table notes.
func (w *world) bootPairWithTable() (a, b *host) {
	a = w.boot(0, "spot", newLease())
	b = w.boot(1, "spot", newLease())
	a.AwaitReady(w.t, "region")
	b.AwaitReady(w.t, "region")
	notes := w.Operator.Write(w.t, "schema/notes.sql", "CREATE TABLE notes (id TEXT NOT NULL PRIMARY KEY);")
	w.Operator.Run(w.t, "schema", "apply", filepath.Dir(notes), "--node", a.lease.ip+":7401")
	w.Operator.Run(w.t, "exec", "INSERT INTO notes VALUES ('kept')", "--node", a.lease.ip+":7401")
	w.Operator.Observe(w.t, "kept", "query", "SELECT * FROM notes", "--node", b.lease.ip+":7401")
	w.Operator.Observe(w.t, "", "status")
	// The router misses only tables that it has seen, and no command shows whether it has.
	harness.AwaitText(w.t, `"tables":`, func() string { return w.Operator.Read("router/roster.json") })
	return a, b
}

func (w *world) route(app fleet.App) *judge.Route {
	return &judge.Route{Proxy: "nginx", Region: region, App: app, Send: judge.HTTP(w.proxy, judge.Mixed...)}
}

// awaitAnswer waits until a host answers a request for an app through nginx.
func (w *world) awaitAnswer(app fleet.App, h *host) {
	w.t.Helper()
	harness.Await(w.t, fmt.Sprint(h.id, " serves ", app), func() error {
		if r := w.route(app).Try(w.t.Context()); r.Machine.Worker != h.id || r.Machine.App != app {
			return fmt.Errorf("%+v", r)
		}
		return nil
	})
}

// awaitNoWrongApp waits until many requests in a row reach their app. nginx takes its servers in turn.
func (w *world) awaitNoWrongApp(app fleet.App) {
	w.t.Helper()
	harness.Await(w.t, fmt.Sprint("only ", app, " answers"), func() error {
		for range 50 {
			if r := w.route(app).Try(w.t.Context()); r.WrongApp() {
				return r.Check()
			}
		}
		return nil
	})
}

// awaitExpired waits until the router has given up on some hosts.
func (w *world) awaitExpired(hosts ...*host) {
	for _, h := range hosts {
		w.awaitLine(h.lease.ip, alarm.Expired, "host", "list", "--expired")
	}
}

// awaitText repeats a command that only reads, until it prints a text with any exit code.
func (w *world) awaitText(text string, args ...string) {
	w.t.Helper()
	w.awaitLine(text, "", args...)
}

// awaitLine is awaitText for two texts in one line.
func (w *world) awaitLine(first, second string, args ...string) {
	w.t.Helper()
	harness.AwaitCommands(w.t, args[0]+" prints "+first+" "+second, func() error {
		r := w.Operator.Try(w.t, args...)
		for line := range strings.Lines(r.Out + r.Err) {
			if strings.Contains(line, first) && strings.Contains(line, second) {
				return nil
			}
		}
		return errors.New(r.String())
	})
}
