package fleetbench

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"time"

	"github.com/firebreak-dev/firebreak/internal/lab/bench"
	"github.com/firebreak-dev/firebreak/internal/lab/bench/load"
	"github.com/firebreak-dev/firebreak/internal/lab/real"
)

// nodeCost measures a node whose only peer writes. Beside it a bare node gets a packet for each
// update, so that both run on an equally busy machine.
func nodeCost(ctx context.Context, r *bench.Run) error {
	ctx, cancel := context.WithCancel(ctx)
	bare, socket, err := startBareNode(ctx, r)
	if err != nil {
		cancel()
		return fmt.Errorf("bare node: %w", err)
	}
	defer func() {
		cancel()
		_, _ = socket.Close(), bare.Wait() // it was killed
	}()
	return withRegion(ctx, r, 2, func(c *cluster) error {
		if err := pause(ctx, 2*time.Second); err != nil { // what comes after the start
			return err
		}
		for _, rate := range []float64{10, 100, 1000} {
			cfg := load.Config{Rate: rate, Duration: 3 * time.Second, Workers: 4}
			shares, err := cpuShares([]int{c.pids[1], c.pids[0], bare.Process.Pid}, func() error {
				report, err := load.Run(ctx, cfg, func(ctx context.Context, i uint64, _ time.Time) error {
					err := c.update(ctx, 0)
					_, unsent := fmt.Fprintf(socket, "%190d", i)
					return errors.Join(err, unsent)
				})
				if err != nil {
					return err
				}
				return report.First
			})
			if err = errors.Join(err, c.equal(ctx)); err != nil {
				return err
			}
			name := fmt.Sprintf("%.0f updates/s", rate)
			r.Count(name+" of a peer: CPU of a node", shares[0], "%", bench.AtMost(restTarget+rate*updateTarget/10))
			r.Note("%s: the node that writes them takes %.1f %% of a CPU, a bare node %.1f %%", name, shares[1], shares[2])
		}
		return nil
	})
}

// startBareNode starts a process for RunBareNode, which runs until ctx ends, and connects to it.
func startBareNode(ctx context.Context, r *bench.Run) (*exec.Cmd, net.Conn, error) {
	program, err := real.Build(ctx, "cmd/lab")
	if err != nil {
		return nil, nil, err
	}
	dir, err := r.MemoryDir(64 << 20)
	if err != nil {
		return nil, nil, err
	}
	cmd := exec.CommandContext(ctx, program, "barenode", filepath.Join(dir, "bare.db"))
	cmd.Stderr = os.Stderr
	out, err := cmd.StdoutPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		return nil, nil, err
	}
	var address string
	if _, err := fmt.Fscanln(out, &address); err != nil {
		return nil, nil, err
	}
	socket, err := net.Dial("udp", address)
	return cmd, socket, err
}

// cpuShares returns the percent of a CPU that each process takes while do runs.
func cpuShares(pids []int, do func() error) ([]float64, error) {
	before := make([]time.Duration, len(pids))
	for i, pid := range pids {
		var err error
		if before[i], err = bench.CPUTime(pid); err != nil {
			return nil, err
		}
	}
	begun := time.Now()
	if err := do(); err != nil {
		return nil, err
	}
	wall, shares := time.Since(begun), make([]float64, len(pids))
	for i, pid := range pids {
		after, err := bench.CPUTime(pid)
		if err != nil {
			return nil, err
		}
		shares[i] = 100 * (after - before[i]).Seconds() / wall.Seconds()
	}
	return shares, nil
}
