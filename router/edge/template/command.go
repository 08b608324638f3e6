package template

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"time"
)

const (
	maxOutput = 600 // bytes of a command's output that an error shows: the last ones
	// outputWait is how long the output is read after a command has ended. A proxy that the
	// command has started keeps it open.
	outputWait = 500 * time.Millisecond
)

// run runs a command by the shell, unless it is empty. With a path, NewFile in the command
// stands for it. At the timeout, the command is killed with all processes that it has started.
func run(ctx context.Context, what, command string, timeout time.Duration, path ...string) error {
	if command == "" {
		return nil
	}
	limited, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	script := command
	if len(path) > 0 { // as an argument, so that the shell does not read the path
		script = strings.NewReplacer(`'`+NewFile+`'`, `"$1"`, `"`+NewFile+`"`, `"$1"`, NewFile, `"$1"`).Replace(command)
	}
	var output tail
	cmd := exec.CommandContext(limited, "/bin/sh", append([]string{"-c", script, "sh"}, path...)...)
	cmd.Stdout, cmd.Stderr, cmd.WaitDelay = &output, &output, outputWait
	cmd.Env = slices.DeleteFunc(os.Environ(), func(v string) bool { return strings.HasPrefix(v, "NOTIFY_SOCKET=") }) // only the edge speaks to systemd
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
	err := cmd.Run()
	switch {
	case err == nil || errors.Is(err, exec.ErrWaitDelay):
		return nil
	case ctx.Err() == nil && limited.Err() != nil:
		err = fmt.Errorf("killed after %v", timeout)
	}
	if said := strings.Join(strings.Fields(strings.ToValidUTF8(string(output), "")), " "); said != "" {
		return fmt.Errorf("%s %q: %w: %s", what, command, err, said)
	}
	return fmt.Errorf("%s %q: %w", what, command, err)
}

// tail keeps the last bytes that were written to it.
type tail []byte

func (t *tail) Write(p []byte) (int, error) {
	*t = append(*t, p[max(0, len(p)-maxOutput):]...)
	*t = (*t)[max(0, len(*t)-maxOutput):]
	return len(p), nil
}
