//go:build integration

package sources

import (
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/testkit/exectest"
	"github.com/firebreak-dev/firebreak/internal/testkit/external/hashitest"
	"github.com/firebreak-dev/firebreak/internal/testkit/harness"
)

// An expired certificate at Consul once made the workers of another system write in a loop, until
// their uplinks were full.
func TestConsulOutagesWriteNoRow(t *testing.T) {
	w := newWorld(t)
	ca, err := identity.NewAuthority("consul", time.Now().Add(-3*time.Hour))
	w.must(err)
	issue := func(name string, left time.Duration) {
		id := identity.ID{Fleet: "consul", Role: identity.Router, Name: name}
		cert, key, err := ca.IssueBetween(id, []string{"127.0.0.1"}, time.Now().Add(-2*time.Hour), time.Now().Add(left))
		w.must(err)
		w.write(name+".pem", string(cert))
		w.write(name+".key", string(key))
	}
	issue("agent", time.Hour)
	issue("role", time.Hour)
	https := w.port()
	agent := w.consulAgent(false, hashitest.Object{
		"ports": hashitest.Object{"https": https}, "verify_incoming_https": true,
		"ca_file":   w.write("ca.pem", string(ca.CertPEM())),
		"cert_file": w.path("agent.pem"), "key_file": w.path("agent.key"),
	})
	agent.Start()
	register := func(n int) {
		listener, err := net.Listen("tcp", w.address(w.port()))
		w.must(err)
		t.Cleanup(func() { listener.Close() })
		agent.Do("PUT", registerService, fmt.Sprintf(
			`{"ID": %q, "Name": "web", "Port": %d, "Check": {"TCP": %q, "Interval": "10000h", "Status": "passing"}}`,
			name(n), listener.Addr().(*net.TCPAddr).Port, listener.Addr()))
	}
	register(1)
	register(2)
	w.startFleet()
	address, connections := w.relay(fmt.Sprint("127.0.0.1:", https))
	w.startRole(fmt.Sprintf("[consul]\naddress = %q\nca = %q\ncert = %q\nkey = %q\n",
		address, w.path("ca.pem"), w.path("role.pem"), w.path("role.key")))
	w.awaitMachines(2)
	before := w.writes()

	t.Log("The agent's certificate has expired.")
	agent.Stop()
	issue("agent", -time.Hour)
	agent.Start()
	w.awaitStatus("source consul", "renew it, and reload the agent")
	begun := time.Now()
	connections.Store(0)
	harness.Await(w.t, "the role tries again", func() error {
		// Each pause is at least 25 ms, and that doubles. A slow machine only makes it longer.
		tries := connections.Load()
		if tries == 0 {
			return errors.New("not yet")
		}
		if took := time.Since(begun); took < 25*time.Millisecond*(1<<min(tries-1, 5)-1) {
			t.Fatalf("%d tries within %v", tries, took)
		}
		return nil
	})

	t.Log("It is renewed, and now the role's has expired.")
	issue("role", -time.Hour)
	issue("agent", time.Hour)
	agent.Do("PUT", "/v1/agent/reload", "")
	w.awaitStatus("source consul", "role.pem expired at")

	t.Log("That is renewed too. The checks have not run since the agent's restart.")
	issue("role", time.Hour)
	harness.Await(w.t, "the source answers", func() error {
		metrics, err := get(w.admin, "/metrics")
		if err == nil && !strings.Contains(metrics, `firebreak_worker_source_up{source="consul"} 1`) {
			err = errors.New("not yet")
		}
		return err
	})
	if got := w.writes() - before; got != 0 {
		t.Errorf("%d writes; the machines are %v", got, w.machines())
	}
	register(3)
	w.awaitMachines(3)

	t.Log("The agent restarts without its data. The daemon is paused meanwhile, so none of its requests fails.")
	w.must(w.role.Signal(syscall.SIGSTOP))
	agent.Stop()
	w.must(os.RemoveAll(agent.Data))
	agent.Start()
	w.must(w.role.Signal(syscall.SIGCONT))
	w.awaitStatus("source consul", "no longer lists")
	if got := w.writes() - before; got != 1 || len(w.machines()) != 3 {
		t.Errorf("%d writes, want one for the new machine; the machines are %v", got, w.machines())
	}
}

// relay returns an address that passes connections on to target, and counts them.
func (w *world) relay(target string) (address string, connections *atomic.Int32) {
	listener, err := net.Listen("tcp", fmt.Sprint("127.0.0.1:", w.port()))
	w.must(err)
	w.t.Cleanup(func() { listener.Close() })
	connections = new(atomic.Int32)
	pipe := func(to, from net.Conn) {
		_, _ = io.Copy(to, from)
		to.Close()
	}
	go func() {
		for in, err := listener.Accept(); err == nil; in, err = listener.Accept() {
			connections.Add(1)
			out, err := net.Dial("tcp", target)
			if err != nil {
				in.Close()
				continue
			}
			go pipe(in, out)
			go pipe(out, in)
		}
	}()
	return listener.Addr().String(), connections
}

// awaitStatus waits until `firebreak status` prints all these texts about the node.
func (w *world) awaitStatus(texts ...string) {
	w.t.Helper()
	harness.AwaitCommands(w.t, fmt.Sprint(texts), func() error {
		r := exectest.Run(w.t, exec.Command(w.binary, "status", "--socket", w.fleet.Socket(w.node)))
		for _, text := range texts {
			if !strings.Contains(strings.Join(strings.Fields(r.Out), " "), text) {
				return fmt.Errorf("status: %v", r)
			}
		}
		return nil
	})
}
