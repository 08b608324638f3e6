package real

import (
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/dev/devfleet"
	"github.com/firebreak-dev/firebreak/internal/fleet"
)

func spec() devfleet.Spec {
	return devfleet.Spec{Regions: []fleet.Region{"nrt", "ams"}, Workers: 3, Globals: 2, Routers: 1}
}

func TestPortsAreHeldUntilTheirNodeTakesThemAndKeptWhenFree(t *testing.T) {
	p := devfleet.NewPlan(spec())
	held := newPorts()
	if err := held.assign(p.Nodes); err != nil {
		t.Fatal(err)
	}
	defer held.releaseAll()
	n := p.Of(devfleet.Region)[0]
	if lis, err := net.Listen("tcp", n.GRPC); err == nil {
		lis.Close()
		t.Error("a port of a node that is not started yet is free")
	}
	held.release(n)
	lis, err := net.Listen("tcp", n.GRPC)
	if err != nil {
		t.Fatalf("a released port is not free: %v", err)
	}
	held.releaseAll()

	again := slices.Clone(p.Nodes)
	second := newPorts()
	if err := second.assign(again); err != nil {
		t.Fatal(err)
	}
	second.releaseAll()
	lis.Close()
	for i, was := range p.Nodes {
		if taken := was == n; (again[i].GRPC != was.GRPC) != taken || again[i].Admin != was.Admin {
			t.Errorf("%v: gRPC %s was %s", was, again[i].GRPC, was.GRPC)
		}
	}
}

func TestNoOtherFleetTakesThePortOfANodeThatStarts(t *testing.T) {
	p := devfleet.NewPlan(spec())
	ours, theirs := newPorts(), newPorts()
	defer ours.releaseAll()
	defer theirs.releaseAll()
	if err := ours.assign(p.Nodes); err != nil {
		t.Fatal(err)
	}
	n := p.Of(devfleet.Region)[0]
	ours.release(n)
	if got, err := theirs.take("tcp", n.GRPC); err != nil || got == n.GRPC {
		t.Errorf("another fleet got %s (%v); the node has %s", got, err, n.GRPC)
	}
}

func TestSeedsAreOtherNodesOfTheSameCluster(t *testing.T) {
	p := devfleet.NewPlan(spec())
	held := newPorts()
	if err := held.assign(p.Nodes); err != nil {
		t.Fatal(err)
	}
	held.releaseAll()
	for _, n := range p.Nodes {
		seeds := p.Seeds(n)
		want := map[devfleet.Role]int{devfleet.Region: 2, devfleet.Global: 1, devfleet.Router: 0}[n.Role]
		if len(seeds) != want || slices.Contains(seeds, n.Gossip) {
			t.Errorf("%v has seeds %v", n, seeds)
		}
		for _, other := range p.Nodes {
			if slices.Contains(seeds, other.Gossip) && (other.Role != n.Role || other.Region != n.Region) {
				t.Errorf("%v has a seed in %v", n, other)
			}
		}
	}
}

func TestCertificatesAreMadeOnceAndSayWhoTheNodeIs(t *testing.T) {
	p := devfleet.NewPlan(spec())
	at := paths{dir: t.TempDir()}
	ca, err := at.openAuthority()
	if err != nil {
		t.Fatal(err)
	}
	first := map[string]string{}
	for round := range 2 {
		for _, n := range p.Nodes {
			files := at.identity(n.ID())
			id, err := at.issue(ca, n.ID())
			if err != nil {
				t.Fatal(err)
			}
			if id.ID() != n.ID() || filepath.Dir(files.Cert) != at.node(n) {
				t.Errorf("%v has the certificate of %v in %s", n, id.ID(), files.Cert)
			}
			cert, err := os.ReadFile(files.Cert)
			if err != nil {
				t.Fatal(err)
			}
			if round == 0 {
				first[n.String()] = string(cert)
			} else if first[n.String()] != string(cert) {
				t.Errorf("%v got another certificate", n)
			}
		}
	}
}

func TestLongDirectoriesGetShortSockets(t *testing.T) {
	n := devfleet.NewPlan(spec()).Of(devfleet.Region)[0]
	deep := paths{dir: "/" + strings.Repeat("x", 100)}
	if len(deep.Socket(n)) <= maxSocketPath {
		t.Fatal("the test's directory is not long")
	}
	deep.sockets = "/tmp/firebreak-dev-1"
	if got := deep.Socket(n); len(got) > maxSocketPath || got != "/tmp/firebreak-dev-1/ams.ams-1" {
		t.Errorf("socket %s", got)
	}
}

func TestUsageCountsThisProcess(t *testing.T) {
	deadline := time.Now().Add(time.Minute)
	for time.Now().Before(deadline) { // until the clock of the kernel has moved
		if cpu, rss := Usage(os.Getpid()); cpu > 0 && rss > 1<<20 {
			return
		}
	}
	t.Error("this process has used nothing")
}

func TestMetricsAreRead(t *testing.T) {
	got, err := readMetrics(strings.NewReader("# HELP a B.\na{class=\"b c\"} 1.5e+03\ngo_goroutines 9\n"))
	if err != nil || len(got) != 2 || got[`a{class="b c"}`] != 1500 || got["go_goroutines"] != 9 {
		t.Errorf("%v, %v", got, err)
	}
	if _, err := readMetrics(strings.NewReader("a many\n")); err == nil {
		t.Error("a value that is no number is read")
	}
}
