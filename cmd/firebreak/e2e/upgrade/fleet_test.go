//go:build integration

package upgrade

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/lab"
	"github.com/firebreak-dev/firebreak/internal/lab/exectest"
	"github.com/firebreak-dev/firebreak/internal/lab/gobuild"
	"github.com/firebreak-dev/firebreak/internal/lab/real"

	// The program is made of these, so go test runs the tests again when they change.
	_ "github.com/firebreak-dev/firebreak/cmd/firebreak/cli"
	_ "github.com/firebreak-dev/firebreak/cmd/firebreak/dev"
	_ "github.com/firebreak-dev/firebreak/cmd/firebreak/run"
)

const root = "../../../.."

// release is the programs of one release.
type release struct{ name, firebreak, proxy string }

var build = sync.OnceValues(func() (both [2]release, err error) {
	dir, err := filepath.Abs(root + "/.tools/previous")
	if err != nil {
		return both, err
	}
	if out, err := exec.Command(root+"/.ci/previous", dir).CombinedOutput(); err != nil {
		return both, fmt.Errorf("%w: %s", err, out)
	}
	both = [2]release{{"previous", dir + "/firebreak", dir + "/proxy"}, {name: "this"}}
	if both[1].firebreak, err = gobuild.Program(context.Background(), "cmd/firebreak"); err != nil {
		return both, err
	}
	both[1].proxy, err = gobuild.Program(context.Background(), "deploy/examples/proxy")
	return both, err
})

func releases(t *testing.T) (previous, this release) {
	t.Helper()
	both, err := build()
	if err != nil {
		t.Fatal(err)
	}
	return both[0], both[1]
}

// mixed is a fleet whose processes can each run either release. w1 and w2 are in region iad.
type mixed struct {
	*real.Fleet
	t              *testing.T
	w1, w2         lab.Node
	global, router lab.Node
}

func start(t *testing.T, r release, others ...fleet.Region) *mixed {
	t.Helper()
	spec := lab.Spec{Regions: append([]fleet.Region{"iad"}, others...), Workers: 2, Globals: 1, Routers: 1}
	f, err := real.Open(real.Config{Spec: spec, Processes: true, Portable: true, Binary: r.firebreak})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := f.Close(); err != nil {
			t.Error(err)
		}
	})
	if err := f.StartAll(t.Context()); err != nil {
		t.Fatal(err)
	}
	p := f.Plan()
	return &mixed{f, t, p.In("iad")[0], p.In("iad")[1], p.Of(lab.Global)[0], p.Of(lab.Router)[0]}
}

func (m *mixed) check(err error) {
	m.t.Helper()
	if err != nil {
		m.t.Fatal(err)
	}
}

// restart restarts nodes one by one with a release.
func (m *mixed) restart(r release, nodes ...lab.Node) {
	m.t.Helper()
	for _, n := range nodes {
		m.check(m.Stop(m.t.Context(), n))
		m.Install(r.firebreak, n)
		m.check(m.Start(m.t.Context(), n))
		m.check(m.WaitReady(m.t.Context(), n))
	}
}

// run runs a command of a release against the fleet.
func (m *mixed) run(r release, args ...string) (string, error) {
	cmd := m.command(r, args...)
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		err = fmt.Errorf("%s firebreak %s: %w: %s%s", r.name, strings.Join(args, " "), err, out, &stderr)
	}
	return string(out), err
}

func (m *mixed) command(r release, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(m.t.Context(), r.firebreak, args...)
	cmd.Env = append(os.Environ(), "FIREBREAK_DEV="+m.Dir())
	return cmd
}

// prints repeats a command until it succeeds and prints a text. It returns the output.
func (m *mixed) prints(want string, r release, args ...string) (out string) {
	m.t.Helper()
	until(m.t, func() (err error) {
		if out, err = m.run(r, args...); err == nil && !strings.Contains(out, want) {
			err = fmt.Errorf("%s firebreak %s printed no %q:\n%s", r.name, strings.Join(args, " "), want, out)
		}
		return err
	})
	return out
}

func until(t *testing.T, ok func() error) {
	t.Helper()
	exectest.Poll{Within: time.Minute, Every: 100 * time.Millisecond}.Until(t, "the condition holds", ok)
}

// write writes a file into a new directory, and returns its path.
func write(t *testing.T, name, text string) string {
	t.Helper()
	file := filepath.Join(t.TempDir(), name)
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return file
}
