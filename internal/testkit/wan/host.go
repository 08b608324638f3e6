package wan

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"
)

const threadNamespace = "/proc/thread-self/ns/net"

// Host is a network namespace. It shares files and processes with this machine. Safe for
// concurrent use.
type Host struct {
	IP string

	namespace *os.File
}

// NewHost returns a host that belongs to no site, and has no link yet. The caller closes it.
func NewHost(ip string) (*Host, error) {
	namespace, err := newNamespace()
	return &Host{IP: ip, namespace: namespace}, err
}

// HostOf returns the host on which a process runs. The caller closes it.
func HostOf(pid int, ip string) (*Host, error) {
	namespace, err := os.Open(fmt.Sprintf("/proc/%d/ns/net", pid))
	return &Host{IP: ip, namespace: namespace}, err
}

// Close lets the kernel remove the host, once its processes and sockets are gone.
func (h *Host) Close() error { return h.namespace.Close() }

// Plug connects eth0 of the host, with its address in a /24, to a new port of another host's bridge br0.
func (h *Host) Plug(bridge *Host, port string) error {
	if err := bridge.Configure("link add " + port + " master br0 up type veth peer eth0 netns " + h.path()); err != nil {
		return err
	}
	return h.Configure("link set lo up", "address add "+h.IP+"/24 dev eth0", "link set eth0 up")
}

func newNamespace() (namespace *os.File, err error) {
	err = visit(func() error { return unix.Unshare(unix.CLONE_NEWNET) }, func() error {
		namespace, err = os.Open(threadNamespace)
		return err
	})
	return namespace, err
}

// visit calls do on a thread that enter has moved to another namespace, and moves the thread back.
func visit(enter, do func() error) error {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	origin, err := os.Open(threadNamespace)
	if err != nil {
		return err
	}
	defer origin.Close()
	if err := enter(); err != nil {
		return err
	}
	defer func() {
		if err := unix.Setns(int(origin.Fd()), unix.CLONE_NEWNET); err != nil {
			panic(fmt.Errorf("leave a network namespace: %w", err)) // other goroutines would run in it
		}
	}()
	return do()
}

// Do calls a function whose sockets belong to the host. That does not hold for goroutines that it starts.
func (h *Host) Do(do func() error) error {
	return visit(func() error { return unix.Setns(int(h.namespace.Fd()), unix.CLONE_NEWNET) }, do)
}

// Dial connects from the host to an IPv4 address and a TCP port.
func (h *Host) Dial(ctx context.Context, _, address string) (net.Conn, error) {
	dialer := net.Dialer{Control: h.adopt}
	return dialer.DialContext(ctx, "tcp4", address)
}

// adopt replaces a new socket with one of the host. So no thread waits for the connection.
func (h *Host) adopt(_, _ string, socket syscall.RawConn) error {
	return h.Do(func() error {
		own, err := unix.Socket(unix.AF_INET, unix.SOCK_STREAM|unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC, 0)
		if err != nil {
			return err
		}
		defer unix.Close(own)
		closed := socket.Control(func(fd uintptr) { err = unix.Dup3(own, int(fd), unix.O_CLOEXEC) })
		return errors.Join(closed, err)
	})
}

// Listen opens a TCP port of the host.
func (h *Host) Listen(address string) (listener net.Listener, err error) {
	err = h.Do(func() error {
		listener, err = net.Listen("tcp4", address)
		return err
	})
	return listener, err
}

func (h *Host) path() string { return fmt.Sprintf("/proc/%d/fd/%d", os.Getpid(), h.namespace.Fd()) }

// Prefix returns the words that make a command run on the host.
func (h *Host) Prefix() []string { return []string{"nsenter", "--net=" + h.path()} }

// Command returns a command that runs on the host.
func (h *Host) Command(words ...string) *exec.Cmd {
	words = append(h.Prefix(), words...)
	return exec.Command(words[0], words[1:]...)
}

// Configure runs commands of the program ip on the host.
func (h *Host) Configure(commands ...string) error {
	cmd := h.Command("ip", "-batch", "-")
	cmd.Stdin = strings.NewReader(strings.Join(commands, "\n") + "\n")
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("ip %q: %w: %s", commands, err, out)
	}
	return nil
}
