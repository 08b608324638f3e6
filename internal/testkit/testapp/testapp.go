// Package testapp runs machines that fail as real ones do, for the tests of proxies. Each has
// a TCP port of its own on loopback, so several can share an IP address. A machine can drop all
// packets, be slow, and crash on a request. None of this needs root.
//
// [Build] builds a machine that runs as a process of its own, for sources and real hosts.
// Package fakeworker has the machines of a whole fleet, which share one listener.
package testapp

import (
	"context"
	"crypto/sha1"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/firebreak-dev/firebreak/internal/dev/verify/judge"
	"github.com/firebreak-dev/firebreak/internal/host/timing/backoff"
)

// A machine answers every request with status 200, its identity for package judge, and a copy
// of the request's body. That also answers a unary call of gRPC. These paths are exceptions.
const (
	Crash   = "/lab.Machine/Crash"   // the machine ends without an answer, and refuses connections
	HangUp  = "/lab.Machine/HangUp"  // the machine closes the connection without an answer, and lives on
	Hold    = "/lab.Machine/Hold"    // the answer waits for Release
	Headers = "/lab.Machine/Headers" // the body of the answer has the headers of the request
	Socket  = "/lab.Machine/Socket"  // accepts an upgrade to a WebSocket, and echoes all bytes
)

// Machine is one machine. Safe for concurrent use.
type Machine struct {
	// Set by Open, then constant.
	judge.Machine
	Addr     netip.AddrPort
	listener *net.TCPListener
	server   *http.Server
	released chan struct{}
	release  func()

	cost      atomic.Int64 // time.Duration of one request
	processor chan struct{}

	mu       sync.Mutex
	conns    map[*net.TCPConn]bool
	dropping bool
	requests map[string]int // by path
}

// Open opens a free port on an IP address of loopback. Run answers there.
func Open(identity judge.Machine, ip string) (*Machine, error) {
	addr, err := netip.ParseAddr(ip)
	if err != nil || !addr.IsLoopback() {
		return nil, fmt.Errorf("machine %s: %q is not a loopback address", identity, ip)
	}
	var lc net.ListenConfig
	lc.SetMultipathTCP(false) // its sockets take no filter
	lis, err := lc.Listen(context.Background(), "tcp", net.JoinHostPort(ip, "0"))
	if err != nil {
		return nil, fmt.Errorf("machine %s: %w", identity, err)
	}
	m := &Machine{
		Machine: identity, Addr: netip.MustParseAddrPort(lis.Addr().String()), listener: lis.(*net.TCPListener),
		released: make(chan struct{}), processor: make(chan struct{}, 1), conns: map[*net.TCPConn]bool{}, requests: map[string]int{},
	}
	m.release = sync.OnceFunc(func() { close(m.released) })
	m.server = &http.Server{Handler: http.HandlerFunc(m.serve), ConnState: m.track, Protocols: new(http.Protocols)}
	m.server.Protocols.SetHTTP1(true)
	m.server.Protocols.SetUnencryptedHTTP2(true)
	return m, nil
}

// Run answers until ctx ends or the machine crashes, and closes the port.
func (m *Machine) Run(ctx context.Context) error {
	defer context.AfterFunc(ctx, m.Kill)()
	if err := m.server.Serve(m.listener); !errors.Is(err, http.ErrServerClosed) {
		return fmt.Errorf("machine %s: %w", m.Machine, err)
	}
	return nil
}

// Kill ends the machine as a crash does: its host closes the connections, and refuses new ones.
func (m *Machine) Kill() {
	_ = m.server.Close()
	_ = m.listener.Close() // in case Run has not begun
}

// DropPackets makes the machine ignore every packet from now on, as a host without power does.
// New connections time out, and open ones get neither an acknowledgement nor a reset. The machine
// still answers a request that it has already received.
func (m *Machine) DropPackets() error {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.dropping = true
	err := drop(m.listener)
	for conn := range m.conns {
		_ = drop(conn) // fails if it has just been closed
	}
	return err
}

