//go:build integration

package fleetbench

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/dev/real"
	"github.com/firebreak-dev/firebreak/internal/lab/bench"
	"github.com/firebreak-dev/firebreak/internal/testkit/harness"
)

func TestNodesAndEdgesRunTheGivenProgram(t *testing.T) {
	t.Parallel()
	program, err := filepath.EvalSymlinks(harness.Build(t, "cmd/firebreak", "-X=main.commit=other"))
	if err != nil {
		t.Fatal(err)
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
