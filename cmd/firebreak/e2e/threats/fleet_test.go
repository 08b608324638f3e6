//go:build integration

package threats

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/status"

	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/lab/certtest"
	"github.com/firebreak-dev/firebreak/internal/lab/exectest"
	"github.com/firebreak-dev/firebreak/internal/lab/gobuild"
	"github.com/firebreak-dev/firebreak/internal/lab/loopback"
	"github.com/firebreak-dev/firebreak/internal/serve/config"
	"github.com/firebreak-dev/firebreak/internal/serve/join/member"
	"github.com/firebreak-dev/firebreak/internal/serve/join/token"
	"github.com/firebreak-dev/firebreak/internal/serve/rpc"
)

var poll = exectest.Poll{Within: 3 * time.Minute, Every: 300 * time.Millisecond}

// fleet has the regions iad and fra. The node thief of fra and the global node stolen are the stolen ones.
type fleet struct {
	t            *testing.T
	program, dir string
	operator     *identity.Source

	global, router, iad *process // on the first host
	peer, thief, stolen *process
	foreign             *certtest.Authority // the thief's own CA, which only the stolen global node trusts
}

// process is one role of a host.
type process struct {
	exectest.Process
	role, name, dir, ip string
}

func (p *process) files() identity.Files { return p.config().Shared().TLS.Files() }

func (p *process) keys() *identity.Source { return must(identity.Load(p.files())) }

func (p *process) configFile() string { return filepath.Join(p.dir, p.role+".toml") }

func (p *process) config() config.File { return must(config.Load(config.Role(p.role), p.configFile())) }

func (p *process) address() string { return member.AddressesOf(p.config()).GetGrpc() }

func (p *process) socket() string { return filepath.Join(p.dir, "region.sock") }

