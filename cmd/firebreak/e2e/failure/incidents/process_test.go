//go:build integration

package incidents

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"time"

	"github.com/google/renameio/v2"

	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/testkit/diskfault"
	"github.com/firebreak-dev/firebreak/internal/testkit/exectest"
	"github.com/firebreak-dev/firebreak/internal/testkit/harness"
)

const (
	gossipPort = 7400
	grpcPort   = 7401
)

// process is one process of a fleet, on its own host. The harness does not start it: it has to
// inherit the namespace and the seccomp filter of its host's thread.
type process struct {
	exectest.Process
	*host
	f       *fleet
	role    string
	id      identity.ID
	config  string // the text of its file
	disk    diskfault.Small
	program string // empty for the fleet's
}

// String returns the name of the process as the place of an alarm.
func (p *process) String() string { return alarm.NodePath(p.id.Region, p.id.Name) }

func (p *process) grpc() string   { return fmt.Sprintf("%s:%d", p.ip, grpcPort) }
func (p *process) gossip() string { return fmt.Sprintf("%s:%d", p.ip, gossipPort) }

// cluster returns the place of the process's region, or else its role.
func (p *process) cluster() string {
	if p.role == alarm.RoleRegion {
		return "region " + p.id.Region
	}
	return p.role
}

func (p *process) path(file string) string {
	return filepath.Join(p.f.dir, p.id.Region+p.id.Name, file)
}

func (p *process) write(file, text string) {
	p.f.t.Helper()
	harness.Check(p.f.t, renameio.WriteFile(p.path(file), []byte(text), 0o600))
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
	cmd := exec.Command(cmp.Or(p.program, p.f.hub.Program), "run", "--role", p.role, "-c", p.path("config.toml"))
	harness.Check(p.f.t, p.do(func() error { return p.Start(cmd) }))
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

// awaitReady waits until a region or global node has caught up with its peers, and so accepts commands.
func (p *process) awaitReady() {
	p.f.t.Helper()
	at := []string{"--node", p.grpc()}
	if isNode(p) {
		at = []string{"--socket", p.path("socket")}
	}
	harness.AwaitCommands(p.f.t, p.String()+" is ready", func() error {
		r := p.f.runInside(append([]string{"status", "-o", "json"}, at...)...)
		var s status
		if json.Unmarshal([]byte(r.Out), &s) != nil || len(s.Nodes) == 0 || !s.Nodes[0].Ready {
			return errors.New(r.String())
		}
		return nil
	})
}

func (p *process) signal(s syscall.Signal) {
	p.f.t.Helper()
	harness.Check(p.f.t, p.Signal(s))
}

func (p *process) stop() {
	p.f.t.Helper()
	p.signal(syscall.SIGTERM)
	if code := p.Wait(harness.Patience); code != 0 {
		p.f.t.Fatalf("%v exits with %d after SIGTERM", p, code)
	}
}

func each(all []*process, do func(*process)) {
	for _, p := range all {
		do(p)
	}
}
