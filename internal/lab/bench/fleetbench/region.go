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

// sizes are the regions that are measured: how many nodes, how many updates a second
// they get in all, and how many they should be able to take.
var sizes = []struct {
	nodes       int
	rate, least float64
}{{3, 400, 4000}, {16, 50, 500}, {30, 20, 200}}

// region measures regions alone.
func region(ctx context.Context, r *bench.Run) error {
	for _, s := range sizes {
		u, err := measureRegion(ctx, r, s.nodes, s.rate)
		if err != nil {
			return fmt.Errorf("%d nodes: %w", s.nodes, err)
		}
		name := fmt.Sprintf("%d nodes: ", s.nodes)
		r.Count(name+"CPU time for an update at each node", u.update, "ms", bench.AtMost(0.2))
		r.Count(name+"updates a second that fill the CPUs", u.ceiling, "", bench.AtLeast(s.least))
		if s.nodes == 16 {
			r.Count(name+"CPU of a node at rest", u.rest, "%", bench.AtMost(0.5))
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
		ours, err := measureRegion(ctx, r, s.nodes, s.rate)
		if err != nil {
			return err
		}
		other, err := startIncumbent(ctx, r, s.nodes)
		if err != nil {
			return err
		}
		theirs, err := other.measure(ctx, s.rate)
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

// measureRegion starts a region with the table that is written, and measures it.
func measureRegion(ctx context.Context, r *bench.Run, nodes int, rate float64) (u costs, err error) {
	schema, err := schemaDir(r)
	if err != nil {
		return u, err
	}
	f, err := open(ctx, r, real.Config{Spec: lab.Spec{Regions: []fleet.Region{"iad"}, Workers: nodes}, Schema: schema})
	if err != nil {
		return u, err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	if err := f.StartAll(ctx); err != nil {
		return u, err
	}
	c := newCluster(f.Plan().In("iad")...)
	c.pids = f.PIDs()
	if err := c.fill(ctx); err != nil {
		return u, err
	}
	return c.measure(ctx, rate)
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
	restFor = 4 * time.Second
	loadFor = 3 * time.Second
	fullFor = 2 * time.Second

	unbounded = 1e6 // updates a second, which no cluster can take
)

// measure takes the CPU time of all nodes at rest, at a rate, and while as many updates
// are made as they can take.
func (c *cluster) measure(ctx context.Context, rate float64) (u costs, err error) {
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
	beyondRest, err := perUpdate(rate, loadFor, idle)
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
