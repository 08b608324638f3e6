//go:build integration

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
		"formation": func(ctx context.Context, r *bench.Run) error {
			return formation(ctx, r, formationSize{nodes: 3, rest: time.Second / 2, paused: time.Second / 2})
		},
		"peers": func(ctx context.Context, r *bench.Run) error {
			return fakePeers(ctx, r, peersSize{peers: 5, rest: time.Second / 2})
		},
		"realpeers": func(ctx context.Context, r *bench.Run) error {
			return realPeers(ctx, r, peersSize{peers: 2, rest: time.Second / 2})
		},
		"machines": func(ctx context.Context, r *bench.Run) error {
			return ceiling(ctx, r, ceilingSize{regions: 1, nodes: 3, machines: 100, apps: 7, rest: time.Second / 2, cpu: &loadGoals{}})
		},
		"directory": func(ctx context.Context, r *bench.Run) error {
			return directory(ctx, r, directorySize{regions: 2, regionsOfApp: 4, apps: 600, steady: time.Second / 2})
		},
		"watched": func(ctx context.Context, r *bench.Run) error {
			return watched(ctx, r, directorySize{regions: 2, regionsOfApp: 2, apps: 600, steady: time.Second / 10})
		},
		"unrouted": func(ctx context.Context, r *bench.Run) error {
			return unrouted(ctx, r, unroutedSize{routed: 20, unrouted: 100, duration: time.Second / 2})
		},
		"dns": func(ctx context.Context, r *bench.Run) error {
			return dnsCost(ctx, r, dnsSize{apps: []int{100}, duration: time.Second / 10})
		},
		"bulk": func(ctx context.Context, r *bench.Run) error {
			return bulk(ctx, r, bulkSize{machines: 600, apps: 20, runs: 1, spread: time.Second / 10}, startLibrary)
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
