//go:build integration

package process

import (
	"context"
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/firebreak-dev/firebreak/cmd/firebreak/internal/checkpointcmd"
	"github.com/firebreak-dev/firebreak/cmd/firebreak/internal/cli"
	"github.com/firebreak-dev/firebreak/cmd/firebreak/internal/devcmd"
	"github.com/firebreak-dev/firebreak/internal/dev/loopback"
	"github.com/firebreak-dev/firebreak/internal/testkit/exectest"
	"github.com/firebreak-dev/firebreak/internal/testkit/harness"
	"github.com/firebreak-dev/firebreak/router/catalog"
)

// process is one role of the fleet, started from its file. The name of its host is unique.
type process struct {
	*harness.Host
	f    *fleet
	role string
}

// start starts the process, and does not wait for it.
func (p *process) start() {
	p.f.t.Helper()
	p.Launch(p.f.t, p.role, p.RoleCommand(p.role))
}

// stop is SIGTERM: the process drains and exits 0.
func (p *process) stop() {
	p.f.t.Helper()
	if !p.Process(p.role).Running() {
		p.f.t.Fatalf("%s has ended by itself", p.Name)
	}
	if code := p.Stop(p.role); code != 0 {
		p.f.t.Errorf("%s exits with %d after SIGTERM", p.Name, code)
	}
}

// fleet is a fleet of processes on this host.
type fleet struct {
	*harness.Fleet
	t         *testing.T
	host      string // of all processes
	port      int    // taken last
	processes []*process
	globals   []string          // gRPC addresses
	routers   []string          // gRPC addresses
	workers   map[string]string // region/name: gRPC address
	more      string            // of the files of region and global nodes
	sockets   bool              // new region nodes listen on their hosts' sockets
	truth     []machine
	edge      *catalog.Client
}

// newFleet returns an empty fleet, whose processes end with the test.
func newFleet(t *testing.T) *fleet {
	t.Helper()
	f := &fleet{Fleet: harness.New(t), t: t, host: loopback.Host(), port: 7000, workers: map[string]string{}}
	f.must("tls", "init", "--fleet", "acme", "--dir", f.path("ca"))
	f.issue("operator", "", "ops")
	f.issue("client", "", "edge")
	f.issue("client", "", "tool--reader")
	return f
}

func (f *fleet) address() string {
	f.port++
	return fmt.Sprintf("%s:%d", f.host, f.port)
}

func (f *fleet) path(parts ...string) string {
	return filepath.Join(append([]string{f.Dir}, parts...)...)
}

// run runs a command in this process. The tests poll commands that read, and a start of the
// binary costs several times as much as a command.
func (f *fleet) run(args ...string) exectest.Result {
	ctx, cancel := context.WithTimeout(f.t.Context(), harness.Patience)
	defer cancel()
	var out, errs strings.Builder
	code := cli.Main(ctx, cli.Config{
		Args: args, In: strings.NewReader(""), Out: &out, Err: &errs,
		Extra: []*cobra.Command{devcmd.Command("test"), checkpointcmd.Command()},
	})
	return exectest.Result{Code: code, Out: out.String(), Err: errs.String()}
}

// must runs a command once. It has to succeed.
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

// as gives the flags that call as the operator, the reader or the edge.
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
	p := &process{Host: f.AddHostIn(nil, unique, f.host), f: f, role: role}
	if role == "region" && f.sockets {
		text = fmt.Sprintf("socket = %q\n%s", p.Socket(), text)
	}
	p.Env = []string{clockFile + "=" + f.path(unique+".clock")}
	f.must("config", "check", p.Write(f.t, role+".toml", text), "--role", role)
	f.processes = append(f.processes, p)
	return p
}

// step waits until check has nothing to say. Check must change nothing.
func (f *fleet) step(name string, check func() error) {
	f.t.Helper()
	harness.AwaitCommands(f.t, name, check)
}

// awaitReady waits until the node at an address has caught up with its peers, and so accepts commands.
func (f *fleet) awaitReady(address string) {
	f.t.Helper()
	f.step(address+" is ready", func() error {
		if s := f.status("--node", address); len(s) == 0 || !s[0].Ready {
			return fmt.Errorf("its status is %+v", s)
		}
		return nil
	})
}

// at returns the flags that ask a region node as the operator.
func (f *fleet) at(worker string) []string {
	return append([]string{"--node", f.workers[worker]}, f.as("ops")...)
}

// mustAt waits until a region node is ready, and then runs a command at it once.
func (f *fleet) mustAt(worker string, args ...string) string {
	f.t.Helper()
	f.awaitReady(f.workers[worker])
	return f.must(append(args, f.at(worker)...)...)
}
