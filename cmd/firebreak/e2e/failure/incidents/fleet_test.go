//go:build integration

package incidents

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/renameio/v2"

	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/testkit/diskfault"
	"github.com/firebreak-dev/firebreak/internal/testkit/harness"
	"github.com/firebreak-dev/firebreak/internal/testkit/need"

	// The binary is made of this too, so go test runs the tests again when it changes.
	_ "github.com/firebreak-dev/firebreak/cmd/firebreak/internal/run"
)

const (
	fleetName = "acme"
	everyHost = "acme.test" // a name in every certificate, also in one that lacks its address
	longTTL   = 90 * 24 * time.Hour
)

// wholeFleet has every role. The name of a process says what it is: the node w3 is no gateway,
// and the edge e2 is short-lived.
var wholeFleet = []string{"g1", "g2", "iad/w1", "iad/w2", "iad/w3", "ams/w1", "ams/w2", "r1", "r2", "e1", "e2"}

var fleets atomic.Int32 // gives each fleet its own addresses

// fleet is some processes, and an operator at the hub.
type fleet struct {
	t         *testing.T
	hub       *harness.Host // where the operator runs commands
	dir       string
	subnet    string // the first three bytes of its addresses
	authority *identity.Authority
	processes []*process
	router    *process        // the one that the operator asks
	scraper   *identity.Files // of a Prometheus that calls that router before each status; nil for none
	rules     int             // of the hub, so far
}

// newFleet prepares some processes, and starts none.
func newFleet(t *testing.T, names ...string) *fleet {
	t.Helper()
	if noNamespace != nil {
		need.Missing(t, "root and ip, to make network namespaces: %v", noNamespace)
	}
	base := harness.New(t)
	f := &fleet{t: t, hub: base.AddHostIn(nil, "hub", hub), dir: base.Dir, subnet: fmt.Sprintf("10.0.%d", fleets.Add(1))}
	var err error
	f.authority, err = identity.NewAuthority(fleetName, time.Now().Add(-2*longTTL))
	harness.Check(t, err)
	harness.Check(t, f.authority.Save(filepath.Join(f.dir, "ca")))
	f.issue(identity.ID{Role: identity.Operator, Name: "ops"}, filepath.Join(f.dir, "ops"), longTTL, hub)
	for _, name := range names {
		f.add(name)
	}
	for _, p := range f.processes {
		p.config = f.configOf(p)
	}
	f.router = f.get("r1")
	return f
}

func (f *fleet) add(name string) {
	p := &process{f: f, host: newHost(f.t, fmt.Sprintf("%s.%d", f.subnet, len(f.processes)+1)), id: identity.ID{Name: name}}
	switch region, node, isNode := strings.Cut(name, "/"); {
	case node == "w3":
		p.role, p.id = alarm.RoleRegion, identity.ID{Role: identity.Node, Region: region, Name: node}
	case isNode:
		p.role, p.id = alarm.RoleRegion, identity.ID{Role: identity.Gateway, Region: region, Name: node}
	case name[0] == 'g':
		p.role, p.id.Role = alarm.RoleGlobal, identity.Global
	case name[0] == 'r':
		p.role, p.id.Role = alarm.RoleRouter, identity.Router
	default:
		p.role, p.id.Role = alarm.RoleEdge, identity.Client
	}
	p.Log = p.path("log")
	p.disk = diskfault.MountTmpfs(f.t, p.path("data"))
	p.certify(longTTL, p.ip)
	f.processes = append(f.processes, p)
	f.t.Cleanup(func() {
		if p.Kill(); f.t.Failed() {
			f.t.Logf("%v:%s", p, p.Tail())
		}
	})
}

// issue writes a certificate and its key into a directory. It was issued long ago, so that a short
// ttl is the end of a long validity.
func (f *fleet) issue(id identity.ID, dir string, ttl time.Duration, host string) identity.Files {
	f.t.Helper()
	id.Fleet = fleetName
	cert, key, err := f.authority.IssueBetween(id, []string{host, everyHost}, time.Now().Add(-longTTL), time.Now().Add(ttl))
	harness.Check(f.t, err)
	files := f.filesIn(dir)
	harness.Check(f.t, os.MkdirAll(dir, 0o700))
	harness.Check(f.t, renameio.WriteFile(files.Key, key, 0o600))
	harness.Check(f.t, renameio.WriteFile(files.Cert, cert, 0o600))
	return files
}

