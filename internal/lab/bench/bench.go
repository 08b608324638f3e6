package bench

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"
)

// Bench is one workload.
type Bench struct {
	Name  string
	About string // the workload, in a sentence or two
	Large bool   // it runs only when it is named, and Config.Scale applies to it
	Run   func(context.Context, *Run) error
}

// Config of a run. All but Program, Incumbent and Scale is required.
type Config struct {
	Memory    string                           // directory on tmpfs, for what is judged by CPU time
	Disk      string                           // directory on a disk, for what waits for it
	Seed      uint64                           // of everything random
	Program   string                           // the program firebreak that fleets run; empty builds it from this source tree
	Incumbent string                           // program of Corrosion; empty if it is not measured
	Scale     float64                          // share of their size at which large benches run; zero means 1
	Say       func(format string, args ...any) // reports progress
}

// Scaled returns a size of a large bench at Scale. It is at least 1.
func (c Config) Scaled(size int) int { return max(1, int(float64(size)*cmp.Or(c.Scale, 1)+0.5)) }

// Run is one run of a bench. The bench adds figures to it.
type Run struct {
	Config
	figures  []Figure
	notes    []string
	cleanups []func() error
	unclean  error                                  // of cleanups that have run
	read     func(processes []int) (reading, error) // the clocks
}

// Measure runs the bench. If it fails, the result says why and has no figures.
func (b Bench) Measure(ctx context.Context, cfg Config) (Result, error) {
	cfg.Say("%s: %s", b.Name, b.About)
	r := &Run{Config: cfg, read: readClocks}
	begun := time.Now()
	err := b.Run(ctx, r)
	r.Release()
	err = errors.Join(err, r.unclean)
	out := Result{Name: b.Name, About: b.About, Seconds: int(time.Since(begun).Seconds() + 0.5)}
	if err != nil {
		out.Failure = err.Error()
		return out, fmt.Errorf("bench %s: %w", b.Name, err)
	}
	out.Figures, out.Notes = r.figures, r.notes
	return out, nil
}

// Cleanup adds a function that Release calls. If it returns an error, the bench fails.
func (r *Run) Cleanup(fn func() error) { r.cleanups = append(r.cleanups, fn) }

// Release calls the cleanups so far, the latest first. It is called after the bench. A bench calls
// it to free one fleet or database before it starts the next.
func (r *Run) Release() {
	for _, fn := range slices.Backward(r.cleanups) {
		r.unclean = errors.Join(r.unclean, fn())
	}
	r.cleanups = nil
}

// MemoryDir makes a directory on tmpfs, which has room for need bytes. Release removes it.
func (r *Run) MemoryDir(need uint64) (string, error) { return r.dir(r.Memory, need) }

// DiskDir is MemoryDir on the disk.
func (r *Run) DiskDir(need uint64) (string, error) { return r.dir(r.Disk, need) }

func (r *Run) dir(in string, need uint64) (string, error) {
	free, err := freeSpace(in)
	if err != nil {
		return "", err
	}
	if free < need {
		return "", fmt.Errorf("no space: %d MB are free in %s, but the bench needs %d MB", free>>20, in, need>>20)
	}
	dir, err := os.MkdirTemp(in, "bench-")
	if err != nil {
		return "", fmt.Errorf("create the bench's directory: %w", err)
	}
	r.Cleanup(func() error { return os.RemoveAll(dir) })
	return dir, nil
}

// Count adds a figure that is a single value.
func (r *Run) Count(name string, value float64, unit string, t Target) {
	r.add(Figure{Name: name, Value: value, Unit: unit, Target: t})
}

// Note adds a sentence that is shown below the figures.
func (r *Run) Note(format string, args ...any) {
	r.Say("  "+format, args...) // so that a long bench that is interrupted has said it
	r.notes = append(r.notes, fmt.Sprintf(format, args...))
}

func (r *Run) add(f Figure) {
	f.Verdict = f.judge()
	r.Say("  %s: %s, %s", f.Name, f.text(), f.Verdict)
	r.figures = append(r.figures, f)
}
