package fleetbench

import (
	"context"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/lab/bench"
)

// The large benches fail unless every pair and every change arrives. Their verdicts are not checked.
func TestLargeBenchesRunAtASmallSize(t *testing.T) {
	for name, run := range map[string]func(context.Context, *bench.Run) error{
		"directory": func(ctx context.Context, r *bench.Run) error {
			return directory(ctx, r, directorySize{regions: 2, apps: 600, steady: time.Second / 2})
		},
		"crowd": func(ctx context.Context, r *bench.Run) error {
			return manyProxies(ctx, r, crowdSize{proxies: 20, duration: time.Second / 2})
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			result, err := bench.Bench{Run: run}.Measure(t.Context(), bench.Config{Memory: t.TempDir(), Disk: t.TempDir(), Say: t.Logf})
			if err != nil || len(result.Figures) == 0 {
				t.Fatalf("%d figures: %v", len(result.Figures), err)
			}
		})
	}
}
