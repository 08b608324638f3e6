package harness

import (
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
)

// recorder is a test whose failure is only recorded.
type recorder struct {
	testing.TB
	failure string
}

func (r *recorder) Fatalf(format string, args ...any) {
	r.failure = fmt.Sprintf(format, args...)
	runtime.Goexit()
}

// failureOf returns the message with which steps fail their test, or "".
func failureOf(t *testing.T, steps func(testing.TB)) string {
	r := &recorder{TB: t}
	done := make(chan struct{})
	go func() {
		defer close(done)
		steps(r)
	}()
	<-done
	return r.failure
}

// flakyHost returns a host whose program fails only in its first run, and a count of the runs.
func flakyHost(t *testing.T) (*Host, func() int) {
	f := &Fleet{Dir: t.TempDir()}
	f.Program = filepath.Join(f.Dir, "firebreak")
	const script = "#!/bin/sh\ntest -e runs; earlier=$?; echo >>runs; echo done; exit $earlier\n"
	Check(t, os.WriteFile(f.Program, []byte(script), 0o700))
	return f.AddHost("h"), func() int {
		runs, _ := os.ReadFile(filepath.Join(f.Dir, "runs")) // missing before the first run
		return len(runs)
	}
}

func TestACommandRunsOnce(t *testing.T) {
	for name, command := range map[string]func(*Host, testing.TB){
		"run":   func(h *Host, t testing.TB) { h.Run(t, "region", "add", "iad") },
		"init":  func(h *Host, t testing.TB) { h.Init(t) },
		"token": func(h *Host, t testing.TB) { h.Token(t) },
		"join":  func(h *Host, t testing.TB) { h.Join(t, "fb1_") },
	} {
		h, runs := flakyHost(t)
		failure := failureOf(t, func(t testing.TB) { command(h, t) })
		if !strings.Contains(failure, "exit 1") || runs() != 1 {
			t.Errorf("%s: %d runs, and the failure %q", name, runs(), failure)
		}
	}
}

func TestOnlyACommandThatReadsIsRepeated(t *testing.T) {
	h, runs := flakyHost(t)
	failure := failureOf(t, func(t testing.TB) { h.Observe(t, "", "token", "create") })
	if !strings.Contains(failure, "use Run") || runs() != 0 {
		t.Errorf("token create: %d runs, and the failure %q", runs(), failure)
	}
	if out := h.Observe(t, "done", "token", "list"); out != "done\n" || runs() != 2 {
		t.Errorf("token list: %d runs, and the output %q", runs(), out)
	}
}

func TestAProcessThatEndsAtItsStartFailsTheTestAtOnce(t *testing.T) {
	h, _ := flakyHost(t)
	if failure := failureOf(t, func(t testing.TB) { h.Start(t, "region") }); !strings.Contains(failure, "region on h does not run") {
		t.Errorf("the failure is %q", failure)
	}
}
