//go:build idle

package sources

import (
	"os"
	"slices"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/dev/realproxy"
)

func TestFilesGiveAPassingMachineTrafficAtOnce(t *testing.T) {
	firstRequest(t, openFiles, 100*time.Millisecond)
}

func TestDockerGivesAPassingMachineTrafficAtOnce(t *testing.T) {
	firstRequest(t, openDocker, 100*time.Millisecond)
}

func TestNomadGivesAPassingMachineTrafficAtOnce(t *testing.T) {
	firstRequest(t, openNomad, 100*time.Millisecond)
}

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

// firstRequest measures the time from a passing check to the first request through Envoy, and fails
// the test if the median is over the limit. The machine itself takes both times.
func firstRequest(t *testing.T, open func(*world) system, limit time.Duration) {
	s := newScene(t, open, 3*time.Millisecond, realproxy.Envoy)
	s.add(2)
	s.served("two machines", 1, 2)
	var lags []time.Duration
	for round := range 5 {
		n := 1 + round%2 // in turns, so that no machine reaches its limit of writes
		s.tell(n, "/fail")
		s.served("a check fails", 3-n)
		s.tell(n, "/pass")
		s.served("it passes", 1, 2)
		lag, err := time.ParseDuration(s.tell(n, "/lag"))
		s.must(err)
		lags = append(lags, lag.Round(100*time.Microsecond))
	}
	slices.Sort(lags)
	t.Logf("from a passing check to the first request: %v", lags)
	if median := lags[len(lags)/2]; median > limit || lags[0] <= 0 {
		t.Errorf("the times are %v, want all above zero and the median under %v", lags, limit)
	}
}
