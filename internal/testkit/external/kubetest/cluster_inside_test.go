//go:build integration

package kubetest

import (
	"fmt"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/testkit/exectest"
)

// isolated returns the namespaces of a cluster, without Kubernetes.
func isolated(t *testing.T) *Cluster {
	Need(t, API)
	c := &Cluster{}
	t.Cleanup(c.Close)
	for _, step := range []func() error{c.isolate, c.plugNode} {
		if err := step(); err != nil {
			t.Fatal(err)
		}
	}
	return c
}

func TestClustersShareNoNamespaceWithEachOtherOrTheMachine(t *testing.T) {
	seen := map[string]bool{}
	for _, pid := range []int{os.Getpid(), isolated(t).pid, isolated(t).pid} {
		for _, kind := range []string{"user", "pid", "mnt", "net", "ipc", "uts", "cgroup"} {
			namespace, err := os.Readlink(fmt.Sprintf("/proc/%d/ns/%s", pid, kind))
			if err != nil || seen[namespace] {
				t.Errorf("process %d has no %s namespace of its own: %q, %v", pid, kind, namespace, err)
			}
			seen[namespace] = true
		}
	}
}

func TestAClusterEndsWithAKilledTest(t *testing.T) {
	const victim = "KUBETEST_VICTIM"
	if os.Getenv(victim) != "" {
		c := isolated(t)
		if err := c.step(t.Context(), "start", "sleep", "600"); err != nil {
			t.Fatal(err)
		}
		fmt.Println(c.Path("/run/lab/sleep.pid"))
		t.Fatal(syscall.Kill(os.Getpid(), syscall.SIGKILL))
	}
	Need(t, API)
	test := exec.Command(os.Args[0], "-test.run", t.Name())
	test.Env = append(os.Environ(), victim+"=1")
	result := exectest.Run(t, test)
	if result.Code != -1 {
		t.Fatal(result)
	}
	exectest.Poll{Within: time.Minute, Every: 10 * time.Millisecond}.Until(t, "the cluster is gone", func() error {
		if _, err := os.Stat(strings.TrimSpace(result.Out)); err == nil {
			return fmt.Errorf("its process 1 still has the file %s", result.Out)
		}
		return nil
	})
}
