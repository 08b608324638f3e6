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

	"github.com/firebreak-dev/firebreak/internal/dev/realproxy"
	"github.com/firebreak-dev/firebreak/internal/testkit/harness"
	"github.com/firebreak-dev/firebreak/router/catalog"
)

// Nothing connects to the machines of this test: the edge has no proxy, and does not probe.
func TestAPathThatTheUpgradeEndsIsNamedBeforeAndAfter(t *testing.T) {
	previous, this := releases(t)
	t.Parallel()
	m := start(t, previous, "ams")
	abroad := m.Plan().In("ams")
	for _, n := range append(abroad, m.w1, m.w2) {
		m.run("", this, "machine", "confirm", "--socket", m.Socket(n))
	}
	publish := func(socket, id, app, address string) {
		m.run("", this, "machine", "publish", id, "--app", app, "--address", address, "--port", "http=80", "--socket", socket)
	}
	publish(m.Socket(m.w1), "private", "billing", "10.0.0.5")
	publish(m.Socket(abroad[0]), "overlaps", "docs", "10.0.0.5")
	publish(m.Socket(abroad[0]), "public", "shop", "192.0.2.1")
	e := m.startEdge(previous, realproxy.Config{Name: "edge", Home: "iad", Dir: t.TempDir()}, "")
	for _, id := range []string{"private", "overlaps", "public"} {
		lists(t, id, e)
		harness.Await(t, "the edge has saved "+id, func() error {
			if !strings.Contains(e.read("data/"+catalog.LastGood), id) {
				return errors.New("its last-good file lacks it")
			}
			return nil
		})
	}

	clearText := []string{"192.0.2.1:80 (app shop)", "plain HTTP to a public address", "private_networks"}
	homeAddress := []string{"10.0.0.5:80 (app docs)", "the edge's home uses the same address", "publish the app in iad too"}
	file := filepath.Join(e.Dir, "edge.toml")
	refused := m.try(this, "config", "check", file)
	for _, want := range append(clearText, homeAddress...) {
		if refused.Code == 0 || !strings.Contains(refused.Err, want) {
			t.Fatalf("config check does not fail with %q: %v", want, refused)
		}
	}

	e.StopEdge()
	m.restart(this, m.router)
	e = m.startEdge(this, realproxy.Config{Name: "edge", Home: "iad", Dir: e.Dir}, "")
	for app, words := range map[string][]string{"shop": clearText, "docs": homeAddress} {
		for _, want := range words {
			m.observe(want, this, "status")
			m.awaitExplained(want, this, app)
		}
	}
	if list := e.read("list"); list != "private iad\n" {
		t.Errorf("the edge lists %q", list)
	}

	// The printed remedies.
	e.StopEdge()
	key := regexp.MustCompile(`private_networks = \S+`).FindString(refused.Err)
	m.check(os.WriteFile(file, []byte(strings.Replace(key, "RANGE", "192.0.2.0/24", 1)+"\n"+e.read("edge.toml")), 0o600))
	if got := m.try(this, "config", "check", file); strings.Contains(got.Err, "192.0.2.1") {
		t.Errorf("config check ignores the declaration: %v", got)
	}
	m.check(e.StartEdge(t.Context()))
	publish(m.Socket(m.w1), "same", "docs", "10.0.0.5")
	lists(t, "public ams", e)
	m.awaitOutput("is a valid configuration", this, "config", "check", file)
}

// awaitExplained waits until explain prints a text about an app at the edge, whatever its exit code.
func (m *mixed) awaitExplained(want string, r release, app string) {
	m.t.Helper()
	harness.AwaitCommands(m.t, "explain says "+want, func() error {
		if got := m.try(r, "explain", app, "--edge", "edge"); !strings.Contains(got.Out+got.Err, want) {
			return fmt.Errorf("%v", got)
		}
		return nil
	})
}
