package fleetbench

import (
	"context"
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"runtime"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/lab"
	"github.com/firebreak-dev/firebreak/internal/lab/bench"
	"github.com/firebreak-dev/firebreak/internal/lab/real"
)

// sizes are the regions that are measured: how many nodes, and how many updates a second they
// should be able to take.
var sizes = []struct {
	nodes int
	least float64
}{{3, 4000}, {16, 500}, {30, 250}}

// regionRate is how many updates a second a region gets. It is the same at every size, since an
// update costs less the sooner it follows another.
const regionRate = 50

// These are the targets for a node's CPU.
const (
	updateTarget = 0.2 // ms of CPU time for an update
	restTarget   = 0.5 // % of a CPU
)

// region measures regions alone.
func region(ctx context.Context, r *bench.Run) error {
	var smallest costs
	for i, s := range sizes {
		u, err := measureRegion(ctx, r, s.nodes)
		if err != nil {
			return fmt.Errorf("%d nodes: %w", s.nodes, err)
		}
		name := fmt.Sprintf("%d nodes: ", s.nodes)
		r.Count(name+"CPU time for an update at each node", u.update, "ms", bench.AtMost(updateTarget))
		r.Count(name+"updates a second that fill the CPUs", u.ceiling, "", bench.AtLeast(s.least))
		if i == 0 {
			smallest = u
		} else {
			r.Count(fmt.Sprintf("%sCPU time for an update at each node, beside %d nodes", name, sizes[0].nodes), u.update/smallest.update, "×", bench.AtMost(1))
		}
		if s.nodes == 16 {
			r.Count(name+"CPU of a node at rest", u.rest, "%", bench.AtMost(restTarget))
		}
	}
	return nil
}

// incumbent measures regions beside clusters of Corrosion, one after the other.
func incumbent(ctx context.Context, r *bench.Run) error {
	if r.Incumbent == "" {
		r.Say("  not measured: -incumbent names no program")
		return nil
	}
	for _, s := range sizes {
		ours, err := measureRegion(ctx, r, s.nodes)
		if err != nil {
			return err
		}
		other, err := startIncumbent(ctx, r, s.nodes)
		if err != nil {
			return err
		}
		theirs, err := other.measure(ctx)
		other.stop()
		if err != nil {
			return fmt.Errorf("incumbent: %w", err)
		}
		name := fmt.Sprintf("%d nodes: ", s.nodes)
		r.Count(name+"its CPU time for an update at each node, beside ours", theirs.update/ours.update, "×", bench.AtLeast(10))
		r.Count(name+"our updates a second that fill the CPUs, beside its", ours.ceiling/theirs.ceiling, "×", bench.AtLeast(10))
		r.Count(name+"our CPU at rest beside its", ours.rest/theirs.rest, "×", bench.AtMost(0.5))
	}
	return nil
}

// measureRegion starts a region, and measures it.
func measureRegion(ctx context.Context, r *bench.Run, nodes int) (u costs, err error) {
	err = withRegion(ctx, r, nodes, func(c *cluster) (err error) {
		u, err = c.measure(ctx)
		return err
	})
	return u, err
}

// withRegion calls fn while a region runs whose nodes have their rows of the table items.
func withRegion(ctx context.Context, r *bench.Run, nodes int, fn func(*cluster) error) (err error) {
	schema, err := schemaDir(r)
	if err != nil {
		return err
	}
	f, err := start(ctx, r, real.Config{Spec: lab.Spec{Regions: []fleet.Region{"iad"}, Workers: nodes}, Schema: schema})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	c := newCluster(f.Plan().In("iad")...)
	c.pids, c.database = f.PIDs(), f.DB(f.Plan().Nodes[0])
	if err := c.fill(ctx); err != nil {
		return err
	}
	return fn(c)
}

// schemaDir returns a directory with the schema of the table items.
func schemaDir(r *bench.Run) (string, error) {
	dir, err := r.MemoryDir(1 << 20)
	if err != nil {
		return "", err
	}
	const items = `CREATE TABLE items (worker TEXT NOT NULL, id INTEGER NOT NULL, n INTEGER NOT NULL DEFAULT 0, doc TEXT NOT NULL DEFAULT '', PRIMARY KEY (worker, id));`
	return dir, os.WriteFile(filepath.Join(dir, "items.sql"), []byte("-- firebreak: owned by worker\n"+items+"\n"), 0o600)
}

// costs are what the nodes of a cluster need.
type costs struct {
	update  float64 // ms of CPU time at each node, beyond that at rest
	ceiling float64 // updates a second for which the CPUs of this machine suffice
	rest    float64 // % of a CPU for each node
}

const (
	tries   = 3 // of each measurement
	restFor = 3 * time.Second
	loadFor = 2 * time.Second
	fullFor = 2 * time.Second

	unbounded = 1e6 // updates a second, which no cluster can take
)

// measure takes the CPU time of all nodes at rest, at regionRate, and while as many updates
// are made as they can take.
func (c *cluster) measure(ctx context.Context) (u costs, err error) {
	if err := pause(ctx, 2*time.Second); err != nil { // what comes after the start
		return u, err
	}
	nodes := float64(len(c.agents))
	idle, err := least(func() (float64, error) { // CPUs
		used, wall, err := c.cpu(func() error { return pause(ctx, restFor) })
		return used / wall, err
	})
	if err != nil {
		return u, err
	}
	u.rest = 100 * idle / nodes
	perUpdate := func(rate float64, d time.Duration, idle float64) (float64, error) { // seconds of CPU time at all nodes
		return least(func() (float64, error) {
			made := 0.0
			used, wall, err := c.cpu(func() (err error) { made, err = c.load(ctx, rate, d); return err })
			return (used - idle*wall) / made, err
		})
	}
	beyondRest, err := perUpdate(regionRate, loadFor, idle)
	if err != nil {
		return u, err
	}
	full, err := perUpdate(unbounded, fullFor, 0)
	u.update, u.ceiling = 1000*beyondRest/nodes, float64(runtime.NumCPU())/full
	return u, err
}

// least measures a few times, and returns the lowest value: other programs on the same
// CPUs can only add to it.
func least(measure func() (float64, error)) (float64, error) {
	lowest := math.Inf(1)
	for range tries {
		v, err := measure()
		if err != nil {
			return 0, err
		}
		lowest = min(lowest, v)
	}
	return lowest, nil
}

// cpu returns the seconds of CPU time that all nodes use while do runs, and how many
// seconds do takes.
func (c *cluster) cpu(do func() error) (used, wall float64, err error) {
	before, err := bench.CPUTime(c.pids...)
	if err != nil {
		return 0, 0, err
	}
	begun := time.Now()
	if err := do(); err != nil {
		return 0, 0, err
	}
	wall = time.Since(begun).Seconds()
	after, err := bench.CPUTime(c.pids...)
	return (after - before).Seconds(), wall, err
}