func (p *process) stop() {
	_ = p.Signal(syscall.SIGTERM) // it may have ended
	p.Wait(poll.Within)
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

// read returns "" for a missing file.
func read(path string) string {
	data, _ := os.ReadFile(path)
	return string(data)
}

func newFleet(t *testing.T) *fleet {
	f := &fleet{t: t, program: must(gobuild.Program(t.Context(), "cmd/firebreak")), foreign: certtest.New(t, "acme")}
	f.dir = must(os.MkdirTemp("", "fb")) // the paths of sockets must be short
	t.Cleanup(func() { _ = os.RemoveAll(f.dir) })
	ip := loopback.Host()
	f.global = f.newProcess("global", "first", ip)
	f.router = f.newProcess("router", "first", ip)
	f.iad = f.newProcess("region", "first", ip)
	f.do("init --fleet acme --region iad --name first --dir", f.global.dir, "--address", ip)
	f.operator = load(filepath.Join(f.global.dir, "operator"), "operator")
	f.start(f.global, f.router, f.iad)
	f.peer = f.join("peer", "--region fra")
	f.start(f.peer)
	f.publish(f.peer, "p1 --app api --address 192.0.2.2")
	f.thief = f.join("thief", "--region fra")
	f.stolen = f.join("stolen", "--role global")
	f.write(f.stolen.files().CA, read(f.stolen.files().CA)+string(f.foreign.CertPEM()))
	f.start(f.thief, f.stolen)
	f.publish(f.iad, "m1 --app web --address 192.0.2.1 --route shop.example.com")
	return f
}

// load reads the files that tls issue writes.
func load(dir, name string) *identity.Source {
	base := filepath.Join(dir, name)
	return must(identity.Load(identity.Files{Cert: base + ".pem", Key: base + ".key", CA: filepath.Join(dir, "ca.pem")}))
}

func (f *fleet) authority() string { return filepath.Join(f.global.dir, "authority") }

func (f *fleet) issue(role, name string) *identity.Source {
	dir := f.t.TempDir()
	f.do("tls issue --dir", f.authority(), "--role", role, "--name", name, "--out", dir)
	return load(dir, name)
}

func (f *fleet) check(err error) {
	f.t.Helper()
	if err != nil {
		f.t.Fatal(err)
	}
}

func (f *fleet) write(path, text string) { f.check(os.WriteFile(path, []byte(text), 0o600)) }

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

// command returns the program with the words of line, followed by args.
func (f *fleet) command(line string, args ...string) *exec.Cmd {
	cmd := exec.Command(f.program, append(strings.Fields(line), args...)...)
	cmd.Env = []string{"XDG_CONFIG_HOME=" + f.dir, "XDG_STATE_HOME=" + f.dir}
	return cmd
}

func (f *fleet) run(line string, args ...string) exectest.Result {
	return exectest.Run(f.t, f.command(line, args...))
}

// do repeats a command until it succeeds, and returns its output.
func (f *fleet) do(line string, args ...string) string {
	f.t.Helper()
	return f.prints("", line, args...)
}

// prints is do, but also waits until the output matches a pattern.
func (f *fleet) prints(pattern, line string, args ...string) (out string) {
	f.t.Helper()
	poll.Until(f.t, line, func() error {
		r := f.run(line, args...)
		out = r.Out
		if r.Code != 0 || !regexp.MustCompile(pattern).MatchString(out) {
			return fmt.Errorf("want %q, got %v", pattern, r)
		}
		return nil
	})
	return out
}

// holds waits until a file matches a pattern.
func (f *fleet) holds(path, pattern string) {
	f.t.Helper()
	poll.Until(f.t, path, func() error {
		if !regexp.MustCompile(pattern).MatchString(read(path)) {
			return fmt.Errorf("it lacks %q", pattern)
		}
		return nil
	})
}

func (f *fleet) start(all ...*process) {
	for _, p := range all {
		f.check(p.Start(f.command("run --role", p.role, "-c", p.configFile())))
	}
}

func (f *fleet) token(flags string) token.Token {
	return must(token.Parse(f.do("token create "+flags, "--node", f.global.address())))
}

// join gives a new host its files, and does not start it.
func (f *fleet) join(name, tokenFlags string) *process { return f.joinWith(f.token(tokenFlags), name) }

func (f *fleet) joinWith(t token.Token, name string) *process {
	p := f.newProcess(string(t.Role), name, loopback.Host())
	f.do("join", t.Text(), "--name", name, "--address", p.ip, "--dir", p.dir)
	return p
}

func (f *fleet) publish(p *process, machine string) {
	f.t.Helper()
	f.do("machine publish --port http=80/tcp "+machine, "--socket", p.socket())
}

func (f *fleet) dial(as *identity.Source, to *process) *grpc.ClientConn {
	conn := must(rpc.Dial(to.address(), as, func(identity.ID) error { return nil }, rpc.Patient()))
	f.t.Cleanup(func() { _ = conn.Close() })
	return conn
}

// ping makes a call that every role may make, on a new connection.
func (f *fleet) ping(as *identity.Source, to *process) error {
	_, err := grpc_health_v1.NewHealthClient(f.dial(as, to)).Check(f.t.Context(), &grpc_health_v1.HealthCheckRequest{})
	return err
}

func (f *fleet) admits(p *process, caller *identity.Source) {
	f.t.Helper()
	poll.Until(f.t, p.name+" admits "+caller.ID().Name, func() error { return f.ping(caller, p) })
}

// refuses waits until a process is up, and checks that it refuses a caller.
func (f *fleet) refuses(p *process, caller *identity.Source) {
	f.t.Helper()
	f.admits(p, f.operator)
	if f.ping(caller, p) == nil {
		f.t.Errorf("%s %s admits %v", p.role, p.name, caller.ID())
	}
}

func (f *fleet) wantDenied(_ any, err error) {
	f.t.Helper()
	if status.Code(err) != codes.PermissionDenied {
		f.t.Errorf("got %v, want PermissionDenied", err)
	}
}
