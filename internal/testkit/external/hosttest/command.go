package hosttest

import (
	"context"
	"fmt"
	"os/exec"
	"strings"
	"syscall"
	"time"

	"github.com/firebreak-dev/firebreak/internal/host/timing/backoff"
)

// stepWithin bounds one command, boot or shutdown.
const stepWithin = 5 * time.Minute

// isolated returns a command of unshare with new mount and process namespaces. The kernel kills all
// their processes when ctx or the calling thread ends.
func isolated(ctx context.Context, args ...string) *exec.Cmd {
	flags := []string{"--mount", "--pid", "--fork", "--kill-child", "--mount-proc"}
	cmd := exec.CommandContext(ctx, "unshare", append(flags, args...)...)
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	return cmd
}

// output runs a command, and returns its trimmed standard output. An error has both outputs.
func output(cmd *exec.Cmd) (string, error) {
	var stderr strings.Builder
	cmd.Stderr = &stderr
	cmd.WaitDelay = 10 * time.Second // a child of a killed command may hold the pipes
	stdout, err := cmd.Output()
	if err != nil {
		err = fmt.Errorf("%w\n%s%s", err, stdout, &stderr)
	}
	return strings.TrimSpace(string(stdout)), err
}

// retry calls try until it returns nil. If ctx ends or stepWithin passes, it returns the last error.
func retry(ctx context.Context, try func() error) error {
	ctx, cancel := context.WithTimeout(ctx, stepWithin)
	defer cancel()
	for {
		if err := try(); err == nil || backoff.Wait(ctx, 100*time.Millisecond) != nil {
			return err
		}
	}
}
