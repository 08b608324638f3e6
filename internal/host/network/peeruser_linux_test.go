//go:build integration

package network

import (
	"fmt"
	"net"
	"os"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/firebreak-dev/firebreak/internal/testkit/need"
)

// connect returns both ends of a new connection.
func connect(t *testing.T, listen string, dial func(net.Addr) (net.Conn, error)) (client, server net.Conn) {
	t.Helper()
	l, err := net.Listen("tcp", listen)
	if err != nil {
		need.Missing(t, "loopback with IPv4 and IPv6: %v", err)
	}
	t.Cleanup(func() { l.Close() })
	if client, err = dial(l.Addr()); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { client.Close() })
	if server, err = l.Accept(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { server.Close() })
	return client, server
}

func dialPlain(to net.Addr) (net.Conn, error) { return net.Dial("tcp", to.String()) }

// dialMapped reaches an IPv4 address from an IPv6 socket, as Java does.
func dialMapped(to net.Addr) (net.Conn, error) {
	fd, err := unix.Socket(unix.AF_INET6, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return nil, err
	}
	file := os.NewFile(uintptr(fd), "mapped")
	defer file.Close()
	at := to.(*net.TCPAddr).AddrPort()
	if err := unix.Connect(fd, &unix.SockaddrInet6{Addr: at.Addr().As16(), Port: int(at.Port())}); err != nil {
		return nil, fmt.Errorf("connect: %w", err)
	}
	return net.FileConn(file)
}

func TestPeerUserIsTheOwnerOfTheOtherEnd(t *testing.T) {
	for name, c := range map[string]struct {
		listen string
		dial   func(net.Addr) (net.Conn, error)
	}{"IPv4": {"127.0.0.1:0", dialPlain}, "IPv6": {"[::1]:0", dialPlain}, "mapped": {"127.0.0.1:0", dialMapped}} {
		t.Run(name, func(t *testing.T) {
			client, server := connect(t, c.listen, c.dial)
			want := os.Geteuid()
			raw, _ := client.(*net.TCPConn).SyscallConn()
			_ = raw.Control(func(fd uintptr) {
				if unix.Fchown(int(fd), 4711, -1) == nil { // only root may
					want = 4711
				}
			})
			if got, err := PeerUser(server); got != want || err != nil {
				t.Errorf("got user %d, %v, want %d", got, err, want)
			}
			_ = client.(*net.TCPConn).CloseWrite()
			if got, err := PeerUser(server); got != want || err != nil {
				t.Errorf("after the end of the request: got user %d, %v, want %d", got, err, want)
			}
		})
	}
}

// The kernel names root as the user of some closed sockets.
func TestAClosedSocketHasNoUser(t *testing.T) {
	for _, linger := range []int{-1, 0} {
		client, server := connect(t, "127.0.0.1:0", dialPlain)
		_ = client.(*net.TCPConn).SetLinger(linger)
		client.Close()
		_, _ = server.Read(make([]byte, 1)) // waits for the close
		if uid, err := PeerUser(server); err == nil {
			t.Errorf("linger %d: got user %d", linger, uid)
		}
	}
}

func TestAResetConnectionDoesNotGetTheUserOfALaterSocket(t *testing.T) {
	// On 127.0.0.1, connections of other programs may share the port, and it could not be bound again.
	own := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.IPv4(127, 0, 47, 11)}}
	client, server := connect(t, "127.0.0.1:0", func(to net.Addr) (net.Conn, error) { return own.Dial("tcp", to.String()) })
	_ = client.(*net.TCPConn).SetLinger(0)
	client.Close()
	_, _ = server.Read(make([]byte, 1))
	later, err := (&net.Dialer{LocalAddr: client.LocalAddr()}).Dial("tcp", server.LocalAddr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer later.Close()
	if uid, err := PeerUser(server); err == nil {
		t.Errorf("got user %d", uid)
	}
}
