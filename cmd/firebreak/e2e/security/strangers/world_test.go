//go:build integration

package strangers

import (
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/testkit/harness"
	"github.com/firebreak-dev/firebreak/internal/testkit/need"
	"github.com/firebreak-dev/firebreak/internal/testkit/wan"
)

// The worker's addresses.
const (
	publicV4  = "192.0.2.10"
	publicV6  = "2001:db8::10"
	privateV4 = "100.64.0.10"
	privateV6 = "fd00::10"
)

// world is a worker on a network that stands for the internet.
type world struct {
	t        *testing.T
	internet *wan.Host
	worker   *wan.Host
	root     string // has the firewall's files
	cgroup   string // stands for that of docker.service
	hosts    int
}

func newWorld(t *testing.T) *world {
	need.Root(t, "make network namespaces")
	for _, program := range []string{"nft", "ip", "busybox"} {
		need.Program(t, program)
	}
	w := &world{t: t, root: t.TempDir()}
	w.internet = w.namespace("")
	harness.Check(t, w.internet.Configure("link add br0 up type bridge"))
	w.worker = w.addHost(publicV4, publicV6+"/64", privateV4+"/24", privateV6+"/64")
	mounts, err := exec.Command("findmnt", "-n", "-t", "cgroup2", "-o", "TARGET").Output()
	if err != nil {
		need.Missing(t, "control groups of version 2")
	}
	w.cgroup, err = os.MkdirTemp(strings.Fields(string(mounts))[0], "firebreak-strangers-")
	harness.Check(t, err)
	t.Cleanup(func() { harness.Check(t, os.Remove(w.cgroup)) })
	return w
}

func (w *world) namespace(ip string) *wan.Host {
	h, err := wan.NewHost(ip)
	harness.Check(w.t, err)
	w.t.Cleanup(func() { h.Close() })
	return h
}

// addHost returns a host on the internet, with further addresses.
func (w *world) addHost(ip string, more ...string) *wan.Host {
	h := w.namespace(ip)
	w.hosts++
	harness.Check(w.t, h.Plug(w.internet, fmt.Sprint("port", w.hosts)))
	harness.Check(w.t, h.Configure("route add default dev eth0"))
	for _, address := range more {
		harness.Check(w.t, h.Configure("address add "+address+" dev eth0 nodad"))
	}
	return h
}

// addBehind returns a host in the network NETWORK.0/24, behind a bridge of its gateway.
func (w *world) addBehind(gateway *wan.Host, bridge, network string) *wan.Host {
	h := w.namespace(network + ".2")
	harness.Check(w.t, gateway.Configure("link add br0 type bridge"))
	harness.Check(w.t, h.Plug(gateway, "inside"))
	harness.Check(w.t, gateway.Configure("link set br0 name "+bridge+" up", "address add "+network+".1/24 dev "+bridge))
	harness.Check(w.t, h.Configure("route add default via "+network+".1"))
	w.run(gateway.Command("sh", "-c", "echo 1 >/proc/sys/net/ipv4/ip_forward"))
	return h
}

// addHostBehindNAT returns a host whose connections come from a public address that it does not have.
func (w *world) addHostBehindNAT(public string) *wan.Host {
	gateway := w.addHost(public)
	h := w.addBehind(gateway, "lan", "10.9.0")
	w.run(gateway.Command("nft", "table ip nat { chain out { type nat hook postrouting priority 100; oifname eth0 masquerade; }; }"))
	return h
}

