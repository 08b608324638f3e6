package exectest

import (
	"os"
	"os/exec"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// Process is a program that a test starts, ends and starts again. It is not safe for concurrent use.
type Process struct {
	Log string // file for the standard error of all its starts; required

	cmd *exec.Cmd // nil while it is down
}

// Start starts a command as the process. The kernel kills it when the calling thread ends, so a
// test that is killed leaves nothing behind.
func (p *Process) Start(cmd *exec.Cmd) error {
	log, err := os.OpenFile(p.Log, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	defer log.Close() // the child has its own
	cmd.Stderr, cmd.SysProcAttr = log, &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	if err := cmd.Start(); err != nil {
		return err
	}
	p.cmd = cmd
	return nil
}

// Signal sends a signal to the process, which must have been started.
func (p *Process) Signal(s syscall.Signal) error { return p.cmd.Process.Signal(s) }

// Running reports whether the process has been started, and has not ended.
func (p *Process) Running() bool {
	if p.cmd == nil {
		return false
	}
	var info unix.Siginfo // stays zero while the process runs
	err := unix.Waitid(unix.P_PID, p.cmd.Process.Pid, &info, unix.WEXITED|unix.WNOHANG|unix.WNOWAIT, nil)
	return err == nil && info.Signo == 0
}

// Wait waits for the end of the process, which must have been started, and kills it after a limit.
// It returns the exit code, or -1 if a signal ended the process.
func (p *Process) Wait(limit time.Duration) int {
	cmd := p.cmd
	hung := time.AfterFunc(limit, func() { _ = cmd.Process.Kill() })
	defer hung.Stop()
	_ = cmd.Wait() // the exit code says it
	p.cmd = nil
	return cmd.ProcessState.ExitCode()
}

// Kill ends the process with SIGKILL, unless it is down.
func (p *Process) Kill() {
	if p.cmd != nil {
		_ = p.cmd.Process.Kill() // fails if it has ended
		_ = p.cmd.Wait()         // reports the signal
		p.cmd = nil
	}
}

// Tail returns the last lines of the log, indented.
func (p *Process) Tail() string {
	const most = 6
	text, _ := os.ReadFile(p.Log) // there is none if the process never ran
	lines := strings.Split(strings.TrimSpace(string(text)), "\n")
	return "\n  " + strings.Join(lines[max(0, len(lines)-most):], "\n  ")
}
