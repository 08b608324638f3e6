//go:build integration

package upgrade

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/dev/devfleet"
	"github.com/firebreak-dev/firebreak/internal/dev/real"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/testkit/exectest"
	"github.com/firebreak-dev/firebreak/internal/testkit/harness"
	"github.com/firebreak-dev/firebreak/internal/testkit/need"

	// The program is made of these, so go test runs the tests again when they change.
	_ "github.com/firebreak-dev/firebreak/cmd/firebreak/internal/cli"
	_ "github.com/firebreak-dev/firebreak/cmd/firebreak/internal/devcmd"
	_ "github.com/firebreak-dev/firebreak/cmd/firebreak/internal/run"
)

// release is the programs of one release.
type release struct{ name, firebreak, proxy string }

func releases(t *testing.T) (previous, this release) {
	t.Helper()
	previous = release{"previous", need.Previous(t, "firebreak"), need.Previous(t, "proxy")}
	this = release{"this", harness.Build(t, "cmd/firebreak"), harness.Build(t, "deploy/examples/proxy")}
	return previous, this
}

// mixed is a fleet whose processes can each run either release. w1 and w2 are in region iad.
type mixed struct {
	*real.Fleet
	t              *testing.T
	clients        *harness.Fleet // the hosts of commands and proxies
	proxies        int            // how many have been started
	operators      map[release]*harness.Host
	w1, w2         devfleet.Node
	global, router devfleet.Node
}

func start(t *testing.T, r release, others ...fleet.Region) *mixed {
	t.Helper()
	spec := devfleet.Spec{Regions: append([]fleet.Region{"iad"}, others...), Workers: 2, Globals: 1, Routers: 1}
	f, err := real.Open(real.Config{Spec: spec, Processes: true, Bare: true, Binary: r.firebreak})
	harness.Check(t, err)
	t.Cleanup(func() {
		if err := f.Close(); err != nil {
			t.Error(err)
		}
	})
	harness.Check(t, f.StartAll(t.Context()))
	p := f.Plan()
	return &mixed{
		Fleet: f, t: t, clients: harness.New(t), operators: map[release]*harness.Host{},
		w1: p.In("iad")[0], w2: p.In("iad")[1], global: p.Of(devfleet.Global)[0], router: p.Of(devfleet.Router)[0],
	}
}

func (m *mixed) check(err error) {
	m.t.Helper()
	harness.Check(m.t, err)
}

// restart restarts nodes one by one with a release.
func (m *mixed) restart(r release, nodes ...devfleet.Node) {
	m.t.Helper()
	for _, n := range nodes {
		m.check(m.Stop(m.t.Context(), n))
		m.Install(r.firebreak, n)
		m.check(m.Start(m.t.Context(), n))
		m.check(m.WaitReady(m.t.Context(), n))
	}
}

// operator returns a host that runs the commands of a release against the fleet.
func (m *mixed) operator(r release) *harness.Host {
	if m.operators[r] == nil {
		h := m.clients.AddHost(r.name)
		h.Program = r.firebreak
		h.Env = []string{"FIREBREAK_DEV=" + m.Dir()}
		m.operators[r] = h
	}
	return m.operators[r]
}

// try runs a command once, and returns whatever came of it.
func (m *mixed) try(r release, args ...string) exectest.Result {
	m.t.Helper()
	return m.operator(r).Try(m.t, args...)
}

// run runs a command once. It must succeed, and print a text.
func (m *mixed) run(want string, r release, args ...string) {
	m.t.Helper()
	if got := m.operator(r).Run(m.t, args...); !strings.Contains(got.Out, want) {
		m.t.Fatalf("%s firebreak %s printed no %q: %v", r.name, strings.Join(args, " "), want, got)
	}
}

// observe repeats a command that only reads, until it succeeds and prints a text. It returns the output.
func (m *mixed) observe(want string, r release, args ...string) string {
	m.t.Helper()
	return m.operator(r).Observe(m.t, regexp.QuoteMeta(want), args...)
}

// selects waits until a query on a node's own database prints a text.
func (m *mixed) selects(want string, r release, n devfleet.Node, query string) {
	m.t.Helper()
	m.awaitOutput(want, r, "sql", query, "--socket", m.Socket(n))
}

// renders waits until a template renders a text.
func (m *mixed) renders(want string, r release, template string, flags ...string) {
	m.t.Helper()
	m.awaitOutput(want, r, append([]string{"template", write(m.t, "template", template) + ":-", "--once"}, flags...)...)
}

// awaitOutput is observe for a command that the harness does not know as an observation. The
// command must only read.
func (m *mixed) awaitOutput(want string, r release, args ...string) {
	m.t.Helper()
	harness.AwaitCommands(m.t, fmt.Sprintf("%s of the %s release prints %q", args[0], r.name, want), func() error {
		if got := m.try(r, args...); got.Code != 0 || !strings.Contains(got.Out, want) {
			return errors.New(got.String())
		}
		return nil
	})
}

// write writes a file into a new directory, and returns its path.
func write(t *testing.T, name, text string) string {
	t.Helper()
	file := filepath.Join(t.TempDir(), name)
	harness.Check(t, os.WriteFile(file, []byte(text), 0o600))
	return file
}
