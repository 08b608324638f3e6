//go:build integration

package harness

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/testkit/need"
)

// AwaitOldWorkers waits until an nginx has only one worker. After a reload, the old worker accepts connections
// beside the new one for at least 100 ms. Call it after an answer from the new one.
func AwaitOldWorkers(t testing.TB, master int) {
	t.Helper()
	Await(t, "nginx has one worker", func() error {
		children, err := os.ReadFile(fmt.Sprintf("/proc/%d/task/%[1]d/children", master))
		if err != nil {
			need.Missing(t, "a kernel that lists a process's children: %v", err)
		}
		if workers := strings.Fields(string(children)); len(workers) != 1 {
			return fmt.Errorf("its workers are %v", workers)
		}
		return nil
	})
}
