package watchdog_test

import (
	"bytes"
	"context"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/firebreak-dev/firebreak/internal/serve/watchdog"
)

// all is a host on which the process always gets the CPU.
func all(period time.Duration) time.Duration { return period }

// watch runs a watchdog in a synctest bubble. It returns the exit codes that
// the watchdog requests.
func watch(t *testing.T, log *bytes.Buffer) (*watchdog.Watchdog, <-chan int) {
	t.Helper()
	exits := make(chan int, 1)
	w := watchdog.New(watchdog.Config{
		Logger:    slog.New(slog.NewTextHandler(log, nil)),
		Exit:      func(code int) { exits <- code },
		Available: all,
	})
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan error, 1)
	go func() { done <- w.Run(ctx) }()
	synctest.Wait() // the loops are added during a period
	t.Cleanup(func() {
		cancel()
		if err := <-done; err != nil {
			t.Errorf("Run: %v", err)
		}
	})
	return w, exits
}

func TestSilentLoopEndsTheProcessAndDumpsStacks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log bytes.Buffer
		w, exits := watch(t, &log)
		l := w.Loop("apply", 2*time.Second)
		start := time.Now()
		go wedge(t.Context(), l)
		if code := <-exits; code != watchdog.ExitCode {
			t.Errorf("exit code %d, want %d", code, watchdog.ExitCode)
		}
		if d := time.Since(start); d > 5*time.Second {
			t.Errorf("noticed after %v", d)
		}
		for _, want := range []string{"loop=apply", "watchdog_test.wedge"} {
			if !strings.Contains(log.String(), want) {
				t.Errorf("log lacks %q", want)
			}
		}
	})
}

// wedge marks the loop once and then hangs, as in a deadlock.
func wedge(ctx context.Context, l *watchdog.Loop) {
	l.Mark()
	<-ctx.Done()
}

func TestLoopThatMarksIsLeftAlone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log bytes.Buffer
		w, exits := watch(t, &log)
		l := w.Loop("push", 4*time.Second)
		for range 60 {
			time.Sleep(3900 * time.Millisecond)
			l.Mark()
		}
		select {
		case code := <-exits:
			t.Errorf("exit %d: %s", code, log.String())
		default:
		}
	})
}

// While the process is paused, the clock advances, but neither the loop nor the
// watchdog runs.
func TestPauseOfTheProcessIsNoSilence(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		exits := make(chan int, 1)
		w := watchdog.New(watchdog.Config{Exit: func(code int) { exits <- code }, Available: all})
		l := w.Loop("apply", 2*time.Second)
		time.Sleep(time.Hour) // the process is paused
		go func() { _ = w.Run(t.Context()) }()
		for range 10 {
			time.Sleep(1900 * time.Millisecond)
			l.Mark()
		}
		synctest.Wait()
		select {
		case <-exits:
			t.Fatal("a pause ended the process")
		default:
		}
		<-exits // the loop hangs from here on
	})
}

// On an overloaded host, each process gets only a small part of the CPU time.
func TestWhoGetsNoProcessorIsNotEnded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		exits := make(chan int, 1)
		var busy atomic.Bool
		busy.Store(true)
		w := watchdog.New(watchdog.Config{Exit: func(code int) { exits <- code }, Available: func(period time.Duration) time.Duration {
			if busy.Load() {
				return period / 30
			}
			return period
		}})
		w.Loop("hub", 30*time.Second)
		go func() { _ = w.Run(t.Context()) }()
		select {
		case <-exits:
			t.Error("ended, though it had a second of the processor")
		case <-time.After(10 * time.Minute):
		}
		busy.Store(false)
		<-exits // the loop still hangs
	})
}

func TestRestingLoopIsLeftAlone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log bytes.Buffer
		w, exits := watch(t, &log)
		w.Loop("once", time.Second).Rest()
		time.Sleep(time.Hour)
		select {
		case code := <-exits:
			t.Errorf("exit %d: %s", code, log.String())
		default:
		}
	})
}

func TestNilLoopIsWatchedByNobody(t *testing.T) {
	var l *watchdog.Loop
	l.Mark()
	l.Rest()
}

// stuck is a log whose reader does not read until the channel is closed.
type stuck struct{ until <-chan struct{} }

func (s stuck) Write(p []byte) (int, error) { <-s.until; return len(p), nil }

func TestProcessEndsThoughItsLogIsStuck(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		exits := make(chan int, 2)
		w := watchdog.New(watchdog.Config{
			Logger:    slog.New(slog.NewTextHandler(stuck{t.Context().Done()}, nil)),
			Exit:      func(code int) { exits <- code },
			Available: all,
		})
		w.Loop("apply", time.Second)
		go func() { _ = w.Run(context.WithoutCancel(t.Context())) }()
		select {
		case code := <-exits:
			if code != watchdog.ExitCode {
				t.Errorf("exit code %d, want %d", code, watchdog.ExitCode)
			}
		case <-time.After(time.Minute):
			t.Error("the process goes on")
		}
	})
}
