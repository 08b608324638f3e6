//go:build integration

package issuing

import (
	"context"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/client"
	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/lab/exectest"
	"github.com/firebreak-dev/firebreak/internal/lab/gobuild"
	"github.com/firebreak-dev/firebreak/internal/lab/loopback"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
)

var (
	build = sync.OnceValues(func() (string, error) { return gobuild.Program(context.Background(), "cmd/firebreak") })
	poll  = exectest.Poll{Within: 3 * time.Minute, Every: 500 * time.Millisecond}
)

// Most tests here wait for minutes, so all run at once.
func TestMain(m *testing.M) {
	if err := flag.Set("test.parallel", "8"); err != nil {
		panic(err)
	}
	os.Exit(m.Run())
}

// fleet is a global node and a router that init has made, and the hosts that have joined them.
type fleet struct {
	t              *testing.T
	program, dir   string
	global, router *process
	operator       identity.Files
	polite         bool // hosts that join get a low priority, so that they do not starve other tests
}

// process is one role on a host with an address of its own.
type process struct {
	exectest.Process
	role, name, dir, ip string
}

func (p *process) files() identity.Files {
	base := filepath.Join(p.dir, "tls", p.role)
	return identity.Files{Cert: base + ".pem", Key: base + ".key", CA: base + "-ca.pem"}
}

func (p *process) socket() string { return filepath.Join(p.dir, "region.sock") }

func newFleet(t *testing.T, initFlags ...string) *fleet {
	t.Helper()
	return newFleetOf(t, build, initFlags...)
}

// newFleetOf is newFleet with the program that a function builds.
func newFleetOf(t *testing.T, build func() (string, error), initFlags ...string) *fleet {
	t.Helper()
	t.Parallel()
	f := &fleet{t: t}
	var err error
	f.program, err = build()
	f.check(err)
	f.dir, err = os.MkdirTemp("", "fb") // the paths of sockets must be short
	f.check(err)
	t.Cleanup(func() { _ = os.RemoveAll(f.dir) })
	ip := loopback.Host()
	f.global, f.router = f.newProcess("global", "first", ip), f.newProcess("router", "first", ip)
	f.must(append([]string{"init", "--fleet", "acme", "--name", "first", "--dir", f.global.dir, "--address", ip},
		initFlags...)...)
	dir := filepath.Join(f.global.dir, "operator")
	f.operator = identity.Files{Cert: dir + "/operator.pem", Key: dir + "/operator.key", CA: dir + "/ca.pem"}
	f.start(f.global, f.program)
	f.start(f.router, f.program)
	return f
}

func (f *fleet) check(err error) {
	f.t.Helper()
	if err != nil {
		f.t.Fatal(err)
	}
}

func (f *fleet) newProcess(role, name, ip string) *process {
	p := &process{role: role, name: name, dir: filepath.Join(f.dir, name), ip: ip}
	p.Log = filepath.Join(f.dir, name+"-"+role+".log")
	f.t.Cleanup(func() {
		p.Kill()
		if f.t.Failed() {
			f.t.Logf("%s %s:%s", role, name, p.Tail())
		}
	})
	return p
}

func (f *fleet) command(program string, args ...string) *exec.Cmd {
	cmd := exec.Command(program, args...)
	cmd.Env = []string{"XDG_CONFIG_HOME=" + f.dir, "XDG_STATE_HOME=" + f.dir}
	return cmd
}

func (f *fleet) run(args ...string) exectest.Result {
	f.t.Helper()
	return exectest.Run(f.t, f.command(f.program, args...))
}

// must runs a command until it succeeds, and returns its output.
func (f *fleet) must(args ...string) (out string) {
	f.t.Helper()
	poll.Until(f.t, strings.Join(args[:min(2, len(args))], " "), func() error {
		r := f.run(args...)
		if out = r.Out; r.Code != 0 {
			return fmt.Errorf("%v", r)
		}
		return nil
	})
	return out
}

// start runs a process that has its files.
func (f *fleet) start(p *process, program string) {
	f.t.Helper()
	f.check(p.Start(f.command(program, "run", "--role", p.role, "-c", filepath.Join(p.dir, p.role+".toml"))))
}

// restart stops a process, and starts it with a program.
func (f *fleet) restart(p *process, program string) {
	f.t.Helper()
	f.check(p.Signal(syscall.SIGTERM))
	p.Wait(poll.Within)
	f.start(p, program)
}

// token returns the line that token create prints.
func (f *fleet) token(flags ...string) string {
	f.t.Helper()
	return f.must(append([]string{"token", "create"}, flags...)...)
}

// join starts a new host as a container would.
func (f *fleet) join(token, role, name string) *process {
	f.t.Helper()
	p := f.newProcess(role, name, loopback.Host())
	words := []string{f.program, "run", "--join", "--name", name, "--address", p.ip, "--dir", p.dir}
	if f.polite {
		words = append([]string{"nice"}, words...)
	}
	cmd := f.command(words[0], words[1:]...)
	cmd.Env = append(cmd.Env, "FIREBREAK_TOKEN="+token)
	f.check(p.Start(cmd))
	return p
}

// logs waits until each process has logged a text.
func (f *fleet) logs(text string, all ...*process) {
	f.t.Helper()
	poll.Until(f.t, text, func() error {
		for _, p := range all {
			if log, _ := os.ReadFile(p.Log); !strings.Contains(string(log), text) {
				return fmt.Errorf("not in the log of %s:%s", p.name, p.Tail())
			}
		}
		return nil
	})
}

// client returns a client that makes new connections for each call.
func (f *fleet) client(as identity.Files, to client.Settings) *client.Client {
	f.t.Helper()
	to.Cert, to.Key, to.CA = as.Cert, as.Key, as.CA
	c, err := client.New(client.Config{Settings: to, Context: client.DevContext, Timeout: time.Minute})
	f.check(err)
	return c
}

func (f *fleet) routerClient() *client.Client {
	return f.client(f.operator, client.Settings{Router: []string{f.router.ip + ":7601"}})
}

// shows waits until holds accepts what the router says of the fleet.
func (f *fleet) shows(what string, holds func(*routerv1.FleetResponse) bool) {
	f.t.Helper()
	poll.Until(f.t, what, func() error {
		return f.routerClient().AskRouter(f.t.Context(), func(ctx context.Context, conn *client.Conn) error {
			got, err := conn.Router().Fleet(ctx, &routerv1.FleetRequest{Edges: true})
			if err == nil && !holds(got) {
				err = fmt.Errorf("complete %v, %d processes, alarms %v", got.GetComplete(), len(got.GetProcesses()),
					got.GetTroubles())
			}
			return err
		})
	})
}

// settled waits until the router expects a number of processes and has no alarm. Flapping does not
// count: nodes that get no processor lose their peers, and that alarm lasts ten minutes.
func (f *fleet) settled(processes int) {
	f.t.Helper()
	f.shows("nothing needs attention", func(got *routerv1.FleetResponse) bool {
		return got.GetComplete() && len(got.GetProcesses()) == processes &&
			!slices.ContainsFunc(got.GetTroubles(), func(t *routerv1.Trouble) bool {
				return t.GetKind() != string(alarm.Flapping)
			})
	})
}

// publish publishes a machine of an app on a worker.
func (f *fleet) publish(p *process, id, app, address string) {
	f.t.Helper()
	f.must("machine", "publish", id, "--app", app, "--address", address, "--port", "http=80/tcp", "--socket", p.socket())
}
