//go:build integration

package proxywiring

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/testkit/inprocess/routertest"
	"github.com/firebreak-dev/firebreak/internal/testkit/need"
	"github.com/firebreak-dev/firebreak/internal/testkit/wan"
)

// privateHost is a network namespace on which the unit's commands run.
type privateHost struct {
	*wan.Host
	t *testing.T
}

func newNamespace(t *testing.T, ip string) *wan.Host {
	h, err := wan.NewHost(ip)
	must(t, err)
	t.Cleanup(func() { h.Close() })
	return h
}

// script returns the words that run a command of the unit.
func script(verb string) []string {
	variable := regexp.MustCompile(`INTERFACES=[^"]+`).FindString(privateUnitText)
	return []string{"env", variable, "sh", "-c", privateScriptText, "sh", verb}
}

func (h privateHost) run(words ...string) string {
	h.t.Helper()
	out, err := h.Command(words...).CombinedOutput()
	if err != nil {
		h.t.Fatalf("%s: %v: %s", words[len(words)-1], err, out)
	}
	return string(out)
}

// attach adds a bridge with the network 10.N.0.0/24, and returns another host on it that routes through this one.
func (h privateHost) attach(bridge string, n int) *wan.Host {
	gateway := fmt.Sprintf("10.%d.0.1", n)
	other := newNamespace(h.t, fmt.Sprintf("10.%d.0.2", n))
	must(h.t, h.Configure("link add br0 type bridge"))
	must(h.t, other.Plug(h.Host, fmt.Sprint("veth", n)))
	must(h.t, h.Configure("link set br0 name "+bridge, "address add "+gateway+"/24 dev "+bridge, "link set "+bridge+" up"))
	must(h.t, other.Configure("route add default via "+gateway))
	return other
}

func dial(from *wan.Host, address string, within time.Duration) error {
	ctx, cancel := context.WithTimeout(context.Background(), within)
	defer cancel()
	conn, err := from.Dial(ctx, "tcp", address)
	if err != nil {
		return err
	}
	return conn.Close()
}

// sendFrom sends the sender's own address in a datagram.
func sendFrom(t *testing.T, from *wan.Host, address string) {
	must(t, from.Do(func() error {
		conn, err := net.Dial("udp4", address)
		if err != nil {
			return err
		}
		_, err = conn.Write([]byte(from.IP))
		return errors.Join(err, conn.Close())
	}))
}

func TestOnlyTheHostAndItsContainersReachThePrivateAddress(t *testing.T) {
	need.Root(t, "network namespaces")
	for _, program := range []string{"ip", "nsenter", "iptables", "nft"} {
		need.Program(t, program)
	}
	h := privateHost{newNamespace(t, "10.1.0.1"), t}
	must(t, h.Configure("link set lo up"))
	neighbours := []*wan.Host{h.attach("br-lan", 1)}
	must(t, h.Configure("route add default via 10.1.0.2"))
	admitted := []*wan.Host{h.Host, h.attach("docker0", 2)}
	rules := h.run("ip", "rule")
	h.run("iptables", "-P", "INPUT", "DROP") // as ufw does
	h.run(script("add")...)
	h.run(script("add")...)
	follow := h.Command(script("follow")...)
	follow.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	follow.Stderr = os.Stderr
	must(t, follow.Start())
	stop := func() {
		if follow.ProcessState == nil {
			_ = syscall.Kill(-follow.Process.Pid, syscall.SIGKILL)
			_ = follow.Wait()
		}
	}
	defer stop()

	for _, address := range []string{":80", ":5432"} { // nginx has one socket for all addresses
		listener, err := h.Listen(address)
		must(t, err)
		defer listener.Close()
	}
	var datagrams net.PacketConn
	must(t, h.Do(func() (err error) {
		datagrams, err = net.ListenPacket("udp4", ":53")
		return err
	}))
	defer datagrams.Close()
	must(t, dial(admitted[1], PrivateIP+":80", time.Minute))
	if err := dial(admitted[1], PrivateIP+":5432", time.Minute); !errors.Is(err, syscall.ECONNREFUSED) {
		t.Errorf("a container dials another port: %v", err)
	}

	h.run("nft", "flush", "ruleset")
	for i, bridge := range []string{"br-0123456789ab", "podman1", "cni-podman0", "nomad"} {
		admitted = append(admitted, h.attach(bridge, 3+i))
	}
	neighbours = append(neighbours, h.attach("wg0", 9))
	must(t, h.Configure("rule add table main suppress_prefixlength 0")) // as wg-quick does
	routertest.Eventually(t, true, func() bool { return strings.Contains(strings.Split(h.run("ip", "rule"), "\n")[1], PrivateIP) })
	for _, from := range admitted {
		must(t, dial(from, PrivateIP+":80", time.Minute))
	}
	if all := h.run("ip", "rule"); !strings.Contains(all, "32763:\tfrom "+PrivateIP) {
		t.Errorf("the rule has moved more than once:\n%s", all)
	}
	stop()
	for _, from := range neighbours {
		must(t, dial(from, h.IP+":80", time.Minute))
		if dial(from, PrivateIP+":80", 300*time.Millisecond) == nil {
			t.Errorf("%s reaches the listener", from.IP)
		}
		sendFrom(t, from, PrivateIP+":53")
	}
	sendFrom(t, admitted[1], PrivateIP+":53")
	first := make([]byte, 64)
	must(t, datagrams.SetDeadline(time.Now().Add(time.Minute)))
	if n, _, err := datagrams.ReadFrom(first); string(first[:n]) != admitted[1].IP {
		t.Errorf("the first datagram is from %s: %v", first[:n], err)
	}

	h.run(script("remove")...)
	must(t, h.Configure("rule delete table main suppress_prefixlength 0"))
	if left := h.run("sh", "-c", "ip address; ip route list table all"); strings.Contains(left, PrivateIP) || strings.Contains(left, "1697701") || h.run("ip", "rule") != rules {
		t.Errorf("something is left:\n%s%s", left, h.run("ip", "rule"))
	}
}
