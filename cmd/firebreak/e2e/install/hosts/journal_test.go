//go:build integration

package hosts

import (
	"fmt"
	"strconv"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/testkit/external/hosttest"
)

// hookLog returns what a hook has logged in this boot (0) or the one before (-1).
func hookLog(t *testing.T, h *hosttest.Host, hook string, boot int) string {
	return run(t, h, "journalctl --quiet --output cat --identifier firebreak --unit firebreak-"+hook+" --boot "+strconv.Itoa(boot))
}

// since returns the time from the start of the boot hook to a timestamp of a unit.
func since(t *testing.T, h *hosttest.Host, unit, timestamp string) time.Duration {
	return (timestampOf(t, h, unit, timestamp) - timestampOf(t, h, "firebreak-boot", "InactiveExit")).Round(time.Millisecond)
}

// timestampOf returns a monotonic timestamp of a unit.
func timestampOf(t *testing.T, h *hosttest.Host, unit, timestamp string) time.Duration {
	d, err := time.ParseDuration(run(t, h, "systemctl show --value -p "+timestamp+"TimestampMonotonic "+unit) + "us")
	must(t, err)
	return d
}

// logHooks logs what the hooks have done at the last shutdown and in this boot.
func (w *world) logHooks(h *hosttest.Host) {
	w.t.Logf("%s: shutdown hook: %q; boot hook, in %v: %q", h.Name,
		hookLog(w.t, h, "shutdown", -1), since(w.t, h, "firebreak-boot", "StateChange"), hookLog(w.t, h, "boot", 0))
}

// logJournals logs what the fleet's processes have logged since a time.
func (w *world) logJournals(since time.Time) {
	for _, h := range w.hosts() {
		out, err := h.Run(w.t.Context(), fmt.Sprintf("journalctl -q -o short-precise -n 150 -u 'firebreak-*' --since @%d", since.Unix()))
		if err != nil {
			out = err.Error()
		}
		w.t.Logf("the journal of %s:\n%s", h.Name, out)
	}
}
