package soak

import (
	"context"
	"errors"
	"io/fs"
	"path/filepath"
	"slices"

	"github.com/prometheus/procfs"

	"github.com/firebreak-dev/firebreak/internal/dev/devfleet"
	"github.com/firebreak-dev/firebreak/internal/dev/real"
)

const mb = 1 << 20

// meter collects the series of all processes. Not safe for concurrent use.
type meter struct {
	long   bool // the run lasts for longRun at least
	series []Series
	looks  Work               // at the processes that stay
	node   map[string]float64 // the latest metrics of the region node that stays
	drills int                // how often its time of the last drill has changed
}

func (m *meter) add(name string, q Quantity, value float64) {
	i := slices.IndexFunc(m.series, func(s Series) bool { return s.Process == name && s.Quantity == q })
	if i < 0 {
		i, m.series = len(m.series), append(m.series, Series{Process: name, Quantity: q})
	}
	m.series[i].Values = append(m.series[i].Values, value)
}

// measure adds a value to each series of a process. Of a process that is restarted, only the disk
// can accumulate.
func (m *meter) measure(ctx context.Context, p *process) {
	m.measureDisk(p.String(), p.config.Data)
	if dir := p.config.Checkpoint.Dir; dir != "" && (p.stays || m.long) {
		m.measureDisk(p.String()+", checkpoints", dir)
	}
	if !p.stays {
		return
	}
	if m.measureRunning(ctx, p) == nil {
		m.looks.Done++
	} else if ctx.Err() == nil {
		m.looks.Failed++
	}
}

func (m *meter) measureRunning(ctx context.Context, p *process) error {
	ctx, cancel := context.WithTimeout(ctx, measureEvery)
	defer cancel()
	metrics, err := new(real.Client).Metrics(ctx, devfleet.Node{Admin: p.config.Admin})
	if err != nil {
		return err
	}
	live, ok := metrics["go_gc_heap_live_bytes"]
	if !ok {
		return errors.New("no metric of the live heap")
	}
	m.add(p.String(), Heap, live/mb)
	m.add(p.String(), Goroutines, metrics["go_goroutines"])
	if p.role == "region" {
		const drilled = "firebreak_checkpoint_restored_timestamp_seconds"
		if metrics[drilled] != m.node[drilled] {
			m.drills++
		}
		m.node = metrics
		m.measureCheckpointer(p)
	}
	return m.measureProcess(p.String(), p.cmd.Process.Pid)
}

func (m *meter) measureProcess(name string, pid int) error {
	proc, err := procfs.NewProc(pid)
	if err != nil {
		return err
	}
	status, statusErr := proc.NewStatus()
	files, filesErr := proc.FileDescriptorsLen()
	if err := errors.Join(statusErr, filesErr); err != nil {
		return err
	}
	if m.long {
		m.add(name, Memory, float64(status.RssAnon)/mb)
	}
	m.add(name, OpenFiles, float64(files))
	return nil
}

// measureCheckpointer measures the child of a node that makes its checkpoints. That is its oldest child:
// the others are drills.
func (m *meter) measureCheckpointer(node *process) {
	all, _ := procfs.AllProcs() // without any, the series is too short
	var oldest procfs.ProcStat
	for _, p := range all {
		stat, err := p.Stat()
		if err == nil && stat.PPID == node.cmd.Process.Pid && (oldest.PID == 0 || stat.Starttime < oldest.Starttime) {
			oldest = stat
		}
	}
	_ = m.measureProcess(node.String()+", checkpoint process", oldest.PID) // fails while the node restarts it
}

func (m *meter) measureDisk(name, dir string) {
	var files, bytes int64
	_ = filepath.WalkDir(dir, func(_ string, entry fs.DirEntry, err error) error {
		if err != nil {
			return nil // it was removed meanwhile
		}
		if info, err := entry.Info(); err == nil {
			files, bytes = files+1, bytes+info.Size()
		}
		return nil
	})
	m.add(name, Files, float64(files))
	m.add(name, Disk, float64(bytes)/mb)
}

// upkeep returns the measurements, and the rare work that the region node has done.
func (m *meter) upkeep() []Work {
	count := func(name string) int { return int(m.node[name]) }
	return []Work{
		{"measurements", m.looks.Done, m.looks.Failed},
		{"renewals of a node's certificate", count(`firebreak_certificate_renewals_total{result="ok"}`), count(`firebreak_certificate_renewals_total{result="failed"}`)},
		{What: "tombstones that it dropped", Done: count(`firebreak_replica_events_total{event="collected",lane=""}`)},
		{What: "withdrawn machines that it removed", Done: count("firebreak_region_settled_total")},
		{What: "drills of its checkpoints", Done: m.drills},
	}
}
