//go:build integration

package fleetbench

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/lab/bench"
	"github.com/firebreak-dev/firebreak/internal/lab/need"
	"github.com/firebreak-dev/firebreak/internal/lab/proxy"
	"github.com/firebreak-dev/firebreak/internal/lab/real"
)

func TestNodesAndEdgesRunThePreviousReleaseIfItIsTheProgram(t *testing.T) {
	if testing.Short() {
		t.Skip("starts processes")
	}
	t.Parallel()
	program, err := filepath.EvalSymlinks(filepath.Join(proxy.Tools(), "previous", "firebreak"))
	if err != nil {
		need.Missing(t, "the previous release is not built: run make previous")
	}
	b := bench.Bench{Run: func(ctx context.Context, r *bench.Run) error {
		f, err := start(ctx, r, real.Config{Spec: oneRegion(1)})
		if err != nil {
			return err
		}
		host, err := startEdge(ctx, f, "template")
		if err != nil {
			return err
		}
		defer host.Close()
		for _, pid := range append(f.PIDs(), host.EdgePID()) {
			if got, err := os.Readlink(fmt.Sprintf("/proc/%d/exe", pid)); got != program {
				t.Errorf("process %d runs %q, want %s: %v", pid, got, program, err)
			}
		}
		return nil
	}}
	if _, err := b.Measure(t.Context(), bench.Config{Memory: t.TempDir(), Program: program, Say: t.Logf}); err != nil {
		t.Fatal(err)
	}
}
