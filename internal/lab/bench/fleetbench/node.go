package fleetbench

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"time"

	"github.com/firebreak-dev/firebreak/internal/dev/load/openloop"
	"github.com/firebreak-dev/firebreak/internal/lab/bench"
	"github.com/firebreak-dev/firebreak/internal/lab/gobuild"
	"github.com/firebreak-dev/firebreak/internal/lab/plainsqlite"
)

// nodeCost measures a node whose only peer writes. Beside it a bare node gets a packet for each
// update, so that both run on an equally busy machine.
func nodeCost(ctx context.Context, r *bench.Run) error {
	bare, socket, err := startBareNode(ctx, r)
	if err != nil {
		return fmt.Errorf("bare node: %w", err)
	}
	defer socket.Close()
	c, err := startRegion(ctx, r, 2)
	if err != nil {
		return err
	}
	if err := pause(ctx, 2*time.Second); err != nil { // what comes after the start
		return err
	}
	update := func(ctx context.Context, i uint64, _ time.Time) error {
		err := c.update(ctx, 0)
		_, unsent := fmt.Fprintf(socket, "%190d", i)
		return errors.Join(err, unsent)
	}
	for _, rate := range []float64{10, 100, 1000} {
		used, wall, err := cpuDuring([]int{c.pids[1], c.pids[0], bare}, func() error {
			_, err := offer(ctx, openloop.Config{Rate: rate, Duration: 3 * time.Second, Workers: 4}, update)
			return err
		})
		if err := errors.Join(err, c.equal(ctx)); err != nil {
			return err
		}
		name := fmt.Sprintf("%.0f updates/s", rate)
		r.Count(name+" from a peer: CPU of a node", 100*used[0]/wall, "%", bench.AtMost(restTarget+rate*updateTarget/10))
		r.Note("%s: the node that writes them takes %.1f %% of a CPU, a bare node %.1f %%",
			name, 100*used[1]/wall, 100*used[2]/wall)
	}
	return nil
}

// startBareNode starts a process for RunBareNode, and connects to it.
func startBareNode(ctx context.Context, r *bench.Run) (pid int, socket net.Conn, err error) {
	program, err := gobuild.Program(ctx, "cmd/lab")
	if err != nil {
		return 0, nil, err
	}
	dir, err := r.MemoryDir(64 << 20)
	if err != nil {
		return 0, nil, err
	}
	cmd := exec.Command(program, "barenode", filepath.Join(dir, "bare.db"))
	cmd.Stderr = os.Stderr
	out, err := cmd.StdoutPipe()
	if err == nil {
		err = startProcess(r, cmd)
	}
	if err != nil {
		return 0, nil, err
	}
	var address string
	if _, err := fmt.Fscanln(out, &address); err != nil {
		return 0, nil, err
	}
	socket, err = net.Dial("udp", address)
	return cmd.Process.Pid, socket, err
}

// RunBareNode does the least that a node in Go can do for an update: it wakes for a UDP packet,
// and stores it in SQLite as one row. It prints the address of its socket, and runs until its
// process is killed.
func RunBareNode(path string, out io.Writer) error {
	db, err := plainsqlite.Open(path, plainsqlite.Config{})
	if err != nil {
		return err
	}
	if err := db.Script("CREATE TABLE items (id INTEGER PRIMARY KEY, doc BLOB)"); err != nil {
		return err
	}
	socket, err := net.ListenUDP("udp", &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		return err
	}
	fmt.Fprintln(out, socket.LocalAddr())
	const rows = 200
	packet := make([]byte, 1200)
	for i := int64(0); ; i++ {
		n, err := socket.Read(packet)
		if err == nil {
			_, err = db.Exec("REPLACE INTO items VALUES (?, ?)", i%rows, packet[:n])
		}
		if err != nil {
			return err
		}
	}
}
