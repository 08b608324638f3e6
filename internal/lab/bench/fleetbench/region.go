package fleetbench

import (
	"context"
	"fmt"
	"runtime"
	"time"

	"github.com/firebreak-dev/firebreak/internal/lab/bench"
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

// region measures regions of each size. If Corrosion's program is given, a cluster of it follows
// each region.
func region(ctx context.Context, r *bench.Run) error {
	var smallest costs
	for i, s := range sizes {
		name := fmt.Sprintf("%d nodes: ", s.nodes)
		ours, err := measure(ctx, r, startRegion, s.nodes)
		if err != nil {
			return fmt.Errorf("%s%w", name, err)
		}
		const each = "CPU time per update at each node"
		r.Count(name+each, ours.update, "ms", bench.AtMost(updateTarget))
		r.Count(name+"updates a second that saturate the CPUs", ours.ceiling, "", bench.AtLeast(s.least))
		if i == 0 {
			smallest = ours
		} else {
			beside := fmt.Sprintf(" vs. %d nodes", sizes[0].nodes)
			r.Count(name+each+beside, ours.update/smallest.update, "×", bench.AtMost(1))
		}
		if s.nodes == 16 {
			r.Count(name+"CPU of a node at rest", ours.rest, "%", bench.AtMost(restTarget))
		}
		if r.Incumbent == "" {
			continue
		}
		theirs, err := measure(ctx, r, startIncumbent, s.nodes)
		if err != nil {
			return fmt.Errorf("%sCorrosion: %w", name, err)
		}
		r.Count(name+"Corrosion's "+each+" vs. ours", theirs.update/ours.update, "×", bench.AtLeast(10))
		r.Count(name+"our updates a second vs. Corrosion's", ours.ceiling/theirs.ceiling, "×", bench.AtLeast(10))
		r.Count(name+"our CPU at rest vs. Corrosion's", ours.rest/theirs.rest, "×", bench.AtMost(0.5))
	}
	return nil
}

// costs are what the nodes of a cluster need.
type costs struct {
	update  float64 // ms of CPU time at each node, beyond that at rest
	ceiling float64 // updates a second for which the CPUs of this machine suffice
	rest    float64 // % of a CPU for each node
}

const (
	restFor = 9 * time.Second
	loadFor = 6 * time.Second // at each rate

	unbounded = 1e6 // updates a second, which no cluster can take
)

// measure starts a cluster. It takes the CPU time of all nodes at rest, at regionRate, and while
// as many updates are made as they can take.
func measure(ctx context.Context, r *bench.Run, start starter, size int) (u costs, err error) {
	defer r.Release()
	c, err := start(ctx, r, size)
	if err != nil {
		return u, err
	}
	if err := pause(ctx, 2*time.Second); err != nil { // what comes after the start
		return u, err
	}
	nodes := float64(len(c.agents))
	used, wall, err := c.cpu(func() error { return pause(ctx, restFor) })
	if err != nil {
		return u, err
	}
	idle := used / wall // CPUs
	u.rest = 100 * idle / nodes
	// perUpdate returns seconds of CPU time at all nodes.
	perUpdate := func(rate, idle float64) (float64, error) {
		made := 0.0
		used, wall, err := c.cpu(func() (err error) { made, err = c.load(ctx, rate, loadFor); return err })
		return (used - idle*wall) / made, err
	}
	beyondRest, err := perUpdate(regionRate, idle)
	if err != nil {
		return u, err
	}
	full, err := perUpdate(unbounded, 0)
	u.update, u.ceiling = 1000*beyondRest/nodes, float64(runtime.NumCPU())/full
	return u, err
}

// cpu returns the seconds of CPU time that all nodes use while do runs, and how many
// seconds do takes.
func (c *cluster) cpu(do func() error) (used, wall float64, err error) {
	each, wall, err := cpuDuring(c.pids, do)
	for _, seconds := range each {
		used += seconds
	}
	return used, wall, err
}
