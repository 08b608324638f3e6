//go:build integration

package podmantest

import (
	_ "embed"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/testkit/need"
)

//go:embed engine
var engine string

// started gives each Podman a bridge of its own, so that several can share a network namespace.
var started atomic.Int32

// engineCommand returns the command that runs the script engine in a control group.
func engineCommand(cgroup, socket string) []string {
	return []string{
		"sh", "-ec", `echo $$ > "$0/cgroup.procs"; exec "$@"`, cgroup,
		"unshare", "--mount", "--pid", "--fork", "--mount-proc", "--cgroup",
		"bash", "-c", engine, "engine", socket, fmt.Sprint(uint8(started.Add(1))),
	}
}

// Script returns commands for bash that start Podman, and wait for its socket, which must not be in
// /run. They are for a host of the tests of guides: it has mount and network namespaces of its own,
// and its processes end with the test.
func Script(t testing.TB, socket string) string {
	t.Helper()
	Require(t)
	var command string
	for _, arg := range engineCommand("/sys/fs/cgroup/"+filepath.Base(newCgroup(t)), socket) {
		command += " '" + strings.ReplaceAll(arg, "'", `'\''`) + "'"
	}
	return fmt.Sprintf(`mount -t cgroup2 cgroup2 /sys/fs/cgroup
(set +x; { echo start; sleep infinity; } |%s > /dev/null) &
until [ -S %s ]; do sleep 0.1; done
`, command, socket)
}

// newCgroup makes a control group for Podman and its containers, and removes it after the test.
func newCgroup(t testing.TB) string {
	t.Helper()
	root := "/sys/fs/cgroup"
	if _, err := os.Stat(root + "/cgroup.controllers"); err != nil {
		root += "/unified" // where version 2 is on a host that has both versions
	}
	dir, err := os.MkdirTemp(root, "podmantest")
	if err != nil {
		need.Missing(t, "a control group for Podman: %v", err)
	}
	t.Cleanup(func() {
		var groups []string
		_ = filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
			if err == nil && entry.IsDir() {
				groups = append(groups, path)
			}
			return nil
		})
		for _, group := range slices.Backward(groups) {
			if err := os.Remove(group); err != nil {
				t.Errorf("a container has outlived the test: %v", err)
			}
		}
	})
	return dir
}
