//go:build integration

package process

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/spf13/cobra"

	"github.com/firebreak-dev/firebreak/cmd/firebreak/checkpointcmd"
	"github.com/firebreak-dev/firebreak/cmd/firebreak/cli"
	"github.com/firebreak-dev/firebreak/cmd/firebreak/dev"
	"github.com/firebreak-dev/firebreak/internal/lab/exectest"
	"github.com/firebreak-dev/firebreak/internal/lab/gobuild"
	"github.com/firebreak-dev/firebreak/internal/lab/loopback"
	"github.com/firebreak-dev/firebreak/router/catalog"
)

// process is one role of the fleet, started from its file.
type process struct {
	exectest.Process
	f    *fleet
	role string
	name string // unique
	file string
}

// start starts the binary. It ends with the test at the latest.
func (p *process) start() {
	p.f.t.Helper()
	cmd := exec.Command(p.f.binary, "run", "--role", p.role, "-c", p.file)
	cmd.Env = append(os.Environ(), clockFile+"="+p.f.path(p.name+".clock"))
	if err := p.Start(cmd); err != nil {
		p.f.t.Fatalf("start %s: %v", p.name, err)
	}
}

// stop is SIGTERM: the process drains and exits 0.
func (p *process) stop() {
	p.f.t.Helper()
	if err := p.Signal(syscall.SIGTERM); err != nil {
		p.f.t.Fatalf("stop %s: %v", p.name, err)
	}
	begun := time.Now()
	if code := p.Wait(time.Minute); code != 0 {
		p.f.t.Errorf("%s exits with %d after SIGTERM:%s", p.name, code, p.Tail())
	}
	p.f.t.Logf("%5.1f s  %s stops", time.Since(begun).Seconds(), p.name)
}

// fleet is a fleet of processes on this host.
type fleet struct {
	t         *testing.T
	dir       string
	host      string // of all processes
	binary    string
	port      int // taken last
	processes []*process
	globals   []string          // gRPC addresses
	routers   []string          // gRPC addresses
	workers   map[string]string // region/name: gRPC address
	more      string            // of the files of region and global nodes
	truth     []machine
	edge      *catalog.Client
}

var program = sync.OnceValues(func() (string, error) { return gobuild.Program(context.Background(), "cmd/firebreak") })

// build returns an empty fleet of the real binary.
func build(t *testing.T) *fleet {
	t.Helper()
	binary, err := program()
	if err != nil {
		t.Fatal(err)
	}
	return newFleet(t, binary)
}

// newFleet returns an empty fleet, whose processes end with the test.
func newFleet(t *testing.T, binary string) *fleet {
	t.Helper()
	f := &fleet{t: t, dir: t.TempDir(), host: loopback.Host(), binary: binary, port: 7000, workers: map[string]string{}}
	t.Cleanup(func() {
		for _, p := range f.processes {
			if t.Failed() {
				t.Logf("%s:%s", p.name, p.Tail())
			}
			p.Kill()
		}
	})
	f.must("tls", "init", "--fleet", "acme", "--dir", f.path("ca"))
	f.issue("operator", "", "ops")
	f.issue("client", "", "edge")
	return f
}

func (f *fleet) address() string {
	f.port++
	return fmt.Sprintf("%s:%d", f.host, f.port)
}

func (f *fleet) path(parts ...string) string {
	return filepath.Join(append([]string{f.dir}, parts...)...)
}

// run runs a command in this process. The tests repeat commands while they wait, and a start of the
// binary costs several times as much as a command.
func (f *fleet) run(args ...string) exectest.Result {
	ctx, cancel := context.WithTimeout(f.t.Context(), time.Minute)
	defer cancel()
	var out, errs strings.Builder
	code := cli.Main(ctx, cli.Config{
		Args: args, In: strings.NewReader(""), Out: &out, Err: &errs,
		Extra: []*cobra.Command{dev.Command("test"), checkpointcmd.Command()},
	})
	return exectest.Result{Code: code, Out: out.String(), Err: errs.String()}
}

// must runs a command that has to succeed.
func (f *fleet) must(args ...string) string {
	f.t.Helper()
	r := f.run(args...)
	if r.Code != 0 {
		f.t.Fatalf("firebreak %s: %v", strings.Join(args, " "), r)
	}
	return r.Out
}

func (f *fleet) issue(role, region, name string) {
	f.t.Helper()
	f.must("tls", "issue", "--dir", f.path("ca"), "--role", role, "--region", region, "--name", name, "--host", f.host, "--out", f.tlsDir(region, name))
}

func (f *fleet) tlsDir(region, name string) string { return f.path("tls", region+"-"+name) }

// as gives the flags that call as the operator or the edge.
func (f *fleet) as(name string) []string {
	dir := f.tlsDir("", name)
	return []string{"--cert", filepath.Join(dir, name+".pem"), "--key", filepath.Join(dir, name+".key"), "--ca", filepath.Join(dir, "ca.pem")}
}

// add writes a role's file and returns its process, not started.
func (f *fleet) add(role, region, name, text string) *process {
	f.t.Helper()
	unique := strings.TrimPrefix(region+"-"+name, "-")
	dir := f.tlsDir(region, name)
	text = fmt.Sprintf("fleet = \"acme\"\nnode = %q\ndata = %q\n%s[tls]\ncert = %q\nkey = %q\nca = %q\n", name, f.path("data", unique), text,
		filepath.Join(dir, name+".pem"), filepath.Join(dir, name+".key"), filepath.Join(dir, "ca.pem"))
	p := &process{f: f, role: role, name: unique, file: f.path(unique + ".toml")}
	p.Log = f.path(unique + ".log")
	if err := os.WriteFile(p.file, []byte(text), 0o600); err != nil {
		f.t.Fatal(err)
	}
	f.must("config", "check", p.file, "--role", role)
	f.processes = append(f.processes, p)
	return p
}

// step waits until check has nothing to say, within bound.
func (f *fleet) step(name string, bound time.Duration, check func() error) {
	f.t.Helper()
	exectest.Poll{Within: bound, Every: 200 * time.Millisecond}.Until(f.t, name, check)
}

func (f *fleet) signal(name string, s syscall.Signal) func() {
	return func() {
		f.each(name, func(p *process) {
			if err := p.Signal(s); err != nil {
				f.t.Fatal(err)
			}
		})
	}
}
