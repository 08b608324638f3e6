// Package need reports that a test lacks a program, a privilege or a feature of the host. Such a
// test is skipped, unless the variable NEED_ALL is set: then it fails. CI sets the variable, so a
// run that passes there has run every test.
package need

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
)

// The reason of a skipped test begins with one of these. The command cmd/lab/skipped reads them.
const (
	MissingPrefix = "missing: "
	RequestPrefix = "on request: "
)

// All reports whether every test must run.
func All() bool { return os.Getenv("NEED_ALL") != "" }

// Missing ends the test, because the host lacks something. The text names that thing, and how to
// get it if there is a way.
func Missing(t testing.TB, format string, args ...any) {
	t.Helper()
	reason := MissingPrefix + fmt.Sprintf(format, args...)
	if All() {
		t.Fatal(reason)
	}
	t.Skip(reason)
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

// Request skips a test that is no part of make test, such as a measurement. how says how to run it.
// Every other test that never runs fails CI.
func Request(t testing.TB, how string) {
	t.Helper()
	t.Skip(RequestPrefix + how)
}
