//go:build idle

package incidents

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/testkit/diskfault"
	"github.com/firebreak-dev/firebreak/internal/testkit/exectest"
	"github.com/firebreak-dev/firebreak/internal/testkit/harness"
	"github.com/firebreak-dev/firebreak/internal/testkit/inprocess/pooltest"
	poolv1 "github.com/firebreak-dev/firebreak/proto/firebreak/pool/v1"
)

// shop is a fleet with routed apps: shop runs in iad and ams, and pay only in iad. Both edges are at home in
// iad, probe machines, and check a file.
type shop struct {
	*fleet
	machines    []machine
	checkpoints diskfault.Small // of iad/w1
}

type machine struct {
	id, app string
	worker  *process
	port    int
}

const (
	shopTemplate = `{{range routes}}{{.Host}}{{range .Endpoints}} {{.Address}}{{end}}
{{end}}{{range endpoints "shop"}}{{.Address}} {{end}}`
	refusedPort = 6666 // the edges' check refuses a file that has it
)

func newShop(t *testing.T) *shop {
	s := &shop{fleet: newFleet(t, "g1", "iad/w1", "iad/w2", "iad/w3", "ams/w1", "r1", "r2", "e1", "e3")}
	s.checkpoints = diskfault.MountTmpfs(t, s.get("iad/w1").path("checkpoints"))
	s.get("iad/w1").config += fmt.Sprintf("checkpoint = {dir = %q}\n", s.checkpoints.Dir)
	for _, edge := range s.where(isEdge) {
		check := fmt.Sprintf("test ! -e %s && ! grep :%d {}", edge.path("refuse"), refusedPort)
		edge.config = strings.Replace(edge.config, "template = [{", fmt.Sprintf("home = \"iad\"\nprobe_machines = true\ntemplate = [{check = %q, ", check), 1)
		edge.config = strings.Replace(edge.config, `apps = ["*"]`, `apps = ["shop", "pay"]`, 1)
		edge.write("template", shopTemplate)
	}
	s.start()
	for _, worker := range []string{"iad/w1", "iad/w1", "iad/w2", "iad/w3"} {
		s.addMachine("shop", worker)
		s.addMachine("pay", worker)
	}
	s.addMachine("shop", "ams/w1")
	for _, edge := range s.where(isEdge) {
		s.eventually(edge.String()+" has all machines at home", func() error {
			if text, _ := os.ReadFile(edge.path("proxy.conf")); strings.Count(string(text), s.subnet) != 12 {
				return fmt.Errorf("its file has %q", text)
			}
			return nil
		})
	}
	s.awaitAllWell()
	s.awaitFirstLine(strings.TrimSuffix(alarm.Calm, "."), 0)
	return s
}

// addMachine opens a port on a worker's host, and publishes it.
func (s *shop) addMachine(app, worker string) {
	m := machine{id: fmt.Sprint(app, len(s.machines)), app: app, worker: s.get(worker), port: 9000 + len(s.machines)}
	harness.Check(s.t, m.worker.do(func() error {
		listener, err := net.Listen("tcp", fmt.Sprintf("%s:%d", m.worker.ip, m.port))
		if err == nil {
			s.t.Cleanup(func() { listener.Close() })
		}
		return err
	}))
	s.machines = append(s.machines, m)
	s.publish(m, "passing")
}

func (s *shop) publish(m machine, health string) {
	m.worker.write("machine.json", fmt.Sprintf(
		`{"id": %q, "app": %q, "addresses": [%q], "services": [{"name": "http", "port": %d}], "routes": ["%s.test"], "health": %q}`,
		m.id, m.app, m.worker.ip, m.port, m.app, health))
	s.must("machine", "publish", "-f", m.worker.path("machine.json"), "--socket", m.worker.path("socket"))
}

// failChecks makes the first machines of an app fail their checks.
func (s *shop) failChecks(app string, count int) {
	for _, m := range s.machines {
		if m.app == app && count > 0 {
			s.publish(m, "failing")
			count--
		}
	}
}

func (s *shop) dropRoute(app string) {
	for _, m := range s.machines {
		if m.app == app {
			s.must("machine", "publish", m.id, "--app", app, "--address", m.worker.ip, "--port", fmt.Sprint("http=", m.port), "--socket", m.worker.path("socket"))
		}
	}
}

func (s *shop) publishRefusedMachine() {
	s.publish(machine{id: "bad", app: "shop", worker: s.get("iad/w2"), port: refusedPort}, "passing")
}

// refuseEveryFile breaks the check of e1, as a mistake in the proxy's own configuration does. Then it deploys.
func (s *shop) refuseEveryFile() {
	s.get("e1").write("refuse", "")
	s.addMachine("shop", "iad/w2")
}

// crashOwnProxy gives the edge e3 a client of its pools, and ends that client.
func (s *shop) crashOwnProxy() {
	edge := s.get("e3")
	edge.stop()
	edge.startWith(edge.config + fmt.Sprintf("pools = {socket = %q}\n", edge.path("pools")))
	s.eventually("the edge listens", func() error {
		_, err := os.Stat(edge.path("pools"))
		return err
	})
	proxy := pooltest.Connect(s.t, "unix:"+edge.path("pools"), &poolv1.WatchPoolsRequest{Client: "own", AddPools: []string{"shop"}})
	proxy.Next()
	proxy.Disconnect()
}

// closePath drops what an edge sends to the ports of a worker's machines.
func (s *shop) closePath(edge, worker string) {
	s.drop(fmt.Sprintf("from %s to %s ipproto tcp dport 9000-9999", s.get(edge).ip, s.get(worker).ip))
}

// breakCheckpoints fills their storage, and gives them something to store.
func (s *shop) breakCheckpoints() {
	_, err := s.checkpoints.Fill()
	harness.Check(s.t, err)
	s.addMachine("pay", "iad/w1")
}

// startDaemon starts a worker daemon, and waits until it has published a service file.
func (s *shop) startDaemon(worker string) *exectest.Process {
	p := s.get(worker)
	harness.Check(s.t, os.Mkdir(p.path("services"), 0o700))
	p.write("services/blog.toml", "port = 9004\n")
	p.write("worker.toml", fmt.Sprintf("socket = %q\naddress = %q\nadmin = \"\"\nfiles = {dir = %q}\n", p.path("socket"), p.ip, p.path("services")))
	daemon := &exectest.Process{Log: p.path("worker.log")}
	harness.Check(s.t, p.do(func() error {
		return daemon.Start(exec.Command(s.hub.Program, "run", "--role", "worker", "-c", p.path("worker.toml")))
	}))
	s.t.Cleanup(daemon.Kill)
	s.eventually("the daemon has published its machine", func() error {
		if r := s.runInside("machine", "list", "--socket", p.path("socket")); !strings.Contains(r.Out, "blog") {
			return fmt.Errorf("%v%s", r, daemon.Tail())
		}
		return nil
	})
	return daemon
}
