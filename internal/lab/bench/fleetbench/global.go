package fleetbench

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/lab"
	"github.com/firebreak-dev/firebreak/internal/lab/bench"
	"github.com/firebreak-dev/firebreak/internal/lab/bench/enginebench"
	"github.com/firebreak-dev/firebreak/internal/lab/real"
	globalv1 "github.com/firebreak-dev/firebreak/proto/firebreak/global/v1"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

// mostAtOnce is how many machines a node takes in one call.
const mostAtOnce = 1000

func global(ctx context.Context, r *bench.Run) error {
	small, err := stored(ctx, r, 5, 1000, 2)
	if err != nil {
		return err
	}
	machines, err := stored(ctx, r, 5, 1000, 20)
	if err != nil {
		return err
	}
	both, err := stored(ctx, r, 10, 2000, 2)
	if err != nil {
		return err
	}
	r.Count("bytes with 10 × the machines", machines/small, "×", bench.AtMost(1.05))
	r.Count("bytes with 2 × the regions and 2 × the apps of each", both/small, "×", bench.AtMost(4.2))
	return nil
}

// stored returns the bytes that a global node stores for regions with some apps, each
// of which has some machines there.
func stored(ctx context.Context, r *bench.Run, regions, apps, machines int) (float64, error) {
	spec := lab.Spec{Workers: 1, Globals: 1, Routers: 1}
	for i := range regions {
		spec.Regions = append(spec.Regions, fleet.Region(fmt.Sprintf("r%02d", i)))
	}
	f, err := start(ctx, r, real.Config{Spec: spec})
	if err != nil {
		return 0, err
	}
	node := f.Plan().Of(lab.Global)[0]
	err = reportApps(ctx, f, node, apps, machines)
	if err = errors.Join(err, f.Close()); err != nil {
		return 0, fmt.Errorf("%d regions, %d apps, %d machines: %w", regions, apps, machines, err)
	}
	return allBytes(f.DB(node))
}

// reportApps publishes the machines, and waits until the global node has every app of
// every region.
func reportApps(ctx context.Context, f processes, node lab.Node, apps, machines int) error {
	for _, n := range f.Plan().Of(lab.Region) {
		for i := range machines {
			var batch []*regionv1.Machine
			for app := range apps {
				m := machineOf(appName(app), fmt.Sprintf("m%d-%d", app, i), int64(i*apps+app))
				batch = append(batch, m)
			}
			for some := range slices.Chunk(batch, mostAtOnce) {
				if err := publish(ctx, f.Daemon(n), some...); err != nil {
					return err
				}
			}
		}
	}
	return await(ctx, "the apps at the global node", func() error {
		answer, err := f.Global(node).ListRegions(ctx, &globalv1.ListRegionsRequest{})
		if err != nil {
			return err
		}
		for _, x := range answer.GetRegions() {
			if int(x.GetApps()) != apps {
				return fmt.Errorf("it has %d apps of region %s", x.GetApps(), x.GetRegion())
			}
		}
		return nil
	})
}

func appName(i int) string { return fmt.Sprintf("app-%04d", i) }

// allBytes adds up what the databases in a directory store.
func allBytes(dir string) (total float64, err error) {
	files, err := filepath.Glob(filepath.Join(dir, "*.db"))
	if err == nil && len(files) == 0 {
		err = fmt.Errorf("no database in %s", dir)
	}
	for _, path := range files {
		size, failed := enginebench.StoredBytes(path)
		total, err = total+size, errors.Join(err, failed)
	}
	return total, err
}
