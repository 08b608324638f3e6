//go:build integration

package upgrade

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/dev/devfleet"
	"github.com/firebreak-dev/firebreak/internal/dev/realproxy"
	"github.com/firebreak-dev/firebreak/internal/serve/config"
	"github.com/firebreak-dev/firebreak/internal/testkit/harness"
)

const listTemplate = "{{range apps}}{{range endpoints .}}{{.Machine}} {{.Region}}\n{{end}}{{end}}"

// edge is an edge that lists its machines in a file.
type edge struct {
	*realproxy.Host
	name string
}

// startEdge starts an edge with the name, home and directory of cfg. check is the command of its
// template, or empty for none.
func (m *mixed) startEdge(r release, cfg realproxy.Config, check string) edge {
	m.t.Helper()
	template := config.Template{From: write(m.t, "template", listTemplate), To: filepath.Join(cfg.Dir, "list"), Check: check}
	cfg.Fleet = m.Fleet
	cfg.Binary = r.firebreak
	cfg.Change = func(c *config.Edge) { c.Templates = []config.Template{template} }
	m.t.Cleanup(func() {
		if log, _ := os.ReadFile(filepath.Join(cfg.Dir, "log")); m.t.Failed() {
			m.t.Logf("%s:\n%s", cfg.Name, log[max(0, len(log)-2000):])
		}
	})
	host, err := realproxy.Start(m.t.Context(), cfg)
	m.check(err)
	m.t.Cleanup(host.Close)
	return edge{Host: host, name: cfg.Name}
}

// read returns a file of the edge, or nothing if there is none.
func (e edge) read(name string) string {
	text, _ := os.ReadFile(filepath.Join(e.Dir, name))
	return string(text)
}

// lists waits until each edge lists a text.
func lists(t *testing.T, text string, edges ...edge) {
	t.Helper()
	for _, e := range edges {
		harness.Await(t, fmt.Sprintf("%s lists %q", e.name, text), func() error {
			if list := e.read("list"); !strings.Contains(list, text) {
				return fmt.Errorf("it lists %q", list)
			}
			return nil
		})
	}
}

// An edge saves the epoch and the target of a machine of the home, in a record of its own.
func TestAnUpgradedEdgeOpensItsFileWithMovingMachines(t *testing.T) {
	previous, this := releases(t)
	t.Parallel()
	m := start(t, previous)
	for i, id := range []string{"a-taken-over", "b-moving", "c-staying"} {
		m.run("", this, "machine", "publish", id, "--app", "web", "--address", fmt.Sprint("10.0.0.", i+1), "--port", "http=80", "--socket", m.Socket(m.w1))
	}
	m.observe("c-staying", this, "machine", "list", "--socket", m.Socket(m.w2))
	for _, n := range []devfleet.Node{m.w1, m.w2} {
		m.run("", this, "machine", "confirm", "--socket", m.Socket(n))
	}
	m.run("", this, "machine", "takeover", "a-taken-over", "--state", "started", "--app", "web", "--address", "10.0.1.1", "--port", "http=80", "--socket", m.Socket(m.w2))
	m.run("", this, "machine", "move", "b-moving", "--to", "ams/ams-1", "--socket", m.Socket(m.w1))
	cfg := realproxy.Config{Name: "edge", Home: "iad", Dir: t.TempDir()}
	e := m.startEdge(previous, cfg, "")
	saved(t, filepath.Join(e.Dir, "data"), "10.0.1.1")
	saved(t, filepath.Join(e.Dir, "data"), "ams/ams-1")
	e.KillEdge()
	m.check(m.Kill(t.Context(), m.Plan().All()...))
	m.check(os.Remove(filepath.Join(e.Dir, "list")))

	e = m.startEdge(this, cfg, "")
	lists(t, "c-staying", e)
	if got, want := e.read("list"), "b-moving iad\nc-staying iad\na-taken-over iad\n"; got != want { // by worker
		t.Errorf("the edge lists %q, want %q", got, want)
	}
}
