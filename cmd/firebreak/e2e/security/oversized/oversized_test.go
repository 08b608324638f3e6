//go:build integration

package oversized

import (
	"strings"
	"testing"

	"github.com/prometheus/procfs"

	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/serve/config"
	"github.com/firebreak-dev/firebreak/internal/testkit/harness"
)

// advisedMB is what the guide gives its example node, and the other roles when they are idle.
var advisedMB = map[string]uint64{"region": 180, "global": 152, "router": 144, "edge": 138}

// process is the only role of a host.
type process struct {
	*harness.Host
	role      string
	pid       int
	advisedMB uint64
	file      config.File
}

// start joins a host with more settings. $IP in them is the host's address.
func start(t *testing.T, f *harness.Fleet, role, settings string, tokenFlags ...string) *process {
	p := &process{Host: f.AddHost(role + "-2"), role: role, advisedMB: advisedMB[role]}
	p.Prepare(t, f.Operator.Token(t, tokenFlags...))
	p.Write(t, role+".toml", p.Read(role+".toml")+"\n"+strings.ReplaceAll(settings, "$IP", p.IP))
	p.launch(t)
	var err error
	p.file, err = config.Load(config.Role(role), p.Path(role+".toml"))
	harness.Check(t, err)
	return p
}

func (p *process) launch(t *testing.T) {
	cmd := p.RoleCommand(p.role)
	p.Launch(t, p.role, cmd)
	p.pid = cmd.Process.Pid
	p.AwaitReady(t, p.role)
}

// survives checks the peak of the process's memory. It then restarts the process, so that no request is
// charged for the garbage of another.
func (p *process) survives(t *testing.T, what string) {
	t.Helper()
	if _, err := p.Admin(p.role, "/readyz"); err != nil {
		t.Fatalf("after %s, the %s is not ready: %v%s", what, p.role, err, p.Process(p.role).Tail())
	}
	proc, err := procfs.NewProc(p.pid)
	harness.Check(t, err)
	status, err := proc.NewStatus()
	harness.Check(t, err)
	peak := (status.VmHWM - status.RssFile) / 1e6 // under a cap, the kernel drops the pages of the program's file
	t.Logf("%s: %3d MB for %s", p.role, peak, what)
	if peak > p.advisedMB {
		t.Errorf("%s took the %s to %d MB, and the guide advises %d", what, p.role, peak, p.advisedMB)
	}
	p.Stop(p.role)
	p.launch(t)
}

func TestEachListenerRefusesItsCostliestInputWithinTheAdvisedMemory(t *testing.T) {
	f := harness.New(t)
	first := f.AddHost("first")
	first.Init(t, "--region", "iad")
	dir := first.Path("operator")
	operator, err := identity.Load(identity.Files{Cert: dir + "/operator.pem", Key: dir + "/operator.key", CA: dir + "/ca.pem"})
	harness.Check(t, err)

	const postgres = "[postgres]\nlisten = '$IP:7604'\n"
	node := start(t, f, "region", postgres, "--region", "iad")
	router := start(t, f, "router", postgres, "--role", "router")
	global := start(t, f, "global", "", "--role", "global")
	edge := start(t, f, "edge", "", "--role", "edge", "--region", "iad")

	t.Run("HTTP", func(t *testing.T) { floodHTTP(t, node, router) })
	t.Run("gRPC", func(t *testing.T) {
		for _, p := range []*process{node, router, global} {
			floodGRPC(t, p, dialAs(t, p, operator))
		}
		floodGRPC(t, edge, dialPlain(t, edge.file.(*config.Edge).XDS.Listen))
	})
	t.Run("PostgreSQL", func(t *testing.T) {
		floodPostgres(t, node, "firebreak")
		router.advisedMB += 250 // for a router that gets queries
		floodPostgres(t, router, "merged")
	})
	t.Run("bytes", func(t *testing.T) {
		region := node.file.(*config.Region)
		floodTCP(t, node, region.Admin, region.GRPC.Listen, region.HTTP.Listen, region.Postgres.Listen)
		floodTCP(t, edge, edge.file.(*config.Edge).DNS.Listen, edge.file.(*config.Edge).XDS.Listen)
		floodJoin(t, global)
	})
	t.Run("datagrams", func(t *testing.T) {
		floodUDP(t, node, node.file.(*config.Region).Gossip.Listen)
		floodUDP(t, global, global.file.(*config.Global).Gossip.Listen)
		floodUDP(t, edge, edge.file.(*config.Edge).DNS.Listen)
	})
}
