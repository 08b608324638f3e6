package cli_test

import (
	"errors"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"golang.org/x/sys/unix"
)

func TestContextsThatCannotBeReadAreNotReplaced(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "firebreak")
	t.Setenv("XDG_CONFIG_HOME", filepath.Dir(dir))
	if err := errors.Join(os.Mkdir(dir, 0o700), os.WriteFile(filepath.Join(dir, "contexts.toml"), []byte("current = \"prod\"\n"), 0)); err != nil {
		t.Fatal(err)
	}
	actAsNobody(t)
	for _, command := range []string{"context use dev", "context use prod", "status --context prod"} {
		if got := run(t, "", words(command)...); got.code != 2 || !strings.Contains(got.err, "belongs to another user") {
			t.Errorf("%s: %v", command, got)
		}
	}
}

// actAsNobody takes root's right to read every file from the test's goroutine. For other users it
// changes nothing.
func actAsNobody(t *testing.T) {
	const nobody = 65534
	runtime.LockOSThread()    // never unlocked, so the thread ends with the test
	_ = unix.Setfsuid(nobody) // the system call reports no errors
	t.Cleanup(func() { _ = unix.Setfsuid(os.Geteuid()) })
}
