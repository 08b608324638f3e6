package onesqlite_test

import (
	"os"
	"os/exec"
	"strings"
	"testing"
)

func TestBuildWithoutACompilerForCSaysSo(t *testing.T) {
	cmd := exec.CommandContext(t.Context(), "go", "build", "../dbfile/native")
	cmd.Env = append(os.Environ(), "CGO_ENABLED=0")
	out, err := cmd.CombinedOutput()
	if err == nil || !strings.Contains(string(out), "a_C_compiler_is_needed") || strings.Count(string(out), "\n") > 2 {
		t.Errorf("%v: %s", err, out)
	}
}
