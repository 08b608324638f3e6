//go:build idle

package sources

import (
	"os"
	"testing"
	"time"
)

func TestConsulGivesAPassingMachineTrafficAtOnce(t *testing.T) {
	firstRequest(t, openConsulInMemory, 100*time.Millisecond)
}

// openConsulInMemory keeps Consul's data on a tmpfs. Consul reports a passing check only after an
// fsync, so on a disk the test would measure the writes of other programs.
func openConsulInMemory(w *world) system {
	data := w.path("consul")
	w.must(os.Mkdir(data, 0o700))
	w.run("mount", "-t", "tmpfs", "tmpfs", data) // it ends with the namespace
	return openConsul(w)
}
