//go:build integration

package session

import (
	"context"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet"
)

// two is a session of two small regions under traffic.
func two(t *testing.T, script string) *session {
	t.Helper()
	s := small(t, filepath.Join(t.TempDir(), "dev"))
	s.Spec.Regions = []fleet.Region{"iad", "ams"}
	s.Rate, s.ExitAfter = 40, 4*time.Second
	if script != "" {
		s.Script = writeFile(t, script)
	}
	return s
}

// A verdict that cannot fail is worth nothing.
func TestTheCheckFailsIfAFaultTouchesAnotherRegion(t *testing.T) {
	t.Parallel()
	s := two(t, "0s kill node iad/iad-2\n")
	s.Rate, s.ExitAfter = 0, 0
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	done := launch(ctx, t, s)
	await(t, done, func() bool { return len(s.fleet.Down()) == 1 })
	if err := s.fleet.Kill(t.Context(), s.fleet.Plan().In("ams")[1]); err != nil {
		t.Fatal(err)
	}
	stop() // it heals, and checks
	err := <-done
	if err == nil || !strings.Contains(err.Error(), "fault kill node iad/iad-2: region ams was affected: 1 nodes exited") {
		t.Errorf("the check said %v", err)
	}
	if r := readReport(t, s.Report); r.OK || !slices.Contains(r.Faults[0].Touched, "ams") {
		t.Errorf("ok %v, %+v", r.OK, r.Faults)
	}
}

// await waits until ok holds, while a session runs.
func await(t *testing.T, done <-chan error, ok func() bool) {
	t.Helper()
	tick := time.NewTicker(10 * time.Millisecond)
	defer tick.Stop()
	for !ok() {
		select {
		case <-tick.C:
		case err := <-done:
			t.Fatalf("it ended by itself: %v", err)
		}
	}
}
