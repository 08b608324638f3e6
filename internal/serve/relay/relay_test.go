package relay

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/host/network"
	"github.com/firebreak-dev/firebreak/internal/serve/rpc"
	"github.com/firebreak-dev/firebreak/internal/testkit/certtest"
	issuerpb "github.com/firebreak-dev/firebreak/proto/firebreak/issuer/v1"
)

// firewall drops connections to one address.
type firewall struct {
	network.Host
	drops string
}

func (f firewall) Dial(ctx context.Context, address string) (net.Conn, error) {
	if address == f.drops {
		<-ctx.Done()
		return nil, ctx.Err()
	}
	return f.Host.Dial(ctx, address)
}

func listen(t *testing.T, cfg rpc.ServerConfig) string {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	var group sync.WaitGroup
	group.Go(func() { _ = rpc.Serve(t.Context(), rpc.NewServer(cfg), listener) })
	t.Cleanup(group.Wait)
	return listener.Addr().String()
}

func TestAMissingCallNamesTheProcessBehindTheRelay(t *testing.T) {
	ca := certtest.New(t, "acme")
	operator := ca.Source(identity.ID{Fleet: "acme", Role: identity.Operator, Name: "alice"})
	self := ca.Source(identity.ID{Fleet: "acme", Role: identity.Router, Name: "r1"})
	global := listen(t, rpc.ServerConfig{Identity: ca.Source(identity.ID{Fleet: "acme", Role: identity.Global, Name: "g1"})})
	s := NewServer(Config{Identity: self, Network: network.Host{}, Find: func(_ context.Context, address string) string { return address }})
	router := listen(t, rpc.ServerConfig{Identity: self, HTTP: s.Handler(http.NotFoundHandler())})

	via := Network{firewall{drops: global}, []string{router}, operator}
	conn, err := rpc.DialUnresolved(via, global, operator, identity.HasRole("acme", identity.Global), rpc.Patient())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	_, err = issuerpb.NewIssuerServiceClient(conn).ListOperators(t.Context(), &issuerpb.ListOperatorsRequest{})
	want := "the process at " + global + " lacks the call IssuerService/ListOperators: upgrade Firebreak there"
	if got := status.Convert(err); got.Code() != codes.Unimplemented || got.Message() != want {
		t.Errorf("got %v, want %q", err, want)
	}
}

func TestTheRelayConnectsPeopleToKnownProcessesOnly(t *testing.T) {
	ca := certtest.New(t, "acme")
	as := func(role identity.Role, name string) *identity.Source {
		return ca.Source(identity.ID{Fleet: "acme", Role: role, Name: name})
	}
	operator := as(identity.Operator, "alice")
	reader := as(identity.Client, "bob"+identity.ReaderSuffix)
	self := as(identity.Router, "r1")
	global := listen(t, rpc.ServerConfig{Identity: as(identity.Global, "g1")})
	unknown := listen(t, rpc.ServerConfig{Identity: as(identity.Global, "g2")})
	noRelay := listen(t, rpc.ServerConfig{Identity: as(identity.Router, "r2"), HTTP: http.NewServeMux()})
	site := httptest.NewServer(http.NotFoundHandler()) // a member has named its address
	defer site.Close()
	foreign := site.Listener.Addr().String()
	known := map[string]string{global: global, noRelay: noRelay, foreign: foreign}
	s := NewServer(Config{
		Identity: self, Network: network.Host{}, Globals: func() []string { return []string{global} },
		Find: func(_ context.Context, address string) string { return known[address] },
	})
	router := listen(t, rpc.ServerConfig{Identity: self, HTTP: s.Handler(http.NotFoundHandler()), JoinEndpoint: s})
	dial := func(caller *identity.Source, router, address, refusal string) net.Conn {
		t.Helper()
		conn, err := Network{Network: network.Host{}, Identity: caller}.through(t.Context(), router, address)
		if (err == nil) != (refusal == "") || !strings.Contains(fmt.Sprint(err), refusal) {
			t.Fatalf("got %v, want %q", err, refusal)
		}
		return conn
	}
	dial(operator, router, unknown, "knows no process")
	dial(operator, router, foreign, "no process with a valid certificate")
	dial(as(identity.Client, "edge-1"), router, global, "only for operators and readers")
	dial(nil, router, noRelay, "knows no global node")
	dial(operator, noRelay, global, "check that this is the address of a router")

	for _, via := range []Network{
		{firewall{drops: global}, []string{noRelay, router}, operator},
		{firewall{drops: global}, []string{noRelay, router}, reader},
		{firewall{drops: global}, []string{noRelay, router}, nil},
		{firewall{drops: router}, []string{router}, operator},
	} {
		if !rpc.Answers(t.Context(), via, global, operator, identity.HasRole("acme", identity.Global)) {
			t.Errorf("no handshake with the global node over %v", via)
		}
	}

	for range maxReaders {
		s.readers <- struct{}{}
	}
	dial(reader, router, global, "relay limit reached")
	open := dial(operator, router, global, "")
	defer open.Close()
	stopped, stop := context.WithCancel(t.Context())
	stop()
	_ = s.Run(stopped)
	if _, err := open.Read(make([]byte, 1)); err == nil {
		t.Error("a connection outlasts the relay")
	}
}

// hangingRouter refuses every connection, except that to the router hangs.
type hangingRouter struct{ firewall }

func (h hangingRouter) Dial(ctx context.Context, address string) (net.Conn, error) {
	if address == h.drops {
		return h.firewall.Dial(ctx, address)
	}
	return nil, syscall.ECONNREFUSED
}

func TestAHangingRouterDoesNotHideThatAProcessIsDown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		via := Network{Network: hangingRouter{firewall{drops: "router:1"}}, Routers: []string{"router:1"}}
		if _, err := via.Dial(t.Context(), "node:1"); !errors.Is(err, syscall.ECONNREFUSED) {
			t.Error(err)
		}
	})
}

func FuzzAResponseCannotControlTheTerminal(f *testing.F) {
	f.Add("HTTP/1.1 502 Bad Gateway\r\n\r\n\x1b[2J")
	f.Fuzz(func(t *testing.T, response string) {
		if err := readResponse(strings.NewReader(response)); strings.Contains(fmt.Sprint(err), "\x1b") {
			t.Errorf("%q", err)
		}
	})
}
