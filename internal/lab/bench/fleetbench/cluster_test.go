//go:build integration

package fleetbench

import (
	"context"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/dev/devfleet"
	"github.com/firebreak-dev/firebreak/internal/dev/real"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/lab/bench"
)

// A write that changes no row would look cheap, so it has to fail.
func TestUpdatesReachAllAgentsAndMissNoRow(t *testing.T) {
	b := bench.Bench{Run: func(ctx context.Context, r *bench.Run) error {
		schema, err := schemaDir(r)
		if err != nil {
			return err
		}
		f, err := real.Open(real.Config{Spec: devfleet.Spec{Regions: []fleet.Region{"iad"}, Workers: 2}, Schema: schema})
		if err != nil {
			return err
		}
		defer f.Close()
		if err := f.StartAll(ctx); err != nil {
			return err
		}
		c := newCluster(f.Plan().In("iad")...)
		if err := c.fill(ctx); err != nil {
			return err
		}
		if n, err := c.load(ctx, 1000, 2*time.Millisecond); err != nil || n < 2 {
			t.Errorf("%v updates, %v", n, err)
		}
		if err := c.write(ctx, 0, 1, "UPDATE items SET n = 0 WHERE id = -1"); err == nil {
			t.Error("an update of no row is no error")
		}
		return c.equal(ctx)
	}}
	if _, err := b.Measure(t.Context(), bench.Config{Memory: t.TempDir(), Disk: t.TempDir(), Say: t.Logf}); err != nil {
		t.Fatal(err)
	}
}