// publish opens ports of the worker as Docker does: IPv4 is rewritten to a container, and IPv6 goes to a process.
func (w *world) publish(ports ...int) {
	w.listen(w.addBehind(w.worker, "docker0", "172.17.0"), 8080)
	w.run(w.worker.Command("nft", "table ip nat { chain in { type nat hook prerouting priority -100; }; }"))
	cgroup, err := os.Open(w.cgroup)
	harness.Check(w.t, err)
	defer cgroup.Close()
	for _, port := range ports {
		w.run(w.worker.Command("nft", fmt.Sprintf("add rule ip nat in tcp dport %d dnat to 172.17.0.2:8080", port)))
		proxy := w.worker.Command("busybox", "httpd", "-f", "-p", fmt.Sprint("[::]:", port), "-h", w.t.TempDir())
		proxy.SysProcAttr = &syscall.SysProcAttr{UseCgroupFD: true, CgroupFD: int(cgroup.Fd()), Setpgid: true}
		harness.Check(w.t, proxy.Start())
		w.t.Cleanup(func() {
			_ = syscall.Kill(-proxy.Process.Pid, syscall.SIGKILL)
			_ = proxy.Wait()
		})
	}
}

// listen opens a port of a program on a host.
func (w *world) listen(h *wan.Host, port int) {
	harness.Check(w.t, h.Do(func() error {
		listener, err := net.Listen("tcp", fmt.Sprint("[::]:", port))
		if err == nil {
			w.t.Cleanup(func() { listener.Close() })
		}
		return err
	}))
}

// script returns a command that runs the firewall's script on the worker.
func (w *world) script(verb string) *exec.Cmd {
	path, err := filepath.Abs("../../../../../deploy/systemd/firewall")
	harness.Check(w.t, err)
	const withCgroups = `mount --bind "$0" /sys/fs/cgroup; exec "$@"`
	cmd := w.worker.Command("unshare", "--mount", "sh", "-ec", withCgroups, filepath.Dir(w.cgroup), path, verb)
	cmd.Env = append(os.Environ(), "FIREWALL_ROOT="+w.root, "FIREWALL_CGROUP="+filepath.Base(w.cgroup))
	return cmd
}

// serveFirewall does the work of the firewall's socket unit.
func (w *world) serveFirewall(socket string) {
	listener, err := net.ListenUnix("unix", &net.UnixAddr{Name: socket})
	harness.Check(w.t, err)
	go func() {
		for {
			conn, err := listener.AcceptUnix()
			if err != nil {
				return
			}
			cmd := w.script("serve")
			cmd.Stdin = conn
			cmd.Stdout = conn
			go cmd.Run() // until its client ends
		}
	}()
	w.t.Cleanup(func() { listener.Close() })
}

func (w *world) run(cmd *exec.Cmd) {
	w.t.Helper()
	if out, err := cmd.CombinedOutput(); err != nil {
		w.t.Fatalf("%v: %v: %s", cmd.Args, err, out)
	}
}

func connect(from *wan.Host, ip string, port int, within time.Duration) error {
	return from.Do(func() error {
		conn, err := net.DialTimeout("tcp", net.JoinHostPort(ip, strconv.Itoa(port)), within)
		if err == nil {
			conn.Close()
		}
		return err
	})
}

// awaitOpen waits until a host reaches ports at each of some addresses of the worker.
func (w *world) awaitOpen(from *wan.Host, ips []string, ports ...int) {
	w.t.Helper()
	for _, ip := range ips {
		for _, port := range ports {
			harness.Await(w.t, from.IP+" reaches the port", func() error { return connect(from, ip, port, time.Second) })
		}
	}
}

// closed returns an error unless the worker drops a host's connections to each of some ports, by IPv4 and IPv6.
func closed(from *wan.Host, ports ...int) error {
	var tries sync.WaitGroup
	errs := make([]error, 2*len(ports))
	for i := range errs {
		ip := []string{publicV4, publicV6}[i%2]
		tries.Go(func() {
			err := connect(from, ip, ports[i/2], 300*time.Millisecond)
			if timeout, ok := errors.AsType[net.Error](err); !ok || !timeout.Timeout() {
				errs[i] = fmt.Errorf("%s connects to port %d of %s: got %v, want a timeout", from.IP, ports[i/2], ip, err)
			}
		})
	}
	tries.Wait()
	return errors.Join(errs...)
}
