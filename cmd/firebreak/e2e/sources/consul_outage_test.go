package sources

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/lab/exectest"
	"github.com/firebreak-dev/firebreak/internal/lab/hashitest"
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
		"ca_file": w.write("ca.pem", string(ca.CertPEM())), "cert_file": w.path("agent.pem"), "key_file": w.path("agent.key"),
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
	w.startRole(fmt.Sprintf("[consul]\naddress = '127.0.0.1:%d'\nca = %q\ncert = %q\nkey = %q\n",
		https, w.path("ca.pem"), w.path("role.pem"), w.path("role.key")))
	w.awaitMachines(2)
	before := w.writes()

	t.Log("The agent's certificate has expired.")
	agent.Stop()
	issue("agent", -time.Hour)
	begun := time.Now()
	agent.Start()
	w.awaitStatus("source consul", "renew it, and reload the agent")
	w.until("the role has tried three times", func() error {
		log, _ := os.ReadFile(w.path("consul.log"))
		tries := strings.Count(string(log), "TLS handshake error")
		// Backoff pauses for at least 25 ms, then 50, and so on. A slow machine only makes it longer.
		if least := 25 * time.Millisecond << min(max(tries-2, 0), 20); time.Since(begun) < least {
			t.Fatalf("%d tries within %v", tries, time.Since(begun))
		}
		if tries < 3 {
			return fmt.Errorf("%d tries", tries)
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
	register(3)
	w.awaitMachines(3)

	t.Log("The agent restarts without its data, and answers that nothing runs.")
	agent.Stop()
	w.must(os.RemoveAll(agent.Data))
	agent.Start()
	w.awaitStatus("source consul", "no longer lists")
	if got := w.writes() - before; got != 1 || len(w.machines()) != 3 {
		t.Errorf("%d writes, want one for the new machine; the machines are %v", got, w.machines())
	}
}

// awaitStatus waits until `firebreak status` prints all these texts about the node.
func (w *world) awaitStatus(texts ...string) {
	w.t.Helper()
	exectest.Poll{Within: 2 * time.Minute, Every: 500 * time.Millisecond}.Until(w.t, fmt.Sprint(texts), func() error {
		r := exectest.Run(w.t, exec.Command(w.binary, "status", "--socket", w.fleet.Socket(w.node)))
		for _, text := range texts {
			if !strings.Contains(strings.Join(strings.Fields(r.Out), " "), text) {
				return fmt.Errorf("status: %v", r)
			}
		}
		return nil
	})
}
