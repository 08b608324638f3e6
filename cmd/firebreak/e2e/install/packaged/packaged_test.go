//go:build integration

package packaged

import (
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/testkit/external/podmantest"
	"github.com/firebreak-dev/firebreak/internal/testkit/need"
)

const repository = "../../../../.."

func TestTheNodeExampleFindsAMachine(t *testing.T) {
	need.Program(t, "node")
	need.Program(t, "npm")
	runScript(t, "deploy/examples/node/run")
}

func TestTheRPMVerifiesAndTheDebRunsAFleet(t *testing.T) {
	need.Root(t, "install the deb")
	need.Program(t, "dpkg")
	need.Program(t, "rpm")
	need.Program(t, "nginx")
	runScript(t, "deploy/package/test")
}

func TestTheImageRunsAFleet(t *testing.T) {
	podmantest.Require(t)
	runScript(t, "deploy/package/test-image", ".tools/versitygw")
}

func TestTheProgramRunsAFleetInAnEmptyRootDirectory(t *testing.T) {
	need.Root(t, "change the root directory")
	tarball := built(t, "dist/*.tar.gz")
	runScript(t, "deploy/package/test-static", tarball, tarball)
}

// built returns the absolute path of the one file that matches a pattern below the repository's root.
func built(t *testing.T, pattern string) string {
	t.Helper()
	paths, _ := filepath.Glob(filepath.Join(repository, pattern))
	if len(paths) != 1 {
		t.Fatalf("%s matches %q, want one file", pattern, paths)
	}
	path, err := filepath.Abs(paths[0])
	if err != nil {
		t.Fatal(err)
	}
	return path
}

// runScript runs a script in the repository's root.
func runScript(t *testing.T, script string, args ...string) {
	t.Helper()
	cmd := exec.Command(script, args...)
	cmd.Dir = repository
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%s: %v\n%s", script, err, out)
	}
}

// shell runs commands in the repository's root, with args as $1 and so on.
func shell(t *testing.T, commands string, args ...string) {
	t.Helper()
	runScript(t, "bash", append([]string{"-euo", "pipefail", "-c", commands, "shell"}, args...)...)
}
