package realproxy

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"time"

	"github.com/firebreak-dev/firebreak/internal/dev/real"
)

// stopWithin is how long a process has to end after SIGTERM.
const stopWithin = 5 * time.Second

// process is a child process. The kernel tells it to stop if this process ends.
type process struct {
	name, log string
	pid       int
	ended     chan struct{}
	result    error // of its end; set before ended is closed
}

// start starts a program in a directory, and appends its output to the file log there.
func start(dir string, env []string, program string, args ...string) (*process, error) {
	p := &process{name: filepath.Base(program), log: filepath.Join(dir, "log"), ended: make(chan struct{})}
	log, err := os.OpenFile(p.log, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return nil, err
	}
	defer log.Close() // the child has its own
	cmd := exec.Command(program, args...)
	cmd.Env, cmd.Stdout, cmd.Stderr = append(os.Environ(), env...), log, log
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGTERM}
	err = real.StartChild(cmd, func(err error) {
		p.result = err
		close(p.ended)
	})
	if err != nil {
		return nil, err
	}
	p.pid = cmd.Process.Pid
	return p, nil
}

// err returns an error if the process has ended.
func (p *process) err() error {
	select {
	case <-p.ended:
		return fmt.Errorf("the process exited (%v)", p.result)
	default:
		return nil
	}
}

// stop tells the process to end, and kills it if it does not.
func (p *process) stop() {
	if p.err() != nil {
		return
	}
	_ = syscall.Kill(p.pid, syscall.SIGTERM) // fails if it has just ended
	select {
	case <-p.ended:
	case <-time.After(stopWithin):
		p.kill()
	}
}

// kill ends the process and its workers at once.
func (p *process) kill() {
	_ = syscall.Kill(-p.pid, syscall.SIGKILL) // fails if it has just ended
	<-p.ended
}
