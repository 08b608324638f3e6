//go:build integration

package sources

import (
	"context"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"sync"
	"syscall"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/testkit/testapp"
)

// insideVariable is set in the namespaces. Its value is a directory that is removed afterwards.
const insideVariable = "FIREBREAK_TEST_SOURCES"

// noNamespace says why the tests do not run in namespaces, or is nil.
var noNamespace error

// TestMain runs the tests in new namespaces. Their network has only loopback, and the kernel ends
// all their processes and mounts when the tests end.
func TestMain(m *testing.M) {
	flag.Parse()
	if os.Getenv(insideVariable) != "" {
		os.Exit(m.Run())
	}
	if out, err := inNamespaces("true").CombinedOutput(); err != nil {
		noNamespace = fmt.Errorf("%w: %s", err, out)
		os.Exit(m.Run())
	}
	dir, err := os.MkdirTemp("", "sources-")
	if err != nil {
		panic(err)
	}
	runtime.LockOSThread() // Pdeathsig fires when the thread ends
	cmd := inNamespaces(append([]string{os.Args[0], "-test.parallel=8"}, os.Args[1:]...)...)
	cmd.Env, cmd.Stdout, cmd.Stderr = append(os.Environ(), insideVariable+"="+dir), os.Stdout, os.Stderr
	_ = cmd.Run() // the exit code says it
	os.RemoveAll(dir)
	os.Exit(cmd.ProcessState.ExitCode())
}

// inNamespaces returns a command that runs in new namespaces, with an empty /run. The shell stays
// as process 1, and reaps orphans.
func inNamespaces(command ...string) *exec.Cmd {
	args := []string{"--net", "--mount", "--pid", "--fork", "--kill-child", "--mount-proc",
		"sh", "-c", `ip link set lo up && mount -t tmpfs tmpfs /run && "$@"; exit $?`, "sh"}
	cmd := exec.Command("unshare", append(args, command...)...)
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	return cmd
}

var buildMachine = sync.OnceValues(func() (string, error) {
	return testapp.Build(context.Background(), os.Getenv(insideVariable))
})
