//go:build integration

package python

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/serve/config"
	"github.com/firebreak-dev/firebreak/internal/testkit/exectest"
	"github.com/firebreak-dev/firebreak/internal/testkit/harness"
	"github.com/firebreak-dev/firebreak/internal/testkit/need"
	"github.com/firebreak-dev/firebreak/internal/testkit/transcript"
)

const repository = "../../../../.."

// guide has the shell blocks of the guide, with the paths and addresses of the edge's host.
type guide struct {
	text                string
	install, start, try transcript.Block
	dir                 string // where the reader types them
}

// openGuide lays out the package's files on the edge's host, and gives pip the wheels from make deps.
func (w *world) openGuide() guide {
	need.Program(w.t, "python3")
	need.Program(w.t, "curl")
	wheels, err := filepath.Abs(repository + "/.tools/wheels")
	harness.Check(w.t, err)
	if _, err := os.Stat(wheels); err != nil {
		need.Missing(w.t, "the libraries of the Python example (run make deps)")
	}
	w.edge.Env = []string{"PIP_NO_INDEX=1", "PIP_FIND_LINKS=" + wheels, "PIP_COMPILE=0"}

	layout := exec.Command("deploy/package/layout", os.DevNull, w.edge.Path("root"))
	layout.Dir = repository
	w.run(layout)

	text, err := os.ReadFile(repository + "/docs/guides/any-language.md")
	harness.Check(w.t, err)
	edge, err := config.Load(config.RoleEdge, w.edge.Path("edge.toml"))
	harness.Check(w.t, err)
	here := strings.NewReplacer("/usr/share", w.edge.Path("root/usr/share"),
		"127.0.0.1:7701", edge.(*config.Edge).XDS.Listen, "127.0.0.1:8080", w.proxy)
	blocks, err := transcript.Parse(here.Replace(string(text)))
	harness.Check(w.t, err)
	if len(blocks) != 3 {
		w.t.Fatalf("the guide has %d shell blocks, and the test runs 3", len(blocks))
	}
	return guide{text: string(text), install: blocks[0], start: blocks[1], try: blocks[2], dir: w.t.TempDir()}
}

func (w *world) shell(g guide, script string) *exec.Cmd {
	cmd := w.edge.Exec("bash", "-euc", script)
	cmd.Dir = g.dir
	return cmd
}

// run runs a command that must succeed, and returns its output.
func (w *world) run(cmd *exec.Cmd) string {
	w.t.Helper()
	r := exectest.Run(w.t, cmd)
	if r.Code != 0 {
		w.t.Fatalf("%v: %v", cmd, r)
	}
	return r.Out
}
