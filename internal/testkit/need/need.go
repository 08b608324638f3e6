//go:build integration

// Package need fails a test whose host lacks a program, a privilege or a feature, and says how to
// get it. The package has a build tag, so a test of make test cannot import it.
package need

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
)

// Missing fails the test, because the host lacks something. The text names that thing, and how to
// get it if there is a way.
func Missing(t testing.TB, format string, args ...any) {
	t.Helper()
	t.Fatal("missing: " + fmt.Sprintf(format, args...))
}

// Program returns the path of a program, or calls [Missing]. Besides PATH it searches /usr/sbin,
// which an ordinary user's PATH lacks on Debian.
func Program(t testing.TB, name string) string {
	t.Helper()
	for _, candidate := range []string{name, filepath.Join("/usr/sbin", name)} {
		if path, err := exec.LookPath(candidate); err == nil {
			return path
		}
	}
	Missing(t, "the program %s (run make deps)", name)
	return ""
}

// Root calls [Missing] unless the test runs as root. purpose completes "root, to …".
func Root(t testing.TB, purpose string) {
	t.Helper()
	if os.Geteuid() != 0 {
		Missing(t, "root, to %s", purpose)
	}
}

// Previous returns the path of a program of the previous release: firebreak, or the example proxy.
func Previous(t testing.TB, name string) string {
	t.Helper()
	module, err := exec.Command("go", "env", "GOMOD").Output()
	if err != nil {
		t.Fatalf("find the source of firebreak: %v", err)
	}
	path := filepath.Join(filepath.Dir(string(module)), ".tools", "previous", name)
	if _, err := os.Stat(path); err != nil {
		Missing(t, "the previous release (run make previous)")
	}
	return path
}
