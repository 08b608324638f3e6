//go:build integration

package wrongapp

import (
	"net"
	"net/http"
	"net/netip"
	"syscall"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/dev/loopback"
	"github.com/firebreak-dev/firebreak/internal/dev/verify/judge"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/testkit/harness"
)

// private is the app of programs that nobody publishes.
const private = "private"

// program is an HTTP server that names its app in each answer.
type program struct {
	app, name string
	socket    netip.AddrPort
	server    *http.Server
}

// listen starts a program, which runs until stop or the end of the test.
func listen(t *testing.T, app, name string, socket netip.AddrPort) *program {
	t.Helper()
	listener := openPort(t, socket)
	identity := judge.Machine{App: fleet.App(app), ID: fleet.MachineID(name)}
	answer := func(w http.ResponseWriter, _ *http.Request) { identity.Identify(w.Header()) }
	p := &program{app: app, name: name, socket: socket, server: &http.Server{Handler: http.HandlerFunc(answer)}}
	go p.server.Serve(listener)
	t.Cleanup(p.stop)
	return p
}

func (p *program) stop() { _ = p.server.Close() }

// silence lets a socket answer no connection, as that of a host without power, until end is called. Linux
// drops the first packet of a connection while the listener's queue is full.
func silence(t *testing.T, socket netip.AddrPort) (end func()) {
	t.Helper()
	listener := openPort(t, socket)
	raw, err := listener.SyscallConn()
	harness.Check(t, err)
	harness.Check(t, raw.Control(func(fd uintptr) { err = syscall.Listen(int(fd), 0) })) // a queue of one
	harness.Check(t, err)
	if conn, err := net.DialTimeout("tcp", socket.String(), time.Second); err == nil { // else a probe has filled it
		_ = conn.Close()
	}
	end = func() { _ = listener.Close() }
	t.Cleanup(end)
	return end
}

func openPort(t *testing.T, socket netip.AddrPort) (listener *net.TCPListener) {
	t.Helper()
	until(t, "the port is free", func() (err error) { // a child that is being forked holds closed listeners
		listener, err = net.ListenTCP("tcp", net.TCPAddrFromAddrPort(socket))
		return err
	})
	return listener
}

// freeSockets returns n sockets on an IP address that no other test has.
func freeSockets(t *testing.T, n int) (sockets []netip.AddrPort) {
	t.Helper()
	ip := loopback.Host()
	for range n {
		listener, err := net.Listen("tcp", ip+":0")
		harness.Check(t, err)
		defer listener.Close()
		sockets = append(sockets, netip.MustParseAddrPort(listener.Addr().String()))
	}
	return sockets
}

// until is harness.Await without a line in the log if the condition holds at once.
func until(t *testing.T, what string, holds func() error) {
	t.Helper()
	if holds() != nil {
		harness.Await(t, what, holds)
	}
}
