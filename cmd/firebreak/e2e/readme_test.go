package e2e

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/host/backoff"
	"github.com/firebreak-dev/firebreak/internal/lab/gobuild"
)

// TestReadmeCommandsWork runs the README's commands against a fleet
// started as `make demo` starts it.
// It runs alone, because on a starved machine, status rightly raises an alarm and exits with 4.
func TestReadmeCommandsWork(t *testing.T) {
	dir, err := os.MkdirTemp("", "readme")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	binary, err := gobuild.Program(t.Context(), "cmd/firebreak")
	if err != nil {
		t.Fatal(err)
	}
	t.Setenv("FIREBREAK_DEV", filepath.Join(dir, "dev"))
	stop := startDev(t, binary)
	defer stop()
	for _, line := range readmeBlock(t, "While the demo runs") {
		t.Run(line, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			var last []byte // the deadline may kill the last try before it prints
			for {
				out, err := readmeCommand(ctx, strings.Replace(line, "bin/firebreak", binary, 1))
				if err == nil && len(out) > 0 {
					return
				}
				if len(out) > 0 {
					last = out
				}
				if backoff.Wait(ctx, 200*time.Millisecond) != nil { // an exit code also tells that a region was late
					t.Fatalf("%v, output:\n%s", err, last)
				}
			}
		})
	}
}

// readmeCommand runs a line of the README. One that follows something is stopped after
// a while.
func readmeCommand(ctx context.Context, line string) (out []byte, err error) {
	follows := strings.Contains(line, " watch ")
	if follows {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, 5*time.Second)
		defer cancel()
	}
	out, err = exec.CommandContext(ctx, "bash", "-c", "exec "+line).CombinedOutput()
	if follows && errors.Is(ctx.Err(), context.DeadlineExceeded) {
		err = nil
	}
	return out, err
}

// startDev runs dev until stop, and returns once it is ready and complete.
func startDev(t *testing.T, binary string) (stop func()) {
	t.Helper()
	cmd := exec.Command(binary, "dev", "--traffic", "20/s")
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	var log strings.Builder
	cmd.Stdout, cmd.Stderr = &log, &log
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	stop = func() {
		_ = cmd.Process.Signal(os.Interrupt)
		if err := cmd.Wait(); err != nil {
			t.Errorf("dev: %v\n%s", err, log.String())
		}
	}
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	for exec.CommandContext(ctx, binary, "where", "web").Run() != nil {
		if backoff.Wait(ctx, 100*time.Millisecond) != nil {
			stop()
			t.Fatalf("web is nowhere:\n%s", log.String())
		}
	}
	return stop
}

// readmeBlock returns the lines of the first shell block after a sentence.
func readmeBlock(t *testing.T, after string) []string {
	t.Helper()
	data, err := os.ReadFile("../../../README.md")
	if err != nil {
		t.Fatal(err)
	}
	_, rest, ok := strings.Cut(string(data), after)
	_, rest, ok2 := strings.Cut(rest, "```sh\n")
	block, _, ok3 := strings.Cut(rest, "```")
	if !ok || !ok2 || !ok3 {
		t.Fatalf("README has no shell block after %q", after)
	}
	return strings.Split(strings.TrimSpace(block), "\n")
}
