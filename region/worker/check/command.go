package check

import (
	"context"
	"net/netip"
	"os"
	"os/exec"
	"strconv"
	"syscall"
	"time"

	"github.com/firebreak-dev/firebreak/internal/host/terminal/printable"
)

// maxCommands is the number of commands that this process runs at once. The others wait, and
// their timeouts start when they do.
const maxCommands = 32

var commands = make(chan struct{}, maxCommands)

// queued makes a probe wait until running has room.
func queued(running chan struct{}, ask probe) probe {
	return func(ctx context.Context) (Result, bool) {
		select {
		case running <- struct{}{}:
			defer func() { <-running }()
			return ask(ctx)
		case <-ctx.Done():
			return Result{}, true
		}
	}
}

func runCommand(c Check, target netip.AddrPort) attempt {
	// The daemon's own environment is not passed on: it may have tokens, and systemd's sockets.
	env := []string{"PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin",
		"MACHINE_ADDRESS=" + target.Addr().String(), "MACHINE_PORT=" + strconv.Itoa(int(target.Port()))}
	if path := os.Getenv("PATH"); path != "" {
		env[0] = "PATH=" + path
	}
	return func(ctx context.Context, deadline time.Time) (Result, error) {
		ctx, cancel := context.WithDeadline(ctx, deadline)
		defer cancel()
		var output head
		cmd := exec.CommandContext(ctx, "/bin/sh", "-c", c.Command)
		cmd.Env, cmd.Dir = env, "/"
		cmd.Stdout, cmd.Stderr = &output, &output
		cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
		cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
		cmd.WaitDelay = 100 * time.Millisecond // a child in the background may hold the output open
		if err := startUnprivileged(cmd); err != nil {
			return Result{}, err
		}
		if err := cmd.Wait(); cmd.ProcessState == nil {
			return Result{}, err
		}
		_ = cmd.Cancel() // ends the children that it left behind, if any
		r := Result{Status: Failing, Summary: cmd.ProcessState.String(), Output: printable.Clip(string(output), maxOutput)}
		switch cmd.ProcessState.ExitCode() {
		case 0:
			r.Status = Passing
		case -1:
			return r, ctx.Err()
		}
		return r, nil
	}
}

// head keeps the first maxOutput bytes that are written to it.
type head []byte

func (h *head) Write(p []byte) (int, error) {
	*h = append(*h, p[:min(len(p), maxOutput-len(*h))]...)
	return len(p), nil
}