func (f *fleet) filesIn(dir string) identity.Files {
	return identity.Files{Cert: filepath.Join(dir, "tls.pem"), Key: filepath.Join(dir, "tls.key"), CA: filepath.Join(f.dir, "ca", identity.AuthorityCert)}
}

const goodTemplate = "# no machines are needed to break a template\n"

// configOf returns the configuration of a process. That of a region node still lacks its generation.
func (f *fleet) configOf(p *process) string {
	files := f.filesIn(p.path(""))
	text := fmt.Sprintf("fleet = %q\nnode = %q\ndata = %q\ntls = {cert = %q, key = %q, ca = %q}\n", fleetName, p.id.Name, p.disk.Dir, files.Cert, files.Key, files.CA)
	globals, routers := list(f.in(alarm.RoleGlobal), (*process).grpc), list(f.in(alarm.RoleRouter), (*process).grpc)
	if p.role == alarm.RoleEdge {
		p.write("template", goodTemplate)
		return text + fmt.Sprintf("routers = %s\napps = [\"*\"]\nshort_lived = %t\nmetrics = {listen = %q}\ntemplate = [{from = %q, to = %q}]\n",
			routers, p.id.Name == "e2", p.grpc(), p.path("template"), p.path("proxy.conf"))
	}
	text += fmt.Sprintf("control = %q\ngrpc = {listen = %q}\n", p.path("control.toml"), p.grpc())
	if p.role == alarm.RoleRouter {
		return text + fmt.Sprintf("globals = %s\nrouters = %s\n", globals, routers)
	}
	text += fmt.Sprintf("gossip = {listen = %q, seeds = %s}\n", p.gossip(), list(f.peersOf(p), (*process).gossip))
	if p.role == alarm.RoleRegion {
		text += fmt.Sprintf("region = %q\nglobals = %s\nsocket = %q\n", p.id.Region, globals, p.path("socket"))
	}
	return text
}

// list returns an address of each process, as a list of TOML.
func list(all []*process, address func(*process) string) []byte {
	addresses := []string{}
	for _, p := range all {
		addresses = append(addresses, address(p))
	}
	text, _ := json.Marshal(addresses) // strings always marshal
	return text
}

// start starts all processes, publishes a machine at each worker, and waits until all is well.
func (f *fleet) start() *fleet {
	f.t.Helper()
	each(f.in(alarm.RoleGlobal), (*process).start)
	each(f.in(alarm.RoleGlobal), (*process).awaitReady)
	generations := map[string]string{}
	workers := f.where(func(p *process) bool { return p.role == alarm.RoleRegion })
	for _, p := range workers {
		if generations[p.id.Region] == "" {
			generations[p.id.Region] = f.must("region", "add", p.id.Region, "--node", f.get("g1").grpc())
		}
		p.config += generations[p.id.Region]
		p.start()
	}
	each(f.in(alarm.RoleRouter), (*process).start)
	for i, p := range workers {
		p.awaitReady()
		f.must("machine", "publish", fmt.Sprint("m", i), "--app", "web", "--address", fmt.Sprint("10.255.0.", i+1), "--port", "8080", "--socket", p.path("socket"))
	}
	each(f.in(alarm.RoleEdge), (*process).start)
	f.awaitAllWell()
	return f
}

// awaitAllWell waits until each router has an answer of each process, and no alarm.
func (f *fleet) awaitAllWell() {
	f.t.Helper()
	for _, router := range f.in(alarm.RoleRouter) {
		f.await("all is well at "+router.String(), router, func(s status) error { return errors.Join(s.isQuiet(), s.hasAnswersOf(f.processes)) })
	}
}

func (f *fleet) where(is func(*process) bool) []*process {
	return slices.DeleteFunc(slices.Clone(f.processes), func(p *process) bool { return !is(p) })
}

// get returns the process of a name, or nil.
func (f *fleet) get(name string) *process {
	if i := slices.IndexFunc(f.processes, func(p *process) bool { return p.String() == name }); i >= 0 {
		return f.processes[i]
	}
	return nil
}

// in returns the processes of a cluster.
func (f *fleet) in(cluster string) []*process {
	return f.where(func(p *process) bool { return p.cluster() == cluster })
}

func (f *fleet) peersOf(p *process) []*process {
	return f.where(func(o *process) bool { return o != p && o.cluster() == p.cluster() })
}

func (f *fleet) operator() identity.Files { return f.filesIn(filepath.Join(f.dir, "ops")) }
