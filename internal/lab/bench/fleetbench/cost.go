package fleetbench

import (
	"fmt"
	"time"

	"github.com/prometheus/procfs"

	"github.com/firebreak-dev/firebreak/internal/lab/bench"
)

// usage is what a process has used since its start. Its bytes are those of sockets and files.
type usage struct {
	at            time.Time
	cpu           time.Duration
	read, written uint64
	memoryMB      float64 // resident, without mapped files
	peakBytes     uint64  // resident, with mapped files
	descriptors   int
}

// usageOf reads the usage of a process.
func usageOf(pid int) (u usage, err error) {
	u.at = time.Now()
	if u.cpu, err = bench.CPUTime(pid); err != nil {
		return u, err
	}
	p, err := procfs.NewProc(pid)
	if err != nil {
		return u, err
	}
	bytes, err := p.IO()
	if err != nil {
		return u, err
	}
	if u.descriptors, err = p.FileDescriptorsLen(); err != nil {
		return u, err
	}
	status, err := p.NewStatus()
	u.peakBytes = status.VmHWM
	u.read, u.written, u.memoryMB = bytes.RChar, bytes.WChar, float64(status.RssAnon)/(1<<20)
	return u, err
}

func usagesOf(pids ...int) ([]usage, error) {
	out := make([]usage, len(pids))
	for i, pid := range pids {
		var err error
		if out[i], err = usageOf(pid); err != nil {
			return nil, fmt.Errorf("usage of process %d: %w", pid, err)
		}
	}
	return out, nil
}

// total describes the usage since the start of the process.
func (u usage) total() string {
	return fmt.Sprintf("%.0f MB, %.1f s of CPU, read %.0f MB, wrote %.0f MB", u.memoryMB, u.cpu.Seconds(), float64(u.read)/1e6, float64(u.written)/1e6)
}

// rates describes the usage per second since an earlier reading.
func (u usage) rates(before usage) string {
	s := u.at.Sub(before.at).Seconds()
	return fmt.Sprintf("%.0f MB, %.1f %% of a core, reads %.0f kB/s, writes %.0f kB/s",
		u.memoryMB, 100*(u.cpu-before.cpu).Seconds()/s, float64(u.read-before.read)/1e3/s, float64(u.written-before.written)/1e3/s)
}
