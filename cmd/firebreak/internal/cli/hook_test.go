package cli_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/cmd/firebreak/internal/cli"
)

func TestAHookWithoutItsFileLogsOneLineAndSucceeds(t *testing.T) {
	dir := t.TempDir()
	invalid := filepath.Join(dir, "worker.toml")
	if err := os.WriteFile(invalid, []byte("sock = 1\nadmin = 'x'\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, hook := range []string{"boot", "shutdown"} {
		for _, file := range []string{invalid, filepath.Join(dir, "missing.toml")} {
			var out strings.Builder
			code := cli.Main(t.Context(), cli.Config{Args: []string{"hook", hook, "-c", file}, Out: &out, Err: &out})
			if log := out.String(); code != 0 || strings.Count(log, "\n") != 1 || !strings.Contains(log, file) {
				t.Errorf("hook %s -c %s exits with %d, and logs:\n%s", hook, file, code, log)
			}
		}
	}
}
