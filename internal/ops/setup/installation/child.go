package installation

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"time"

	"github.com/firebreak-dev/firebreak/internal/serve/config"
)

// Executable returns the absolute path of the running program. Unlike [os.Executable], it also
// works without /proc.
func Executable() (string, error) {
	if path, err := os.Executable(); err == nil {
		return path, nil
	}
	path, err := exec.LookPath(os.Args[0])
	if err != nil {
		return "", fmt.Errorf("find the path of this program: %w: start it by its full path", err)
	}
	return filepath.Abs(path)
}

// WithChild runs a role as a child process while work runs. program is the path of firebreak. If
// the child ends first, the context of work ends, and the error has the child's log.
func (l Layout) WithChild(
	ctx context.Context, program string, role config.Role, work func(context.Context) error,
) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var log bytes.Buffer
	c := exec.CommandContext(ctx, program, l.runArgs(role)...)
	c.Stderr, c.WaitDelay, c.SysProcAttr = &log, 15*time.Second, endWithParent()
	c.Stdin = &bytes.Reader{} // nil would need /dev/null
	c.Stdout = io.Discard
	c.Cancel = func() error { return c.Process.Signal(syscall.SIGTERM) }
	if l.Owner != nil {
		c.SysProcAttr.Credential = &syscall.Credential{Uid: uint32(l.Owner.UID), Gid: uint32(l.Owner.GID)}
	}
	if err := c.Start(); err != nil {
		return fmt.Errorf("start the %s process: %w", role, err)
	}
	early := make(chan bool, 1)
	go func() {
		_ = c.Wait() // its log says more
		early <- ctx.Err() == nil
		cancel()
	}()
	err := work(ctx)
	cancel()
	if <-early {
		return fmt.Errorf("the %s process exited:\n%s", role, log.Bytes())
	}
	return err
}
