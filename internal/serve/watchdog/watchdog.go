// Package watchdog ends a process whose loops have stopped making progress.
// Each loop calls Mark regularly. If a loop does not do so within its bound, it
// hangs, for example in a deadlock or on a broken disk. The watchdog then logs
// the stacks of all goroutines and exits with ExitCode, so that the supervisor
// restarts the process. For its peers, a restart is better than a node that
// keeps connections open and answers nothing.
//
// Only time in which the process can run counts. A paused process (SIGSTOP, a
// suspended virtual machine, a frozen cgroup) does not hang, and neither does
// one on an overloaded host, where a restart would add load. So the watchdog
// ignores its own delayed rounds, and subtracts the time for which threads
// waited for a CPU.
package watchdog

import (
	"cmp"
	"context"
	"log/slog"
	"os"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"github.com/firebreak-dev/firebreak/internal/host/timing/wakeup"
)

// ExitCode is the exit code after a loop has hung (EX_SOFTWARE). Supervisors
// can distinguish it from a crash or a wrong configuration.
const ExitCode = 70

// maxLogging limits the time for writing the stacks, because the reader of the
// log may hang too.
const maxLogging = 10 * time.Second

// maxStacks limits the size of the dump, in bytes.
const maxStacks = 4 << 20

// Config configures a Watchdog.
type Config struct {
	Logger *slog.Logger   // receives the stacks; nil discards
	Exit   func(code int) // ends the process; nil means os.Exit

	// Available returns for how much of the period that just ended the process got
	// the CPU time that it wanted. nil asks the kernel.
	Available func(period time.Duration) time.Duration
}

// Watchdog watches loops. Safe for concurrent use.
type Watchdog struct {
	cfg Config
	ran *atomic.Int64 // nanoseconds in which the process could run; Run adds to it

	added chan struct{} // signals a new loop, which may shorten the period

	mu    sync.Mutex
	loops []*Loop
}

// Loop is one watched loop. The methods of a nil Loop do nothing.
type Loop struct {
	name  string
	bound time.Duration
	ran   *atomic.Int64 // of the Watchdog
	last  atomic.Int64  // value of ran at the last Mark; negative while resting
}

// New returns a Watchdog without loops.
func New(cfg Config) *Watchdog {
	cfg.Logger = cmp.Or(cfg.Logger, slog.New(slog.DiscardHandler))
	if cfg.Exit == nil {
		cfg.Exit = os.Exit
	}
	if cfg.Available == nil {
		var p processor
		cfg.Available = func(period time.Duration) time.Duration { return p.since().available(period) }
	}
	return &Watchdog{cfg: cfg, ran: new(atomic.Int64), added: make(chan struct{}, 1)}
}

// Loop registers a loop that must call Mark at least once per bound, and marks
// it.
func (w *Watchdog) Loop(name string, bound time.Duration) *Loop {
	l := &Loop{name: name, bound: bound, ran: w.ran}
	l.Mark()
	w.mu.Lock()
	w.loops = append(w.loops, l)
	w.mu.Unlock()
	wakeup.Send(w.added)
	return l
}

// Mark records that the loop makes progress.
func (l *Loop) Mark() {
	if l != nil {
		l.last.Store(l.ran.Load())
	}
}

// Rest suspends the check until the next Mark. Call it when the loop ends, or
// waits without a limit.
func (l *Loop) Rest() {
	if l != nil {
		l.last.Store(-1)
	}
}

// silence returns how long the process could run since the loop's last mark.
// The result is up to one period too long.
func (l *Loop) silence() time.Duration {
	last := l.last.Load()
	if last < 0 {
		return 0
	}
	return time.Duration(l.ran.Load() - last)
}

// Run checks the loops until ctx ends or a loop is beyond its bound.
func (w *Watchdog) Run(ctx context.Context) error {
	for {
		period, start := w.period(), time.Now()
		select {
		case <-ctx.Done():
			return nil
		case <-w.added:
			continue // the new loop would be charged for a period that is too long for its bound
		case <-time.After(period):
		}
		if had := w.cfg.Available(period); time.Since(start) < 2*period { // otherwise the process was paused
			w.ran.Add(int64(had))
		}
		if l := w.wedged(); l != nil {
			Fail(w.cfg, "an internal loop made no progress: exiting", "loop", l.name, "bound", l.bound, "silent", l.silence())
			return nil // only if Exit returns, as in tests
		}
	}
}

// Fail logs a message with the stacks of all goroutines, and exits with ExitCode. cfg needs Logger and Exit.
func Fail(cfg Config, message string, attributes ...any) {
	late := time.AfterFunc(maxLogging, func() { cfg.Exit(ExitCode) })
	cfg.Logger.Error(message, append(attributes, "stacks", stacks())...)
	late.Stop()
	cfg.Exit(ExitCode)
}

func (w *Watchdog) wedged() *Loop {
	period := w.period()
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, l := range w.loops {
		if l.silence() > l.bound+period {
			return l
		}
	}
	return nil
}

// period returns the interval between checks: a quarter of the shortest bound,
// but at least 10 ms and at most 5 s.
func (w *Watchdog) period() time.Duration {
	w.mu.Lock()
	defer w.mu.Unlock()
	p := 5 * time.Second
	for _, l := range w.loops {
		p = min(p, l.bound/4)
	}
	return max(p, 10*time.Millisecond)
}

// stacks returns the stacks of all goroutines, up to maxStacks bytes.
func stacks() string {
	buf := make([]byte, maxStacks)
	return string(buf[:runtime.Stack(buf, true)])
}
