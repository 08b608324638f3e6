//go:build integration

package run_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/testkit/need"
)

func TestSystemdAcceptsTheUnits(t *testing.T) {
	analyze := need.Program(t, "systemd-analyze")
	binary, err := os.Executable() // any existing program
	if err != nil {
		t.Fatal(err)
	}
	units, _ := filepath.Glob(filepath.Join(deploy, "systemd", "*.service"))
	if len(units) == 0 {
		t.Fatal("found no unit")
	}
	for _, unit := range units {
		name := filepath.Base(unit)
		data, err := os.ReadFile(unit)
		if err != nil {
			t.Fatal(err)
		}
		file := filepath.Join(t.TempDir(), name)
		programs := strings.NewReplacer("/usr/bin/firebreak", binary, "/usr/lib/firebreak/raise-buffers", binary, "/usr/lib/firebreak/firewall", binary)
		if err := os.WriteFile(file, []byte(programs.Replace(string(data))), 0o600); err != nil {
			t.Fatal(err)
		}
		if out, err := exec.CommandContext(t.Context(), analyze, "verify", "--man=no", file).CombinedOutput(); err != nil || len(out) > 0 {
			t.Errorf("%s: %v\n%s", name, err, out)
		}
	}
}
