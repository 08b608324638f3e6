//go:build integration

package routes

import (
	"crypto/rand"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/health"
	"google.golang.org/grpc/health/grpc_health_v1"

	"github.com/firebreak-dev/firebreak/internal/dev/devfleet"
	"github.com/firebreak-dev/firebreak/internal/dev/real"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/trait"
	"github.com/firebreak-dev/firebreak/internal/testkit/harness"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

// The regions.
const (
	home   = "iad"
	abroad = "fra"
)

// world is a fleet in this process.
type world struct {
	*real.Fleet
	binary string
}

func newWorld(t *testing.T, cfg real.Config) *world {
	binary := harness.Build(t, "cmd/firebreak")
	cfg.Spec = devfleet.Spec{Regions: []fleet.Region{home, abroad}, Workers: 1, Globals: 1, Routers: 1}
	f, err := real.Start(t.Context(), cfg)
	harness.Check(t, err)
	t.Cleanup(func() { harness.Check(t, f.Close()) })
	return &world{f, binary}
}

func (w *world) node(region fleet.Region) regionv1.RegionServiceClient {
	return w.Daemon(w.Plan().In(region)[0])
}

func (w *world) publish(t *testing.T, region fleet.Region, machines ...*regionv1.Machine) {
	t.Helper()
	_, err := w.node(region).Publish(t.Context(), &regionv1.PublishRequest{Machines: machines})
	harness.Check(t, err)
}

// machineAt returns a machine whose service http is at an address.
func machineAt(t *testing.T, address, app, protocol string, routes ...string) *regionv1.Machine {
	at := netip.MustParseAddrPort(address)
	metadata, err := trait.Set("", trait.Traits{Routes: routes})
	harness.Check(t, err)
	return &regionv1.Machine{
		Id: fmt.Sprintf("%s-%.8x", app, rand.Text()), App: app, State: regionv1.MachineState_MACHINE_STATE_STARTED,
		Addresses: []string{at.Addr().String()}, Metadata: metadata,
		Services: []*regionv1.Service{{Name: "http", Port: uint32(at.Port()), Protocol: protocol}},
	}
}

// startMachine starts a server that speaks only the given protocol.
func startMachine(t *testing.T, app, protocol string, routes ...string) *regionv1.Machine {
	return machineAt(t, startServer(t, app, protocol), app, protocol, routes...)
}

func startServer(t *testing.T, app, protocol string) (address string) {
	s := httptest.NewUnstartedServer(mirror(app))
	s.Config.ErrorLog = log.New(io.Discard, "", 0) // health checks end in the handshake
	t.Cleanup(s.Close)
	switch protocol {
	case "https":
		s.StartTLS()
	case "h2c":
		s.Config.Protocols = new(http.Protocols)
		s.Config.Protocols.SetUnencryptedHTTP2(true)
		s.Start()
	default:
		s.Start()
	}
	return s.Listener.Addr().String()
}

func startGRPCServer(t *testing.T) (address string) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	harness.Check(t, err)
	s := grpc.NewServer()
	grpc_health_v1.RegisterHealthServer(s, health.NewServer())
	go func() { _ = s.Serve(listener) }()
	t.Cleanup(s.Stop)
	return listener.Addr().String()
}

// The example of RFC 6455.
const (
	socketKey    = "dGhlIHNhbXBsZSBub25jZQ=="
	socketAccept = "s3pPLMBiTxaQ9kYGzzhZRbK+xOo="
)

// mirror is an app that says in headers what it has received. As a WebSocket, it echoes all bytes.
type mirror string

func (m mirror) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Got-App", string(m))
	w.Header().Set("Got-Host", r.Host)
	w.Header().Set("Got-Target", r.RequestURI)
	w.Header().Set("Got-Peer", r.RemoteAddr)
	w.Header()["Got-For"] = r.Header["X-Forwarded-For"]
	w.Header()["Got-Proto"] = r.Header["X-Forwarded-Proto"]
	if r.Header.Get("Upgrade") != "websocket" {
		return
	}
	conn, buffered, err := http.NewResponseController(w).Hijack()
	if err != nil {
		return
	}
	defer conn.Close()
	fmt.Fprintf(conn, "HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n"+
		"Sec-WebSocket-Accept: %s\r\n\r\n", socketAccept)
	_, _ = io.Copy(conn, buffered.Reader)
}
