package packaged

import (
	"os"
	"os/exec"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/lab/need"
	"github.com/firebreak-dev/firebreak/internal/lab/podmantest"
)

func TestTheNodeExampleFindsAMachine(t *testing.T) {
	requirePackages(t)
	need.Program(t, "node")
	need.Program(t, "npm")
	runScript(t, "deploy/examples/node/run")
}

func TestTheDebRunsAFleet(t *testing.T) {
	requirePackages(t)
	need.Root(t, "install the deb")
	need.Program(t, "dpkg")
	need.Program(t, "nginx")
	runScript(t, "deploy/package/test")
}

func TestTheImageRunsAFleet(t *testing.T) {
	requirePackages(t)
	podmantest.Require(t)
	runScript(t, "deploy/package/test-image", ".tools/versitygw")
}

func requirePackages(t *testing.T) {
	t.Helper()
	if os.Getenv("PACKAGED") == "" {
		t.Skip("uses the built packages: run make package-test")
	}
}

// runScript runs a script in the repository's root.
func runScript(t *testing.T, script string, args ...string) {
	t.Helper()
	cmd := exec.Command(script, args...)
	cmd.Dir = "../../../.."
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Errorf("%s: %v\n%s", script, err, out)
	}
}
