//go:build integration

package packaged

import "testing"

// shell runs commands in the repository's root, with args as $1 and so on.
func shell(t *testing.T, commands string, args ...string) {
	t.Helper()
	runScript(t, "bash", append([]string{"-euo", "pipefail", "-c", commands, "shell"}, args...)...)
}
