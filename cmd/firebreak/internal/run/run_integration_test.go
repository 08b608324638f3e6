//go:build integration

package run_test

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/firebreak-dev/firebreak/internal/testkit/need"
)

// The error names the directory, and says that it is read-only. Exit code 1.
func TestReadOnlyFileSystemIsNamed(t *testing.T) {
	h := newHost(t)
	mount := filepath.Join(h.dir, "mount")
	if err := os.Mkdir(mount, 0o755); err != nil {
		t.Fatal(err)
	}
	if err := unix.Mount("tmpfs", mount, "tmpfs", unix.MS_RDONLY, ""); errors.Is(err, unix.EPERM) {
		need.Missing(t, "the privilege to mount")
	} else if err != nil {
		t.Fatal(err)
	}
	defer func() {
		if err := unix.Unmount(mount, 0); err != nil {
			t.Errorf("unmount: %v", err)
		}
	}()
	for _, data := range []string{mount, filepath.Join(mount, "below")} {
		code, l := play(t.Context(), "--role", "router", "-c", h.router(routerID, data, "127.0.0.1:0"))
		if code != 1 || !strings.Contains(l.String(), "read-only file system") || !strings.Contains(l.String(), data) {
			t.Errorf("%s: exit %d\n%v", data, code, l)
		}
	}
}
