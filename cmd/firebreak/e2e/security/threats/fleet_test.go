//go:build integration

package threats

import (
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/status"

	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/serve/config"
	"github.com/firebreak-dev/firebreak/internal/serve/join/renewal"
	"github.com/firebreak-dev/firebreak/internal/serve/join/token"
	"github.com/firebreak-dev/firebreak/internal/serve/rpc"
	"github.com/firebreak-dev/firebreak/internal/testkit/certtest"
	"github.com/firebreak-dev/firebreak/internal/testkit/exectest"
	"github.com/firebreak-dev/firebreak/internal/testkit/harness"
)

// fleet has the regions iad and fra. The node thief of fra and the global node stolen are the stolen ones.
type fleet struct {
	*harness.Fleet
	t        *testing.T
	operator *identity.Source

	global, router, iad *process // on the first host
	peer, thief, stolen *process
	foreign             *certtest.Authority // the thief's own CA, which only the stolen global node trusts
}

// process is one role of a host.
type process struct {
	*harness.Host
	role string
}

func (p *process) files() identity.Files { return p.Files(p.role) }

func (p *process) keys() *identity.Source { return must(identity.Load(p.files())) }

func (p *process) config() config.File {
	return must(config.Load(config.Role(p.role), p.Path(p.role+".toml")))
}

func (p *process) address() string { return renewal.AddressesOf(p.config()).GetGrpc() }

func (p *process) stop() { p.Stop(p.role) }

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func newFleet(t *testing.T) *fleet {
	f := &fleet{Fleet: harness.New(t), t: t, foreign: certtest.New(t, "acme")}
	first := f.AddHost("first")
	first.Init(t, "--region", "iad")
	f.global = &process{first, "global"}
	f.router = &process{first, "router"}
	f.iad = &process{first, "region"}
	f.operator = load(first.Path("operator"), "operator")
	f.peer = f.join("peer", "--region fra")
	f.start(f.peer)
	f.publish(f.peer, "p1 --app api --address 192.0.2.2")
	f.thief = f.join("thief", "--region fra")
	f.stolen = f.join("stolen", "--role global")
	f.stolen.Write(t, "tls/global-ca.pem", read(f.stolen.files().CA)+string(f.foreign.CertPEM()))
	f.start(f.thief, f.stolen)
	f.publish(f.iad, "m1 --app web --address 192.0.2.1 --route shop.example.com")
	f.AwaitSeen(t, first, f.peer.Host, f.thief.Host, f.stolen.Host)
	return f
}

// load reads the files that tls issue writes.
func load(dir, name string) *identity.Source {
	base := filepath.Join(dir, name)
	return must(identity.Load(identity.Files{Cert: base + ".pem", Key: base + ".key", CA: filepath.Join(dir, "ca.pem")}))
}

func (f *fleet) authority() string { return f.global.Path("authority") }

func (f *fleet) issue(role, name string) *identity.Source {
	dir := f.t.TempDir()
	f.do("tls issue --dir", f.authority(), "--role", role, "--name", name, "--out", dir)
	return load(dir, name)
}

// try runs the program once, with the words of line followed by args.
func (f *fleet) try(line string, args ...string) exectest.Result {
	f.t.Helper()
	return f.Operator.Try(f.t, append(strings.Fields(line), args...)...)
}

// do is try for a command that must succeed. It returns the output.
func (f *fleet) do(line string, args ...string) string {
	f.t.Helper()
	return f.Operator.Run(f.t, append(strings.Fields(line), args...)...).Out
}

// prints is do for a command whose output must match a pattern.
func (f *fleet) prints(pattern, line string) {
	f.t.Helper()
	if out := f.do(line); !regexp.MustCompile(pattern).MatchString(out) {
		f.t.Errorf("%s: want %q, got %s", line, pattern, out)
	}
}

// holds waits until a file matches a pattern.
func (f *fleet) holds(path, pattern string) {
	f.t.Helper()
	harness.AwaitText(f.t, pattern, func() string { return read(path) })
}

// logs waits until the log of a process matches a pattern.
func (f *fleet) logs(p *process, pattern string) {
	f.t.Helper()
	f.holds(p.Process(p.role).Log, pattern)
}

// start starts processes, and waits until the nodes among them are ready.
func (f *fleet) start(all ...*process) {
	f.t.Helper()
	for _, p := range all {
		p.Start(f.t, p.role)
	}
	for _, p := range all {
		if p.role == "global" || p.role == "region" {
			p.AwaitReady(f.t, p.role)
		}
	}
}

// token creates a token at the honest global node.
func (f *fleet) token(flags string) token.Token {
	f.t.Helper()
	return must(token.Parse(f.Operator.Token(f.t, append(strings.Fields(flags), "--node", f.global.address())...)))
}

// join gives a new host its files, and does not start it. Its processes end with the current subtest.
func (f *fleet) join(name, tokenFlags string) *process { return f.joinWith(f.token(tokenFlags), name) }

func (f *fleet) joinWith(t token.Token, name string) *process {
	f.t.Helper()
	h := f.AddHost(name)
	h.Prepare(f.t, t.Text())
	f.t.Cleanup(h.KillAll)
	return &process{h, string(t.Role)}
}

func (f *fleet) publish(p *process, machine string) {
	f.t.Helper()
	f.do("machine publish --port http=80/tcp "+machine, "--socket", p.Socket())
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
	harness.Await(f.t, p.Name+" admits "+caller.ID().Name, func() error { return f.ping(caller, p) })
}

// refuses waits until a process is up, and checks that it refuses a caller.
func (f *fleet) refuses(p *process, caller *identity.Source) {
	f.t.Helper()
	f.admits(p, f.operator)
	if f.ping(caller, p) == nil {
		f.t.Errorf("%s %s admits %v", p.role, p.Name, caller.ID())
	}
}

func (f *fleet) wantDenied(_ any, err error) {
	f.t.Helper()
	if status.Code(err) != codes.PermissionDenied {
		f.t.Errorf("got %v, want PermissionDenied", err)
	}
}
