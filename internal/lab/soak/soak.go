// Package soak runs a small fleet of real processes under churn, restarts and reconnects, and judges
// whether anything accumulates.
//
// The fleet is made with init and join, and its certificates last five minutes. Its program is built so
// that a day of retention passes in 30 seconds: see package timescale. Each role has one process that
// runs to the end, because a restart would hide a leak of memory. The others are stopped, killed
// and paused in turn.
package soak

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"strconv"
	"sync"
	"time"

	"github.com/firebreak-dev/firebreak/internal/host/timing/backoff"
	"github.com/firebreak-dev/firebreak/internal/host/timing/timescale"
	"github.com/firebreak-dev/firebreak/internal/lab/gobuild"
)

const (
	factor       = 24 * 60 * 2 // a day in 30 seconds
	measureEvery = 5 * time.Second
	disturbEvery = 10 * time.Second

	// A shorter run judges neither anonymous memory nor the checkpoints of restarted nodes, because
	// both still grow in the first ten minutes. It does judge the Go heap.
	longRun = 30 * time.Minute
)

// Config of a soak. All fields are required.
type Config struct {
	Program string        // made by Build
	Dir     string        // an empty directory with a short path, for the files and logs of all processes
	For     time.Duration // how long the fleet runs
	Say     func(line string)
}

// Build builds the program with shortened times, and returns its path.
func Build(ctx context.Context) (string, error) {
	return gobuild.Program(ctx, "cmd/firebreak", "-X="+timescale.Symbol+"="+strconv.Itoa(factor))
}

// Run runs a soak. It returns an error if the fleet does not start, a process ends by itself, or
// ctx ends.
func Run(ctx context.Context, cfg Config) (Result, error) {
	runtime.LockOSThread() // the kernel kills the processes when the thread that started them ends
	defer runtime.UnlockOSThread()
	f := &fleet{cfg: cfg}
	defer f.kill()
	if err := f.form(ctx); err != nil {
		return Result{}, fmt.Errorf("start the fleet: %w", err)
	}
	cfg.Say(fmt.Sprintf("%d processes run below %s for %v", len(f.all), cfg.Dir, cfg.For))

	running, stop := context.WithTimeout(ctx, cfg.For)
	defer stop()
	jobs, closeJobs, err := f.jobs()
	if err != nil {
		return Result{}, err
	}
	defer closeJobs()
	var working sync.WaitGroup
	for _, j := range jobs {
		working.Go(func() { j.repeat(running) })
	}
	m := meter{long: cfg.For >= longRun}
	disturbed, err := f.play(running, &m)
	stop()
	working.Wait()

	work := []Work{{What: "restarts and pauses", Done: disturbed}}
	for _, j := range jobs {
		work = append(work, j.Work)
	}
	return Result{Series: m.series, Work: append(work, m.upkeep()...)}, errors.Join(err, ctx.Err())
}

// play measures and disturbs the processes until ctx ends. It returns the number of disturbances.
func (f *fleet) play(ctx context.Context, m *meter) (disturbed int, err error) {
	measure, disturb := time.Tick(measureEvery), time.Tick(disturbEvery)
	for err == nil {
		select {
		case <-ctx.Done():
			return disturbed, nil
		case <-measure:
			for _, p := range f.all {
				m.measure(ctx, p)
				err = errors.Join(err, p.check())
			}
		case <-disturb:
			err = f.disturb(ctx, disturbed)
			disturbed++
		}
	}
	return disturbed, err
}

// pause is longer than peers need to declare a node dead, and shorter than a certificate lasts.
const pause = 12 * time.Second

// disturb does the disturbance with a number. Each process that may be disturbed is stopped, in the
// next round killed, and in the next paused.
func (f *fleet) disturb(ctx context.Context, n int) error {
	victims := f.those(func(p *process) bool { return !p.stays })
	p := victims[n%len(victims)]
	switch n / len(victims) % 3 {
	case 0:
		p.stop()
	case 1:
		p.kill()
	default:
		return p.paused(func() { _ = backoff.Wait(ctx, pause) }) // the caller checks ctx
	}
	return f.start(p)
}