// drop attaches a filter that accepts no packet, and ends the socket's own keep-alive probes.
func drop(socket syscall.Conn) error {
	raw, err := socket.SyscallConn()
	if err != nil {
		return err
	}
	var refused error
	err = raw.Control(func(fd uintptr) {
		none := unix.SockFprog{Len: 1, Filter: &unix.SockFilter{Code: unix.BPF_RET | unix.BPF_K, K: 0}}
		refused = errors.Join(
			unix.SetsockoptSockFprog(int(fd), unix.SOL_SOCKET, unix.SO_ATTACH_FILTER, &none),
			unix.SetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_KEEPALIVE, 0),
		)
	})
	return errors.Join(err, refused)
}

func (m *Machine) track(conn net.Conn, state http.ConnState) {
	m.mu.Lock()
	defer m.mu.Unlock()
	switch tcp := conn.(*net.TCPConn); {
	case state == http.StateNew && m.dropping:
		_ = drop(tcp) // fails if it has just been closed
	case state == http.StateNew:
		m.conns[tcp] = true
	case state == http.StateClosed || state == http.StateHijacked:
		delete(m.conns, tcp)
	}
}

// Starve makes the machine short of processor: it works on one request at a time, and each
// takes this long. Zero ends that.
func (m *Machine) Starve(cost time.Duration) { m.cost.Store(int64(cost)) }

// Release lets all requests for Hold go on, now and later.
func (m *Machine) Release() { m.release() }

// Requests returns how many requests for a path have arrived.
func (m *Machine) Requests(path string) int {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.requests[path]
}

func (m *Machine) serve(w http.ResponseWriter, r *http.Request) {
	m.mu.Lock()
	m.requests[r.URL.Path]++
	m.mu.Unlock()
	m.work(r.Context())
	m.Identify(w.Header())
	switch r.URL.Path {
	case Crash:
		m.Kill()
	case HangUp:
		panic(http.ErrAbortHandler)
	case Headers:
		_ = r.Header.Write(w) // fails if the client has gone
	case Socket:
		upgrade(w, r)
	case Hold:
		select {
		case <-m.released:
			echo(w, r)
		case <-r.Context().Done():
		}
	default:
		echo(w, r)
	}
}

// work waits for the processor of a starved machine, and uses it.
func (m *Machine) work(ctx context.Context) {
	if cost := time.Duration(m.cost.Load()); cost > 0 {
		m.processor <- struct{}{}
		_ = backoff.Wait(ctx, cost) // ends early if the client has gone
		<-m.processor
	}
}

func echo(w http.ResponseWriter, r *http.Request) {
	body, _ := io.ReadAll(r.Body) // the client notices a short copy
	if r.Header.Get("Content-Type") == "application/grpc" {
		w.Header().Set("Content-Type", "application/grpc")
		w.Header().Set(http.TrailerPrefix+"Grpc-Status", "0")
	}
	_, _ = w.Write(body)
}

func upgrade(w http.ResponseWriter, r *http.Request) {
	if r.Header.Get("Upgrade") != "websocket" || r.Header.Get("Connection") == "" {
		http.Error(w, "the request is not a WebSocket upgrade", http.StatusUpgradeRequired)
		return
	}
	conn, buffered, err := http.NewResponseController(w).Hijack()
	if err != nil {
		panic(http.ErrAbortHandler)
	}
	defer conn.Close()
	key := sha1.Sum([]byte(r.Header.Get("Sec-WebSocket-Key") + "258EAFA5-E914-47DA-95CA-C5AB0DC85B11")) // RFC 6455, section 1.3
	fmt.Fprintf(conn, "HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: websocket\r\nSec-WebSocket-Accept: %s\r\n\r\n", base64.StdEncoding.EncodeToString(key[:]))
	_, _ = io.Copy(conn, buffered) // until the client closes
}
