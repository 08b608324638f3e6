package health

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/google/renameio/v2"

	"github.com/firebreak-dev/firebreak/internal/fleet/trouble"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/lab/store/diskfault"
)

const (
	gossipPort = 7400
	grpcPort   = 7401
)

// process is one process of a fleet, on its own host.
type process struct {
	*host
	f      *fleet
	role   string
	id     identity.ID
	config string // the text of its file
	disk   diskfault.Small

	cmd *exec.Cmd // nil while it is down
}

// String returns the name of the process as the place of a trouble.
func (p *process) String() string { return trouble.NodePath(p.id.Region, p.id.Name) }

func (p *process) grpc() string   { return fmt.Sprintf("%s:%d", p.ip, grpcPort) }
func (p *process) gossip() string { return fmt.Sprintf("%s:%d", p.ip, gossipPort) }

// cluster returns the place of the process's region, or else its role.
func (p *process) cluster() string {
	if p.role == trouble.RoleRegion {
		return "region " + p.id.Region
	}
	return p.role
}

func (p *process) path(file string) string {
	return filepath.Join(p.f.dir, p.id.Region+p.id.Name, file)
}

func (p *process) write(file, text string) {
	p.f.t.Helper()
	check(p.f.t, renameio.WriteFile(p.path(file), []byte(text), 0o600))
}

// certify gives the process a new certificate, which it notices by itself.
func (p *process) certify(ttl time.Duration, host string) {
	p.f.t.Helper()
	p.f.issue(p.id, p.path(""), ttl, host)
}

func (p *process) start() {
	p.f.t.Helper()
	p.startWith(p.config)
}

func (p *process) startWith(config string) {
	p.f.t.Helper()
	p.write("config.toml", config)
	log, err := os.OpenFile(p.path("log"), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	check(p.f.t, err)
	defer log.Close()
	cmd := exec.Command(p.f.binary, "run", "--role", p.role, "-c", p.path("config.toml"))
	cmd.Stderr, cmd.SysProcAttr = log, &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	check(p.f.t, p.do(cmd.Start))
	p.cmd = cmd
}

// awaitRunning waits until the process has recorded its start, so that its end counts as a crash.
func (p *process) awaitRunning(since time.Time) {
	p.f.t.Helper()
	p.f.eventually(p.String()+" runs", func() error {
		info, err := os.Stat(filepath.Join(p.disk.Dir, ".running"))
		if err == nil && info.ModTime().Before(since) {
			return fmt.Errorf("the last start that it has recorded was at %v", info.ModTime())
		}
		return err
	})
}

func (p *process) signal(s syscall.Signal) {
	p.f.t.Helper()
	check(p.f.t, p.cmd.Process.Signal(s))
}

// wait waits for the end of the process, and returns its exit code.
func (p *process) wait() int {
	cmd := p.cmd
	hung := time.AfterFunc(patience, func() { _ = cmd.Process.Kill() })
	defer hung.Stop()
	_ = cmd.Wait() // the exit code says it
	p.cmd = nil
	return cmd.ProcessState.ExitCode()
}

func (p *process) kill() {
	if p.cmd != nil {
		_ = p.cmd.Process.Kill() // fails if it has ended
		p.wait()
	}
}

func (p *process) stop() {
	p.f.t.Helper()
	p.signal(syscall.SIGTERM)
	if code := p.wait(); code != 0 {
		p.f.t.Fatalf("%v exits with %d after SIGTERM", p, code)
	}
}

// tail returns the end of the process's log.
func (p *process) tail() string {
	text, _ := os.ReadFile(p.path("log")) // it has none if it never ran
	lines := strings.Split(strings.TrimSpace(string(text)), "\n")
	return p.String() + ":\n  " + strings.Join(lines[max(0, len(lines)-4):], "\n  ")
}

func each(all []*process, do func(*process)) {
	for _, p := range all {
		do(p)
	}
}
